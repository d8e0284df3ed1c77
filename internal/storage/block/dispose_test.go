package block

import (
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// disposable returns a store with an artifact in a sealed block, and the stub that the block would get.
func disposable(t *testing.T, disk fsx.Disk, a Artifact) (*Store, *Stub) {
	s := openOn(t, disk)
	put(t, s, "main", a)
	rec := sealFull(t, s, "main")
	must(t, s.Sealed(rec))
	stub, err := s.StubOf(rec)
	must(t, err)
	return s, stub
}

func TestDisposeKeepsABlockWithAnotherTable(t *testing.T) {
	a := art("a", 30)
	s, stub := disposable(t, fsx.NewMem(), a)
	wants(t, s.Dispose(stub.Block, 7, record.IDOf([]byte("another table"))), ErrDamaged)
	has(t, s, a)
}

func TestSecondCopyStaysUntilARecordConfirmsTheStub(t *testing.T) {
	mem, a := fsx.NewMem(), art("a", 30)
	s, stub := disposable(t, mem, a)
	must(t, s.WriteHealed(a.ID, a.Bytes))
	must(t, s.Dispose(stub.Block, 7, stub.Table))
	for _, recorded := range []bool{false, true} {
		if failed := s.DisposeHealed(func(record.ID) bool { return recorded }); len(failed) > 0 {
			t.Fatal(failed)
		}
		if removed := !exists(t, mem, "blocks/"+healedName(a.ID)); removed != recorded {
			t.Fatalf("the second copy is removed: %v, but the disposal is recorded: %v", removed, recorded)
		}
	}
}
