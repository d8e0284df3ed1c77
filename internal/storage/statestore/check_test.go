package statestore

import (
	"bytes"
	"errors"
	"testing"

	"graven/internal/format/state"
	"graven/internal/storage/fsx"
)

// twoSets has 3,000 keys at position 1, and one of them replaced at position 2.
func twoSets(t *testing.T) (disk *fsx.Mem, replaced state.Leaf) {
	t.Helper()
	disk = fsx.NewMem()
	s := mustOpen(t, disk)
	var m state.Map
	put(t, first(0, 3000), &m)
	m = mustWrite(t, s, m, 1)
	put(t, []state.Leaf{leafOf(keyOf(7), 5000, 8, true)}, &m)
	mustWrite(t, s, m, 2)
	return disk, first(7, 8)[0]
}

func flipDigest(t *testing.T, disk *fsx.Mem, l state.Leaf) {
	t.Helper()
	text := data(t, disk, 1)
	text[bytes.Index(text, l.Digest[:])] ^= 1
	replace(t, disk, 1, text)
}

func TestCheckReadsTheKeptSets(t *testing.T) {
	disk, replaced := twoSets(t)
	flipDigest(t, disk, replaced)
	s := mustOpen(t, disk)
	mustCheck(t, s)
	s.Keep(1)
	if found := s.Check(t.Context()); len(found) != 1 || !errors.Is(found[0], ErrDamaged) {
		t.Errorf("damage in a page of the kept set alone: found %v", found)
	}
	flipDigest(t, disk, first(2000, 2001)[0])
	s = mustOpen(t, disk)
	s.Keep(1)
	if found := s.Check(t.Context()); len(found) != 2 {
		t.Errorf("damage in a shared page too: found %v, want each page once", found)
	}
}

func TestCheckReadsSharedPagesOnce(t *testing.T) {
	disk, _ := twoSets(t)
	s := mustOpen(t, disk)
	var read [2]int
	for i := range read {
		if found := s.CheckThrough(t.Context(), func(n int) { read[i] += n }); found != nil {
			t.Fatal(found)
		}
		s.Keep(1)
	}
	if more := read[1] - read[0]; more <= 0 || more > read[0]/10 {
		t.Errorf("read %d bytes for one set, and %d for two that differ in one key", read[0], read[1])
	}
}

func TestCheckIgnoresASetThatAWriterDropped(t *testing.T) {
	disk := fsx.NewMem()
	writer := mustOpen(t, disk)
	for position := range uint64(2) {
		var m state.Map
		put(t, first(0, 40+int(position)), &m)
		mustWrite(t, writer, m, position)
	}
	s := mustOpen(t, disk)
	s.Keep(0)
	if err := stateDir(disk).Discard(fileName(1)); err != nil {
		t.Fatal(err)
	}
	mustCheck(t, s)
}
