package savedrun

import (
	"bytes"
	"errors"
	"os"
	"reflect"
	"testing"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

func sample() *File {
	return &File{
		Vault: record.VaultID{0: 0xab, 15: 1}, Number: 3, From: 100, To: 140, Ops: 2000, Bytes: 250000,
		Commit: merkle.LeafHash(nil), Line: Line{File: 64, Offset: 30000, Length: 310},
		Parts: []Part{{"log", []byte("one\n\n")}, {"ids", []byte{}}, {"prefixes", []byte("three\n")}},
	}
}

func vector(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile("../../../testdata/format/savedrun/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestVectors(t *testing.T) {
	golden := vector(t, "run")
	if got := Append(nil, sample()); !bytes.Equal(got, golden) {
		t.Errorf("got\n%s\nexpected\n%s", got, golden)
	}
	if f, err := Parse(golden); err != nil || !reflect.DeepEqual(f, sample()) {
		t.Errorf("%+v, %v", f, err)
	}
	if _, err := Parse(vector(t, "run-version-2")); !errors.Is(err, ErrVersion) {
		t.Errorf("the next version: %v", err)
	}
}

func TestEveryChangeIsRefused(t *testing.T) {
	golden := vector(t, "run")
	for i := range golden {
		if _, err := Parse(golden[:i]); err == nil {
			t.Errorf("the first %d bytes were accepted", i)
		}
		for bit := range 8 {
			b := bytes.Clone(golden)
			b[i] ^= 1 << bit
			if _, err := Parse(b); err == nil {
				t.Errorf("a flip of bit %d at offset %d was accepted", bit, i)
			}
		}
	}
}

// The input gets a valid checksum, so that it reaches the parser.
func FuzzParse(f *testing.F) {
	golden := vector(f, "run")
	body := golden[:len(golden)-trailerLen]
	for _, change := range [][2]string{{"", ""}, {"run 3", "run 03"}, {"log 5", "log 99"}, {"log 5", "log 4"}, {" 140", " 100"}, {" 310", " 70000"}, {"\n\n", "\n"}} {
		f.Add(bytes.Replace(body, []byte(change[0]), []byte(change[1]), 1))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		b := append(bytes.Clone(body), trailer(body)...)
		if file, err := Parse(b); err == nil && (file.From >= file.To || !bytes.Equal(Append(nil, file), b)) {
			t.Errorf("%q was read as %+v", b, file)
		}
	})
}
