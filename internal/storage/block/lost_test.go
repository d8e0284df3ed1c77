package block

import (
	"bytes"
	"slices"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

func TestLostVectors(t *testing.T) {
	whole, holes := remnantVector(t, "block.blk"), remnantVector(t, "holes")
	header, _, _ := ParseHeader(whole)
	l := Layout{Header: header}
	for _, value := range []string{"evicted value", "kept value"} {
		l.Add(record.IDOf([]byte(value)), int64(len(value)))
	}
	var stub bytes.Buffer
	damaged := bytes.NewReader(bytes.Replace(whole, []byte("evicted"), []byte("damaged"), 1))
	lost, err := l.WriteLost(&stub, record.Block{ID: record.IDOf(whole), Size: uint64(len(whole))}, func(e Entry) []byte { return ReadEntry(damaged, e) })
	if err != nil || lost != 1 || !bytes.Equal(stub.Bytes(), remnantVector(t, "lost.stub")) {
		t.Errorf("the stub lacks %d artifacts, %v:\n%s", lost, err, &stub)
	}
	if got := AppendHoles(nil, header, l.Entries[:1]); !bytes.Equal(got, holes) {
		t.Errorf("the holes are written as %q", got)
	}
	dir := fsx.NewDir(fsx.NewMem(), fsx.Rules{{Pattern: "**", Verbs: fsx.Replace}})
	for n := range len(holes) + 1 {
		if err := dir.Replace(holesName, holes[:n]); err != nil {
			t.Fatal(err)
		}
		if got := readHoles(dir).in[OpenBlock{Class: "main"}]; !slices.Equal(got, l.Entries[:n/len(holes)]) {
			t.Errorf("%d bytes of the list are read as %v", n, got)
		}
	}
}
