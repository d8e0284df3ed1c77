package interop

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/format/proof/tsa"
)

// opensslCA is a root certificate with its key, in a folder in which openssl runs.
type opensslCA struct {
	t    *testing.T
	dir  string
	root *x509.Certificate
	// verdicts has what "openssl ts -verify" said of a digest and a token. Many records share both.
	verdicts map[string]error
}

func newOpenSSL(t *testing.T) *opensslCA {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	ca := &opensslCA{t: t, dir: t.TempDir(), verdicts: map[string]error{}}
	ca.write("empty.cnf", nil)
	ca.certify("root", "", ecKey, caExtensions...)
	roots, err := tsa.ParseCertificates(readFile(t, ca.rootFile()))
	if err != nil {
		t.Fatal(err)
	}
	ca.root = roots[0]
	return ca
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func writeFile(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func (ca *opensslCA) rootFile() string { return filepath.Join(ca.dir, "root.pem") }

func (ca *opensslCA) write(name string, content []byte) {
	writeFile(ca.t, filepath.Join(ca.dir, name), content)
}

func (ca *opensslCA) run(stdin []byte, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("openssl", args...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = ca.dir, bytes.NewReader(stdin), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("openssl %s: %w: %s", args[0], err, &stderr)
	}
	return out, err
}

const (
	ecKey  = "ec -pkeyopt ec_paramgen_curve:P-384"
	rsaKey = "rsa:2048"
)

var caExtensions = []string{"basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"}

// certify writes NAME.key and NAME.pem. Without an issuer the certificate is self-signed.
func (ca *opensslCA) certify(name, issuer, key string, extensions ...string) {
	args := strings.Fields(fmt.Sprintf("req -x509 -config empty.cnf -nodes -days 365 -subj /CN=%s -keyout %[1]s.key -out %[1]s.pem -newkey %s", name, key))
	if issuer != "" {
		args = append(args, "-CA", issuer+".pem", "-CAkey", issuer+".key")
	}
	for _, e := range extensions {
		args = append(args, "-addext", e)
	}
	if _, err := ca.run(nil, args...); err != nil {
		ca.t.Fatal(err)
	}
}

// publishCRL revokes some certificates of the root, writes root.crl, and returns its DER.
func (ca *opensslCA) publishCRL(revoked ...string) []byte {
	ca.write("index", nil)
	ca.write("crlnumber", fmt.Appendf(nil, "%02x\n", 1+len(revoked))) // without a number, the CRL has version 1
	ca.write("ca.cnf", []byte("[root]\ndatabase=index\ncrlnumber=crlnumber\ncertificate=root.pem\nprivate_key=root.key\ndefault_md=sha256\ndefault_crl_days=7\n"))
	var commands []string
	for _, name := range revoked {
		commands = append(commands, "ca -config ca.cnf -name root -revoke "+name+".pem")
	}
	for _, command := range append(commands, "ca -config ca.cnf -name root -gencrl -out crl.pem", "crl -in crl.pem -outform DER -out root.crl") {
		if _, err := ca.run(nil, strings.Fields(command)...); err != nil {
			ca.t.Fatal(err)
		}
	}
	return readFile(ca.t, filepath.Join(ca.dir, "root.crl"))
}

// authority serves "openssl ts -reply" on loopback, and returns its URL. settings are lines of its configuration.
func (ca *opensslCA) authority(name, issuer, key, settings string, extensions ...string) string {
	ca.certify(name, issuer, key, append(extensions, "extendedKeyUsage=critical,timeStamping", "keyUsage=critical,digitalSignature")...)
	ca.write(name+".cnf", fmt.Appendf(nil, "[tsa]\nserial=%s.serial\nsigner_cert=%[1]s.pem\nsigner_key=%[1]s.key\nsigner_digest=sha256\n"+
		"default_policy=1.2.3.4\nother_policies=1.2.3.5\ndigests=sha256,sha512\n%s\n", name, settings))
	var serial sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		serial.Lock()
		defer serial.Unlock()
		body, err := io.ReadAll(io.LimitReader(r.Body, 4096))
		if err == nil {
			body, err = ca.run(body, "ts", "-reply", "-config", name+".cnf", "-section", "tsa", "-queryfile", "/dev/stdin")
		}
		if err != nil {
			ca.t.Error(err)
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/timestamp-reply")
		_, _ = w.Write(body) // the client notices a failure
	}))
	ca.t.Cleanup(server.Close)
	return server.URL
}

// authorities returns the URLs of some that differ in all that OpenSSL can put into a token.
func (ca *opensslCA) authorities() []string {
	ca.certify("intermediate", "root", rsaKey, caExtensions...)
	ca.write("chain.pem", slices.Concat(readFile(ca.t, filepath.Join(ca.dir, "intermediate.pem")), readFile(ca.t, ca.rootFile())))
	const precise = "accuracy=secs:1,millisecs:500,microsecs:100\nclock_precision_digits=6\nordering=yes\ntsa_name=yes\n"
	return []string{
		ca.authority("rsa-sha1", "root", rsaKey, "ess_cert_id_alg=sha1"),
		ca.authority("ec-sha256", "root", ecKey, "ess_cert_id_alg=sha256"),
		ca.authority("ec-sha1", "intermediate", ecKey, precise+"ess_cert_id_alg=sha1\ness_cert_id_chain=yes\ncerts=chain.pem\nsigner_digest=sha384"),
		ca.authority("rsa-sha256", "intermediate", rsaKey, precise+"ess_cert_id_alg=sha256\ness_cert_id_chain=yes\ncerts=chain.pem\nsigner_digest=sha512"),
		ca.authority("ec-sha512", "intermediate", ecKey, "ess_cert_id_alg=sha512\ncerts=intermediate.pem\nclock_precision_digits=3"),
	}
}

// The types of RFC 4998, so that the test reads a record without Graven's code.
type (
	evidenceRecord struct {
		Version     int
		Algorithms  asn1.RawValue
		CryptoInfos asn1.RawValue `asn1:"optional,tag:0"`
		Chains      [][]archiveTimeStamp
	}
	archiveTimeStamp struct {
		Raw       asn1.RawContent
		Algorithm struct{ ID asn1.ObjectIdentifier } `asn1:"tag:0"`
		Lists     [][][]byte                         `asn1:"optional,tag:2"`
		Token     asn1.RawValue
	}
)

func sumOf(h crypto.Hash, parts ...[]byte) []byte {
	state := h.New()
	state.Write(slices.Concat(parts...))
	return state.Sum(nil)
}

// root follows RFC 4998 section 4.3. If the first list lacks the object, the object joins it, and so the root is wrong.
func (s *archiveTimeStamp) root(h crypto.Hash, node []byte) []byte {
	for i, list := range s.Lists {
		if i > 0 || !slices.ContainsFunc(list, func(other []byte) bool { return bytes.Equal(other, node) }) {
			list = append(slices.Clone(list), node)
		}
		node = sumOf(h, slices.SortedFunc(slices.Values(list), bytes.Compare)...)
	}
	return node
}

// verify has OpenSSL verify each token of a record, against the root that follows from the document. It returns how
// many tokens passed.
func (ca *opensslCA) verify(encoded, document []byte) (stamps int, err error) {
	var r evidenceRecord
	if _, err := asn1.Unmarshal(encoded, &r); err != nil {
		return 0, err
	}
	for i, chain := range r.Chains {
		h := map[string]crypto.Hash{"2.16.840.1.101.3.4.2.1": crypto.SHA256, "2.16.840.1.101.3.4.2.3": crypto.SHA512}[chain[0].Algorithm.ID.String()]
		object := sumOf(h, document)
		if i > 0 {
			earlier, err := asn1.Marshal(r.Chains[:i])
			if err != nil {
				return 0, err
			}
			object = sumOf(h, object, sumOf(h, earlier))
		}
		for _, s := range chain {
			if err := ca.verifyToken(s.Token.FullBytes, s.root(h, object)); err != nil {
				return stamps, err
			}
			stamps, object = stamps+1, sumOf(h, s.Token.FullBytes)
		}
	}
	return stamps, nil
}

func (ca *opensslCA) verifyToken(token, digest []byte) error {
	err, known := ca.verdicts[string(digest)+string(token)]
	if !known {
		_, err = ca.run(token, "ts", "-verify", "-config", "empty.cnf", "-CAfile", "root.pem", "-token_in", "-in", "/dev/stdin", "-digest", hex.EncodeToString(digest))
		ca.verdicts[string(digest)+string(token)] = err
	}
	return err
}
