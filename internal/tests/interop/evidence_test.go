package interop

import (
	"bytes"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/local"
	"graven/internal/oversight/timestamps"
)

// specimen is an evidence record for the other programs.
type specimen struct {
	name             string
	record, document []byte
	stamps           int
}

// TestEvidence has OpenSSL and Bouncy Castle verify Graven's evidence records, and Graven those of Bouncy Castle. All
// tokens come from "openssl ts".
func TestEvidence(t *testing.T) {
	t.Parallel()
	ca := newOpenSSL(t)
	urls := ca.authorities()
	specimens := append(evidenceFromLibrary(t, ca, urls), evidenceFromCommand(t, ca)...)

	t.Run("OpenSSL", func(t *testing.T) {
		changed := map[int]bool{} // each refusal takes a process, so one for each number of stamps is enough
		for _, s := range specimens {
			if stamps, err := ca.verify(s.record, s.document); err != nil || stamps != s.stamps {
				t.Errorf("%s: %d of %d stamps pass: %v", s.name, stamps, s.stamps, err)
			}
			if changed[s.stamps] {
				continue
			}
			changed[s.stamps] = true
			if _, err := ca.verify(s.record, append([]byte("x"), s.document...)); err == nil || !strings.Contains(err.Error(), "message imprint mismatch") {
				t.Errorf("%s with a changed document: %v", s.name, err)
			}
		}
	})

	t.Run("BouncyCastle", func(t *testing.T) {
		theirs := bouncyCastle(t, specimens, urls[0])
		files, err := os.ReadDir(theirs)
		if err != nil || len(files) != 8*5 {
			t.Fatalf("Bouncy Castle wrote %d records, want 5 for each of 8 documents: %v", len(files), err)
		}
		verifier := evidence.NewVerifier([]*x509.Certificate{ca.root}, time.Now())
		for _, file := range files {
			document, stamps, _ := strings.Cut(file.Name(), ".")
			r, err := evidence.Parse(readFile(t, filepath.Join(theirs, file.Name())))
			if err != nil {
				t.Fatalf("%s: %v", file.Name(), err)
			}
			if got, err := verifier.Verify(r, strings.NewReader(document)); err != nil || strconv.Itoa(got.Stamps) != stamps {
				t.Errorf("%s: %+v, %v", file.Name(), got, err)
			}
			if _, err := verifier.Verify(r, strings.NewReader(document+"x")); !errors.Is(err, evidence.ErrEvidence) {
				t.Errorf("%s with a changed document: %v", file.Name(), err)
			}
		}
	})
}

// bouncyCastle requires that it accepts the specimens, and refuses changed documents. It returns the folder with its own
// records.
func bouncyCastle(t *testing.T, specimens []specimen, authority string) string {
	const jars = "/usr/share/java/bcpkix.jar:/usr/share/java/bcutil.jar:/usr/share/java/bcprov.jar"
	_, noJava := exec.LookPath("javac")
	if _, noJar := os.Stat("/usr/share/java/bcpkix.jar"); noJava != nil || noJar != nil {
		t.Skip("a JDK or libbcpkix-java is not installed")
	}
	in, out := t.TempDir(), t.TempDir()
	for _, s := range specimens {
		writeFile(t, filepath.Join(in, s.name+".ers"), s.record)
		writeFile(t, filepath.Join(in, s.name+".doc"), s.document)
	}
	said, err := exec.CommandContext(t.Context(), "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", jars, "testdata/Evidence.java", in, out, authority).CombinedOutput()
	verdicts := map[string]string{}
	for line := range strings.Lines(string(said)) {
		name, verdict, _ := strings.Cut(strings.TrimSpace(line), " ")
		verdicts[name] = verdict
	}
	for _, s := range specimens {
		if want := fmt.Sprintf("valid with %d stamps", s.stamps); verdicts[s.name] != want {
			t.Errorf("%s: %q, want %q", s.name, verdicts[s.name], want)
		}
	}
	if err != nil {
		t.Fatalf("java: %v\n%s", err, said[max(0, len(said)-4000):])
	}
	return out
}

// stampedVault follows some of a vault's values through its stamps.
type stampedVault struct {
	t      *testing.T
	vault  *vault.Vault
	values []stampedValue
}

type stampedValue struct {
	seq    uint64
	bytes  []byte
	stamps int
}

// commit writes values in one transaction. Of many it follows only a few.
func (v *stampedVault) commit(values ...[]byte) {
	tx := &vault.Tx{}
	for i, value := range values {
		content, err := v.vault.StageBytes(v.t.Context(), value, "")
		if err != nil {
			v.t.Fatal(err)
		}
		tx.Put(fmt.Appendf(nil, "key/%d", i), content, vault.PutOptions{})
	}
	receipt, err := v.vault.Commit(v.t.Context(), tx)
	if err != nil {
		v.t.Fatal(err)
	}
	for i, value := range values {
		if len(values) < 10 || i%701 == 0 || i == len(values)-1 {
			v.values = append(v.values, stampedValue{seq: receipt.Seq, bytes: value})
		}
	}
}

func (v *stampedVault) specimens(step string) (list []specimen) {
	reader := timestamps.NewReader(v.vault.View())
	for i, value := range v.values {
		r, err := reader.Value(v.t.Context(), value.seq, record.IDOf(value.bytes))
		if err != nil {
			v.t.Fatal(err)
		}
		list = append(list, specimen{fmt.Sprintf("%s-value-%d", step, i), r.Marshal(), value.bytes, value.stamps})
	}
	text, r, err := reader.Checkpoint(v.t.Context(), v.values[0].seq)
	if err != nil {
		v.t.Fatal(err)
	}
	return append(list, specimen{step + "-checkpoint", r.Marshal(), text, v.values[0].stamps})
}

// fill writes three pages of values of every shape.
func (v *stampedVault) fill() {
	same, chunked := []byte("the same"), make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(chunked) // it cannot fail
	v.commit(same, same, same, same, same)
	v.commit([]byte{}, chunked)
	for page := range 2 {
		wide := make([][]byte, 2100)
		for i := range wide {
			wide[i] = fmt.Appendf(nil, "value %d of page %d", i, page)
		}
		v.commit(wide...)
	}
}

// evidenceFromLibrary returns records after each step of a vault's life. Each step adds a value and changes the authority.
func evidenceFromLibrary(t *testing.T, ca *opensslCA, urls []string) (list []specimen) {
	ctx := t.Context()
	store, err := local.Create(ctx, t.TempDir(), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v := &stampedVault{t: t}
	if v.vault, err = store.Vault(ctx, "main"); err != nil {
		t.Fatal(err)
	}
	v.fill()
	stamper := timestamps.New(v.vault, timestamps.Options{Timeout: time.Minute})
	for i, step := range []string{"fresh", "restamped", "restamped", "restamped", "rehashed", "restamped", "rehashed", "restamped"} {
		if i%len(urls) == 0 && i > 0 { // the next authority has whole seconds, and its token must not be older than the last
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
		}
		authority := stamping.Authority{URL: urls[i%len(urls)], Roots: [][]byte{ca.root.Raw}, Policy: []string{"", "1.2.3.5"}[i%2]}
		if _, err := stamper.Set(ctx, stamping.Settings{Authorities: []stamping.Authority{authority}}, retention.Change{}); err != nil {
			t.Fatal(err)
		}
		v.commit(bytes.Repeat([]byte(step), i+1))
		switch step {
		case "fresh":
			_, err = stamper.Stamp(ctx)
		case "restamped":
			v.values[len(v.values)-1].stamps++ // a renewal begins with a stamp
			_, err = stamper.Renew(ctx, stamping.RenewRequest{}, nil)
		case "rehashed":
			v.values[len(v.values)-1].stamps++
			_, err = stamper.Renew(ctx, stamping.RenewRequest{Hash: stamping.SHA512}, nil)
		}
		if err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
		for j := range v.values {
			v.values[j].stamps++
		}
		list = append(list, v.specimens(fmt.Sprint(i, step))...)
	}
	return list
}

// evidenceFromCommand returns what a user gets from the program. The authority's certificate names a CRL, which OpenSSL
// writes and at the end uses to revoke it.
func evidenceFromCommand(t *testing.T, ca *opensslCA) (list []specimen) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	try := func(args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), program, append([]string{"--store", in("store")}, args...)...).CombinedOutput()
		return string(out), err
	}
	run := func(args ...string) string {
		out, err := try(args...)
		if err != nil || strings.Contains(out, "revocation") {
			t.Fatalf("graven %s: %v\n%s", args, err, out)
		}
		return out
	}
	crl := ca.publishCRL()
	site := httptest.NewServer(http.FileServer(http.Dir(ca.dir)))
	defer site.Close()
	url := ca.authority("revocable", "root", ecKey, "ess_cert_id_alg=sha1", "crlDistributionPoints=URI:"+site.URL+"/root.crl")
	document := []byte("a contract\n")
	writeFile(t, in("contract"), document)
	run("init")
	run("put", "contract", in("contract"))
	run("timestamp", "set", "--tsa", url, "--tsa-root", ca.rootFile())
	for i, step := range []string{"now", "renew", "renew", "renew --hash sha512", "renew"} {
		run(strings.Fields("timestamp " + step)...)
		name := fmt.Sprint("command-", i)
		var said struct{ Digest string }
		if err := json.Unmarshal([]byte(run("evidence", "contract", "--out", in(name), "--token", in(name+".tst"), "-o", "json")), &said); err != nil {
			t.Fatal(err)
		}
		list = append(list, specimen{name, readFile(t, in(name)), document, i + 1})
		digest, err := hex.DecodeString(said.Digest)
		if err = errors.Join(err, ca.verifyToken(readFile(t, in(name+".tst")), digest)); err != nil || bytes.Count(list[i].record, crl) != 1 {
			t.Errorf("%s has the CRL %d times; its token: %v", name, bytes.Count(list[i].record, crl), err)
		}
	}
	run("check")
	ca.publishCRL("revocable")
	if out, _ := try("timestamp", "set", "--tsa", url); !strings.Contains(out, "was revoked at") {
		t.Errorf("a trial of a revoked authority prints %q", out)
	}
	return list
}
