package upgrade_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh/agent"

	"graven/internal/format/proof/tsa/tsatest"
)

// startServices is [startOwnServices] for a test that runs the program of the floor. It is skipped without that.
func startServices(t *testing.T) []string {
	program(t, floor)
	return startOwnServices(t)
}

// startOwnServices starts what scenarios need outside of their store, and returns the environment that names it. One
// server is both the bucket s3://main and another party's vault.
func startOwnServices(t *testing.T) []string {
	s := newShell(t, "main")
	keys := s.run(`
		init >vkey
		put result one
		grant archiver --role admin --role governance --s3`).stdout
	other := newNode(t, "store")
	other.start(s)
	other.process.Await(t, other.ready)

	authority := tsatest.New(time.Now)
	tsa := httptest.NewServer(authority)
	t.Cleanup(tsa.Close)
	s.write("root.der", string(authority.Root.Raw))
	pssURL, pssRoot := underPSSRoot(t, authority)
	s.write("pss.der", string(pssRoot))

	return append(strings.Fields(keys), "AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL=http://"+other.s3,
		"OTHER="+other.url(), "TSA="+tsa.URL, "PSS_TSA="+pssURL, "AGENT="+startAgent(t), "SERVICES="+s.dir)
}

// startAgent returns the socket of an SSH agent that has one key.
func startAgent(t *testing.T) string {
	keyring := agent.NewKeyring()
	must(t, keyring.Add(agent.AddedKey{PrivateKey: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}))
	dir, err := os.MkdirTemp("", "agent") // the path of t.TempDir can be too long for a socket
	must(t, err)
	listener, err := net.Listen("unix", filepath.Join(dir, "socket"))
	must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				defer conn.Close()
				_ = agent.ServeAgent(keyring, conn) // until the command ends
			})
		}
	})
	t.Cleanup(func() {
		must(t, listener.Close())
		serving.Wait()
		must(t, os.RemoveAll(dir))
	})
	return listener.Addr().String()
}

// underPSSRoot serves an authority whose own root is an intermediate, below a root with an RSASSA-PSS key.
func underPSSRoot(t *testing.T, authority *tsatest.Authority) (url string, root []byte) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "PSS root"}, NotBefore: authority.Root.NotBefore, NotAfter: authority.Root.NotAfter,
		IsCA: true, BasicConstraintsValid: true,
	}
	root, err = x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must(t, err)
	// Go cannot write such a key, so rsaEncryption is changed to id-RSASSA-PSS. A root's signature is never checked.
	const pkcs1 = "\x2a\x86\x48\x86\xf7\x0d\x01\x01"
	root = bytes.Replace(root, []byte(pkcs1+"\x01\x05\x00"), []byte(pkcs1+"\x0a\x30\x00"), 1)
	own := *authority.Root
	own.SignatureAlgorithm = x509.SHA256WithRSAPSS
	intermediate, err := x509.CreateCertificate(rand.Reader, &own, template, own.PublicKey, key)
	must(t, err)

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var reply struct { // TimeStampResp of RFC 3161
			Status asn1.RawValue
			Token  struct {
				Type   asn1.ObjectIdentifier
				Signed struct{ Version, Digests, Content, Certificates, Signers asn1.RawValue } `asn1:"explicit,tag:0"`
			}
		}
		original := httptest.NewRecorder()
		authority.ServeHTTP(original, r)
		_, parseErr := asn1.Unmarshal(original.Body.Bytes(), &reply)
		list := &reply.Token.Signed.Certificates
		list.Bytes, list.FullBytes = slices.Concat(list.Bytes, intermediate), nil
		body, err := asn1.Marshal(reply)
		if err = errors.Join(parseErr, err); err != nil {
			t.Error(err)
		}
		w.Header().Set("Content-Type", original.Header().Get("Content-Type"))
		_, _ = w.Write(body) // the command notices a failure
	}))
	t.Cleanup(server.Close)
	return server.URL, root
}
