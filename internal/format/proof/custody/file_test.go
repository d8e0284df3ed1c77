package custody_test

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
	"graven/internal/format/proof/saved"
	"graven/internal/testkit/savedtest"
)

var update = flag.Bool("update", false, "write the vectors again, with new keys")

const vectors = "../../../../testdata/format/custody"

// golden says what each vector proves to a verifier with the origin's first key.
var golden = map[string]string{
	"copies.custody":    "lab.example/main:results/17,trusted clinic.example/main:lab/17 archive.example/main:17 ",
	"reference.custody": "lab.example/main:results/17,trusted clinic.example/main:see/17,reference ",
	"encrypted.custody": "lab.example/main:results/18,trusted clinic.example/main:lab/18 ",
}

func vector(name string) []byte { return must(os.ReadFile(filepath.Join(vectors, name))) }

func originTrust() custody.Trust {
	return custody.Trust{Origin: must(proof.NewVerifier(strings.TrimSpace(string(vector("origin.vkey")))))}
}

func writeVectors(t *testing.T) {
	lab, clinic, archive := newParty(t, "lab.example/main"), newParty(t, "clinic.example/main"), newParty(t, "archive.example/main")
	origin := lab.create("results/17")
	files := map[string][]byte{
		"origin.vkey": []byte(lab.VKeys()[0] + "\n"), "value.txt": []byte(plaintext),
		"copies.custody":    archive.copy("17", clinic.listed("lab/17", clinic.copy("lab/17", origin))).Encode(),
		"reference.custody": clinic.refer("see/17", origin).Encode(),
		"version-2.custody": []byte("graven-custody 2\n"),
	}
	must(lab.Rotate(t.Context()))
	files["encrypted.custody"] = clinic.encrypts().copy("lab/18", lab.encrypts().create("results/18")).Encode()
	for name, file := range files {
		must(0, os.WriteFile(filepath.Join(vectors, name), file, 0o644))
	}
}

func TestVectors(t *testing.T) {
	if *update {
		writeVectors(t)
	}
	for name, want := range golden {
		chain := must(custody.Parse(vector(name)))
		got, err := chain.Verify(originTrust(), bytes.NewReader(vector("value.txt")))
		if err != nil || describe(got) != want || !bytes.Equal(chain.Encode(), vector(name)) {
			t.Errorf("%s: got %q, %v; expected %q, and the same encoding", name, describe(got), err, want)
		}
	}
	if _, err := custody.Parse(vector("version-2.custody")); !errors.Is(err, proof.ErrUnknownVersion) {
		t.Errorf("version 2: %v", err)
	}
}

func TestSavedForms(t *testing.T) {
	file := vector("reference.custody")
	accepts := func(text string, forms []savedtest.Form) {
		for _, form := range forms {
			got, err := saved.ReadProof(strings.NewReader(form.Change(text)), custody.Parse)
			if err != nil || !bytes.Equal(got.Encode(), file) {
				t.Errorf("%s: %v", form.Name, err)
			}
		}
	}
	accepts(string(file), savedtest.Reversible())
	accepts(string(saved.Armor(file)), slices.Concat(savedtest.Reversible(), savedtest.Mail()))
	for cause, text := range map[string]string{
		"wrapped":      savedtest.Wrap(72, false)(string(file)),
		"white space":  savedtest.EachLine("", " ")(string(file)),
		"line endings": strings.ReplaceAll(string(file), "\n", "\r"),
		"truncated":    string(file[:len(file)/2]),
		"checksum":     string(file) + "and more\n",
	} {
		if _, err := saved.ReadProof(strings.NewReader(text), custody.Parse); !errors.Is(err, proof.ErrFormat) || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: %v", cause, err)
		}
	}
}

func TestTooManyLinks(t *testing.T) {
	origin := must(custody.Parse(vector("copies.custody")))[:1]
	must(custody.Parse(slices.Repeat(origin, custody.MaxLinks).Encode()))
	if _, err := custody.Parse(slices.Repeat(origin, custody.MaxLinks+1).Encode()); !errors.Is(err, proof.ErrFormat) {
		t.Errorf("got %v", err)
	}
}

// The checksum is computed again, as a forger would.
func TestChangedProofBytes(t *testing.T) {
	chain, trust := must(custody.Parse(vector("copies.custody"))), originTrust()
	for i, l := range chain {
		for _, file := range [][]byte{l.Proof, l.Record} {
			for at := 0; at < len(file); at += 97 {
				file[at] ^= 1
				if _, err := must(custody.Parse(chain.Encode())).Verify(trust, nil); err == nil {
					t.Errorf("link %d verifies with byte %d of this proof changed:\n%s", i+1, at, file)
				}
				file[at] ^= 1
			}
		}
	}
}

// FuzzChain changes a file, or the proof in its first link behind a correct checksum.
func FuzzChain(f *testing.F) {
	for name := range golden {
		f.Add(vector(name))
		f.Add(must(custody.Parse(vector(name)))[0].Proof)
	}
	trust, base := originTrust(), must(custody.Parse(vector("reference.custody")))
	f.Fuzz(func(t *testing.T, file []byte) {
		chain, err := custody.Parse(file)
		if err != nil {
			chain = edit(base, 0, func(l *custody.Link) { l.Proof = file })
		} else if !bytes.Equal(chain.Encode(), file) {
			t.Fatal("the file has a second encoding")
		}
		holdings, err := chain.Verify(trust, strings.NewReader(plaintext))
		if err == nil && (!bytes.HasPrefix(holdings[0].Key, []byte("results/1")) || slices.ContainsFunc(holdings[1:], func(h custody.Holding) bool { return h.Trusted })) {
			t.Fatalf("verified: %s", describe(holdings))
		}
	})
}
