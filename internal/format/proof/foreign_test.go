package proof

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/format/merkle"
)

// TestOpenForeign: checkpoints of other programs may have extension lines; an empty tree has one root.
func TestOpenForeign(t *testing.T) {
	keys := testKeys(t, "example.com/log", "foreign")
	log, err := ParseVKey(keys.Log.VKey)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := NewMessageSigner(keys.Log.SKey)
	if err != nil {
		t.Fatal(err)
	}
	witness := cosignerKey(t, "witness.example/w1", TypeCosignEd25519, "witness")
	w, err := ParseVKey(witness.VKey)
	if err != nil {
		t.Fatal(err)
	}
	empty, other := merkle.EmptyRoot().String(), merkle.Hash{}.String()
	for text, want := range map[string]error{
		"example.com/log\n3\n" + other + "\n":                 nil,
		"example.com/log\n3\n" + other + "\nmore\nand more\n": nil,
		"example.com/log\n3\n" + other + "\nmore\n\nand\n":    ErrFormat,
		"example.com/log\n0\n" + empty + "\n":                 nil,
		"example.com/log\n0\n" + other + "\n":                 ErrProof,
		"example.com/other\n0\n" + other + "\n":               ErrOrigin,
	} {
		sig, err := signer.Sign([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		note := Note{Text: []byte(text), Sigs: []NoteSignature{{Name: log.name, ID: log.id, Sig: sig.Sig}}}.Bytes()
		c, n, err := OpenForeign(note, log)
		if !errors.Is(err, want) || want == nil && string(n.Text) != text {
			t.Errorf("%q: %v, %v, wanted %v", text, c, err, want)
		}
		cosigner, err := NewCosigner(witness.SKey)
		if err != nil {
			t.Fatal(err)
		}
		line, err := cosigner.SignForeign([]byte(text), 77)
		if refused := errors.Is(err, ErrFormat) || errors.Is(err, ErrInvalid); refused != (want != nil) {
			t.Errorf("%q is cosigned: %v", text, err)
		}
		if want != nil {
			continue
		}
		if _, _, err := OpenCosigned(note, w, log); !errors.Is(err, ErrSignature) {
			t.Errorf("%q without a cosignature: %v", text, err)
		}
		note = append(note, line.Line()...)
		if again, seconds, err := OpenCosigned(note, w); err != nil || again != c || seconds != 77 {
			t.Errorf("%q with one: %v, %d, %v", text, again, seconds, err)
		}
		if _, _, err := OpenCosigned([]byte(strings.Replace(string(note), "\n"+empty, "\n"+other, 1)), w); c.Size == 0 && !errors.Is(err, ErrSignature) {
			t.Errorf("another text: %v", err)
		}
	}
}
