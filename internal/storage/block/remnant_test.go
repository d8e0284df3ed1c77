package block

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

func parseRemnantText(text []byte, id record.ID) (*remnant, error) {
	r, err := parseRemnant(fsx.Reading(bytes.NewReader(text), int64(len(text))), id)
	if err == nil {
		err = r.verify()
	}
	return r, err
}

// remnantVector returns a file of testdata/format/evicted.
func remnantVector(t testing.TB, name string) []byte {
	b, err := os.ReadFile("../../../testdata/format/evicted/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestRemnantVectors(t *testing.T) {
	whole, text := remnantVector(t, "block.blk"), remnantVector(t, "v1.stub")
	id := record.IDOf(whole)
	r, err := parseRemnantText(text, id)
	if err != nil {
		t.Fatal(err)
	}
	g := &gather{spans: r.spans}
	for _, b := range whole {
		_, _ = g.Write([]byte{b})
	}
	if !bytes.Equal(append(r.head(), g.kept...), text) || r.location != "s3://bucket/main/block?versionId=1" {
		t.Errorf("the stub is written as %q%q", r.head(), g.kept)
	}
	got := make([]byte, len(whole))
	if _, err := r.ReadAt(got, 0); err != nil || bytes.Contains(got, []byte("evicted value")) || !bytes.HasSuffix(got, whole[bytes.Index(whole, []byte("kept value")):]) {
		t.Errorf("the stub reads as %q, %v", got, err)
	}
	if _, err := parseRemnantText(remnantVector(t, "v2-unknown.stub"), id); !errors.Is(err, ErrUnknownVersion) {
		t.Errorf("version 2 gives %v", err)
	}
	for i := range text {
		flipped := bytes.Clone(text)
		flipped[i] ^= 0x10
		for _, bad := range [][]byte{flipped, text[:i]} {
			if _, err := parseRemnantText(bad, id); !errors.Is(err, ErrDamaged) {
				t.Fatalf("a change at byte %d gives %v", i, err)
			}
		}
	}
}

func FuzzRemnant(f *testing.F) {
	id := record.IDOf(remnantVector(f, "block.blk"))
	_, lines, _ := bytes.Cut(remnantVector(f, "v1.stub"), []byte("\n"))
	start := bytes.Index(lines, []byte("graven-block"))
	f.Add(lines[:start], lines[start:])
	f.Fuzz(func(t *testing.T, lines, kept []byte) {
		head := append([]byte("graven-evicted 1 "+record.IDOf(lines).String()+"\n"), lines...)
		r, err := parseRemnantText(append(bytes.Clone(head), kept...), id)
		if err != nil {
			return
		}
		if !bytes.Equal(r.head(), head) {
			t.Fatalf("%q is written as %q", head, r.head())
		}
		if err := fsx.ReadFull(r, make([]byte, min(r.size, 4096)), 0); err != nil {
			t.Fatal(err)
		}
	})
}
