package saved_test

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/testkit/savedtest"
	"graven/internal/util/textfile"
)

// TestSavedForms in internal/console/verifier tries every kind of proof in every form, and TestSavedFiles in
// cmd/graven every other kind of file.

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func sample(name string) string {
	return string(must(os.ReadFile("../../../../testdata/format/" + name)))
}

func verifierOf(name string) *proof.Verifier {
	return must(proof.NewVerifier(must(saved.ReadVKey(strings.NewReader(sample(name))))))
}

type golden struct{ Name, File, VKey, Want string }

func goldenProofs() (all []golden) {
	for _, name := range []string{"proofs", "claims", "transitions"} {
		var some []golden
		if err := json.Unmarshal([]byte(sample("proof/"+name+".json")), &some); err != nil {
			panic(err)
		}
		all = append(all, some...)
	}
	return all
}

func TestArmorVector(t *testing.T) {
	if got := saved.Armor([]byte(sample("armor/plain.proof"))); string(got) != sample("armor/armored.proof") {
		t.Errorf("got\n%s", got)
	}
}

// TestVerdictsStay checks that no guess replaces a verdict, above all one that is evidence against a log.
func TestVerdictsStay(t *testing.T) {
	for _, g := range goldenProofs() {
		v := must(proof.NewVerifier(g.VKey))
		_, want := v.Verify([]byte(g.File))
		if errors.Is(want, proof.ErrFormat) {
			continue
		}
		for _, file := range []string{g.File, strings.ReplaceAll(g.File, "\n", "\r\n"), string(saved.Armor([]byte(g.File)))} {
			_, err := saved.ReadProof(strings.NewReader(file), v.Verify)
			if (err == nil) != (want == nil) || err != nil && err.Error() != want.Error() {
				t.Errorf("%s: %v, expected %v", g.Name, err, want)
			}
		}
	}
}

func TestEveryTruncationIsNamed(t *testing.T) {
	v := verifierOf("handover/old.vkey")
	file := sample("handover/handover")
	signed := len(file)
	file += "— witness.example/w1 " + strings.Repeat("A", 102) + "==\n" // unknown, so nothing verifies it
	for n := len("graven-proof 1"); n < len(file)-1; n++ {
		_, err := saved.ReadProof(strings.NewReader(file[:n]), v.Verify)
		var damage *saved.DamageError
		switch {
		case n == signed || n == signed-1: // a complete proof with one signature fewer
		case !errors.As(err, &damage) || !strings.HasPrefix(damage.Cause, "the file is truncated"):
			t.Fatalf("cut after %q: %v", file[max(0, n-30):n], err)
		}
	}
	proposal := sample("handover/proposal")
	for n := len("graven-proposal 1"); n < len(proposal); n++ {
		if _, err := saved.ReadProposal(strings.NewReader(proposal[:n])); err == nil && proposal[n] != '\n' && proposal[n-1] != '\n' {
			t.Fatalf("a proposal cut after %q is accepted", proposal[max(0, n-30):n])
		}
	}
}

func TestATruncationAfterASpaceIsNamed(t *testing.T) {
	const file = "graven-proof 1\nclaim list\nsubject {}\nspace 00 25+OhgjRJBchTJCeuCXVydKmu9Xum3taBlTwJAjsjjY= 1 0\n"
	v := verifierOf("armor/log.vkey")
	for n := len("graven-proof 1"); n < len(file); n++ {
		if file[n-1] != ' ' {
			continue
		}
		if _, err := saved.ReadProof(strings.NewReader(file[:n]), v.Verify); err == nil || !strings.Contains(err.Error(), "truncated") {
			t.Errorf("cut after %q: %v", file[max(0, n-30):n], err)
		}
	}
}

func TestErrorsCountLinesOfTheFile(t *testing.T) {
	file := sample("armor/plain.proof")
	_, err := saved.ReadProof(strings.NewReader(strings.Replace(file, "—", "-", 1)), verifierOf("armor/log.vkey").Verify)
	var damage *saved.DamageError
	if want := strings.Count(file[:strings.Index(file, "—")], "\n") + 1; !errors.As(err, &damage) || damage.Line != want || !errors.Is(err, proof.ErrFormat) {
		t.Errorf("%v, expected line %d", err, want)
	}
}

// TestExactBytesComeFirst checks files that are valid as they are, but look as if they had been changed.
func TestExactBytesComeFirst(t *testing.T) {
	exactly := func(want string) func([]byte) (bool, error) {
		return func(file []byte) (bool, error) {
			if string(file) != want {
				return false, proof.ErrFormat
			}
			return true, nil
		}
	}
	armor := strings.ReplaceAll(sample("armor/armored.proof"), "\n", " ")
	for _, file := range []string{"graven-proof 1\nrecord {}\r\nsum 0\n", "graven-proof 1\nsubject {\"key\":\"" + armor + "\"}\n"} {
		for _, form := range []string{file, file + "\n", strings.ReplaceAll(file, "\n", "\r\n")} {
			if _, err := saved.ReadProof(strings.NewReader(form), exactly(file)); err != nil {
				t.Errorf("%.40q: %v", form, err)
			}
		}
	}
	const origin = "\ufeffexample.com/log"
	keys := must(proof.GenerateKeys(origin, rand.Reader))
	note := must(must(proof.NewSigner(keys.Log.SKey)).SignCheckpoint(proof.Checkpoint{Origin: origin, Size: 1}))
	v := must(proof.NewVerifier(must(saved.ReadVKey(strings.NewReader(keys.Log.VKey)))))
	if c, err := saved.ReadCheckpoint(bytes.NewReader(note), v.OpenCheckpoint); err != nil || c.Origin != origin {
		t.Errorf("an origin that begins with U+FEFF: %q, %v", c.Origin, err)
	}
}

func TestTruncationCannotChangeTheQuorum(t *testing.T) {
	policy := "witness w1 " + must(proof.GenerateKey("a", proof.TypeCosignEd25519, rand.Reader)).VKey +
		"\nwitness w2 " + must(proof.GenerateKey("b", proof.TypeCosignEd25519, rand.Reader)).VKey + "\ngroup w1w2 all w1 w2\nquorum w1w2\n"
	for n := range len(policy) + 1 {
		if _, err := saved.ReadPolicy(strings.NewReader(policy[:n]), proof.ParseQuorum); (err == nil) != (n >= len(policy)-1) {
			t.Errorf("cut after %q: %v", policy[max(0, n-20):n], err)
		}
	}
	if _, err := saved.ReadPolicy(strings.NewReader(strings.Replace(policy, "quorum w1w2", "quorum w1", 1)), proof.ParseQuorum); err != nil {
		t.Errorf("the shorter name with its newline: %v", err)
	}
}

func TestReadVKey(t *testing.T) {
	keys := must(proof.GenerateKeys("example.com/log", rand.Reader))
	log, cosigner := keys.Log.VKey, keys.Cosigner.VKey
	for _, c := range []struct{ file, want string }{
		{"# keys\n\ufeff" + log + "\r\n\ufeff" + cosigner, cosigner},
		{log + "\n", "line 1: .* has type 1"},
		{log + "\n" + savedtest.Wrap(72, false)(cosigner), "line 2: .*malformed verifier key"},
		{log + "\n" + cosigner[:900], "line 2: .*malformed verifier key"},
		{`"` + cosigner + `"`, "line 1: .*malformed verifier key"},
		{"\nkey: " + cosigner, "line 2: .*malformed verifier key"},
		{`{"log":"` + log + `"}`, "line 1: .*malformed verifier key"},
		{"\nhello\n", "line 2: .*malformed verifier key"},
	} {
		got, err := saved.ReadVKey(strings.NewReader(c.file), proof.TypeMLDSA44)
		if got != c.want && (err == nil || !(savedtest.Form{Cause: c.want}).Names(err.Error())) {
			t.Errorf("%.40q: %.40q, %v; expected %.40q", c.file, got, err, c.want)
		}
	}
}

// readers reads a file as each kind.
func readers() map[string]func(io.Reader) error {
	v := verifierOf("armor/log.vkey")
	return map[string]func(io.Reader) error{
		"proof":       func(r io.Reader) error { _, err := saved.ReadProof(r, v.Verify); return err },
		"checkpoint":  func(r io.Reader) error { _, err := saved.ReadCheckpoint(r, v.OpenCheckpoint); return err },
		"policy":      func(r io.Reader) error { _, err := saved.ReadPolicy(r, proof.ParsePolicy); return err },
		"proposal":    func(r io.Reader) error { _, err := saved.ReadProposal(r); return err },
		"vkey":        func(r io.Reader) error { _, err := saved.ReadVKey(r); return err },
		"signing key": func(r io.Reader) error { _, err := saved.ReadSigningKey(r); return err },
	}
}

func TestErrorsQuoteNoSigningKey(t *testing.T) {
	skey := must(proof.GenerateKey("a", proof.TypeEd25519, rand.Reader)).SKey
	secret := skey[len(skey)-40:][:8]
	for kind, read := range readers() {
		for _, form := range slices.Concat(savedtest.Reversible(), savedtest.Damaging()) {
			if err := read(strings.NewReader(form.Change(skey + "\n"))); err != nil && strings.Contains(err.Error(), secret) {
				t.Errorf("%s, %s: %v", kind, form.Name, err)
			}
		}
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func TestLimitsAndReadErrors(t *testing.T) {
	broken := errors.New("broken")
	for kind, read := range readers() {
		var long *textfile.LimitError
		if err := read(zeros{}); !errors.As(err, &long) || !errors.Is(err, proof.ErrFormat) {
			t.Errorf("%s, endless: %v", kind, err)
		}
		if err := read(io.MultiReader(strings.NewReader(sample("armor/plain.proof")), iotest.ErrReader(broken))); !errors.Is(err, broken) {
			t.Errorf("%s, read error: %v", kind, err)
		}
	}
}

// FuzzRead checks that no input makes a reader panic, or proves what the sample does not.
func FuzzRead(f *testing.F) {
	plain, armored := sample("armor/plain.proof"), sample("armor/armored.proof")
	for _, form := range slices.Concat(savedtest.Reversible(), savedtest.Damaging(), savedtest.Mail()) {
		f.Add([]byte(form.Change(plain)))
		f.Add([]byte(form.Change(armored)))
	}
	for _, name := range []string{"handover/proposal", "armor/log.vkey"} {
		f.Add([]byte(sample(name)))
	}
	f.Add([]byte("-----BEGIN GRAVEN PROOF-----END GRAVEN PROOF-----"))
	v, all := verifierOf("armor/log.vkey"), readers()
	want := must(v.Verify([]byte(plain)))
	f.Fuzz(func(t *testing.T, file []byte) {
		for _, read := range all {
			_ = read(bytes.NewReader(file))
		}
		if got, err := saved.ReadProof(bytes.NewReader(file), v.Verify); err == nil && got.Checkpoint() != want.Checkpoint() {
			t.Errorf("verified %s under %v", got.Subject(), got.Checkpoint())
		}
	})
}
