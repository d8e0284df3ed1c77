package disposal_test

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

func vector(t testing.TB, name string) []byte {
	b, err := os.ReadFile("../../../testdata/format/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func vaultOfVectors(t testing.TB) record.VaultID {
	h, _, err := block.ParseHeader(vector(t, "block/sealed.blk"))
	if err != nil {
		t.Fatal(err)
	}
	return h.Vault
}

func TestVectors(t *testing.T) {
	vault := vaultOfVectors(t)
	for _, name := range []string{"sealed", "chunks"} {
		whole, text, fact := vector(t, "block/"+name+".blk"), vector(t, "disposal/"+name+".stub"), vector(t, "disposal/"+name+".json")
		st, err := block.ParseStub(name, text, vault)
		if err != nil || st.Seq != 57 || st.Block.ID != record.IDOf(whole) || st.Block.Size != uint64(len(whole)) || !bytes.Equal(st.Text(), text) {
			t.Fatalf("%s: %v, %+v", name, err, st)
		}
		if d, err := retain.ParseDisposal(fact); err != nil || d.Record != 40 || d.Table != st.Table {
			t.Errorf("%s: %v, %+v", name, err, d)
		}
		if _, err := block.ParseStub(name, text, record.VaultID{1}); !errors.Is(err, block.ErrDamaged) {
			t.Errorf("%s in another vault: %v", name, err)
		}
	}
	if _, err := block.ParseStub("next", vector(t, "disposal/version-2.stub"), vault); !errors.Is(err, block.ErrUnknownVersion) {
		t.Errorf("a stub of version 2: %v", err)
	}
	if _, err := retain.ParseDisposal(vector(t, "disposal/version-2.json")); err == nil {
		t.Error("a disposal of version 2 without its fields is accepted")
	}
}

// The input is what follows a stub's first line, so that the fuzzer gets past the checksum.
func FuzzStub(f *testing.F) {
	for _, name := range []string{"sealed", "chunks"} {
		_, rest, _ := bytes.Cut(vector(f, "disposal/"+name+".stub"), []byte("\n"))
		for n := len(rest); n >= 0; n -= 23 {
			f.Add(rest[:n])
		}
	}
	vault := vaultOfVectors(f)
	f.Fuzz(func(t *testing.T, rest []byte) {
		id := record.IDOf(rest).String()
		text := append([]byte("graven-stub 1 "+id+" 1 "+id+"\n"), rest...)
		if st, err := block.ParseStub("stub", text, vault); err == nil && !bytes.Equal(st.Text(), text) {
			t.Errorf("%q is written again as %q", text, st.Text())
		}
	})
}
