package block

import (
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// The frames of both blocks are not in memory, so recovery reads their tables and keeps the last one.
func TestRestoreComparesEachSealedBlockWithItsOwnTable(t *testing.T) {
	mem, lists := fsx.NewMem(), [][]Artifact{arts("a", 3), arts("b", 3)}
	s := openOn(t, mem)
	var recs []record.Block
	for _, list := range lists {
		put(t, s, "main", list...)
		rec := sealFull(t, s, "main")
		must(t, s.Sealed(rec))
		recs = append(recs, rec)
	}
	s = openOn(t, mem)
	for _, rec := range recs {
		must(t, s.KnowSealed(rec))
	}
	for _, number := range []uint64{0, 1, 0} {
		restore := func(list []Artifact) error {
			return s.Restore("main", number, 0, EncodeSection(s.header("main", number), 0, list))
		}
		wants(t, restore(lists[1-number]), ErrConflict)
		must(t, restore(lists[number]))
	}
}
