package lanes

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

var update = flag.Bool("update", false, "write the vectors again")

const vectors = "../../testdata/format/lanes"

// documents returns an empty document for each vector.
func documents() map[string]document {
	return map[string]document{"identity.json": &Identity{}, "note.json": &note{}, "receipt.json": &receipt{}, "conflict.json": &Conflict{}}
}

func TestVectors(t *testing.T) {
	h := newHome(t)
	h.put("a", "one")
	d := newDevice(h, "laptop")
	applied := d.commit(put("b", "two"))
	refused := d.commit(Op{Kind: record.OpIf, Key: []byte("b"), If: &record.Cond{Kind: record.Present}}, put("a", "three"))
	h.put("a", "four")
	must(Resolve(t.Context(), h, h.mustMerge(d, 1, 1).Conflicts[0].Seq, TakeHome))
	lane, id := d.vault.View(), d.lane.ID()
	var keys bytes.Buffer
	for e, err := range h.reader().List(ledger.Query{Prefix: []byte(Prefix)}) {
		keys.WriteString(string(must(e, err).Key) + "\t" + e.Type + "\n")
	}
	for name, text := range map[string]string{
		"identity.json":   h.get(lanesFolder + id),
		"note.json":       string(encode(must(readNote(lane, must(lane.Ops(refused)))))),
		"receipt.json":    h.get(string(keyFor(receiptsFolder, id, applied))),
		"conflict.json":   h.get(string(keyFor(conflictsFolder, id, refused))),
		"resolution.json": h.get(string(keyFor(resolvedFolder, id, refused))),
		"origin.proof":    string(must(OriginOf(h.reader(), []byte("b"))).Proof),
		"keys.tsv":        keys.String(),
	} {
		if *update {
			check(os.WriteFile(filepath.Join(vectors, name), []byte(text), 0o666))
		}
		if stored := must(os.ReadFile(filepath.Join(vectors, name))); string(stored) != text {
			t.Errorf("%s is now:\n%s", name, text)
		}
	}
	later := must(os.ReadFile(filepath.Join(vectors, "version2.json")))
	for name, doc := range documents() {
		if err := decode(later, doc); !errors.Is(err, base.ErrUnsupported) {
			t.Errorf("version 2 as %s: %v", name, err)
		}
	}
}

// FuzzDecode checks that what is accepted can be used, and survives being written and read again.
func FuzzDecode(f *testing.F) {
	for name := range documents() {
		f.Add(must(os.ReadFile(filepath.Join(vectors, name))))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = parseCursor(ledger.Entry{Key: text, Type: string(text)})
		for name, doc := range documents() {
			if decode(text, doc) != nil {
				continue
			}
			if again := documents()[name]; decode(encode(doc), again) != nil || !bytes.Equal(encode(doc), encode(again)) {
				t.Errorf("%s changes when it is written: %s", name, encode(doc))
			}
			if r, ok := doc.(*receipt); ok {
				_, _ = r.proveWrite([]byte("b"))
			}
		}
	})
}
