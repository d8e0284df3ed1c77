package block

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// sealGenerated fills a block, damages it in a way that follows from the seed, seals it, and describes the outcome.
func sealGenerated(t *testing.T, seed uint64, units *Units) string {
	random, mem := rand.New(rand.NewPCG(seed, 1)), fsx.NewMem()
	var beforeWrite func() error
	s := openOn(t, fsx.Fault(mem, func(c fsx.Call) error {
		if c.Op == "write" && beforeWrite != nil {
			return beforeWrite()
		}
		return nil
	}))
	s.ShareUnits(units)
	for section, n := range []int{30, 2, 15, 1} {
		list := make([]Artifact, n)
		for i := range list {
			list[i] = art(fmt.Sprint(section, " ", i), 9000+random.IntN(2000))
			list[i].Fingerprint = FingerprintOf(list[i].ID, list[i].Bytes)
		}
		if seed%6 == 1 && section == 2 {
			list[random.IntN(n)].Bytes[7]++ // in memory, after it was hashed
		}
		number, offset, _ := s.Tail("main")
		text := s.Encode("main", list)
		must(t, s.Append("main", number, offset, text))
		s.TagAppended("main", number, text, list)
	}
	b, size, count := s.openAt("main", 0)
	if units != nil && len(b.tagged) < 2 {
		t.Fatalf("seed %d: only %d tags", seed, len(b.tagged))
	}
	if seed%12 == 6 {
		count = 1 + random.IntN(count) // a part is copied
	} else {
		s.Advance("main")
	}
	switch bit := random.Int64N(8 * size); seed % 6 {
	case 2:
		flip(t, mem, openMain0, bit)
	case 3:
		write(t, mem, openMain0, content(t, mem, openMain0)[:bit/8])
	case 4: // after the block was hashed
		beforeWrite = func() error {
			flip(t, mem, openMain0, bit)
			return nil
		}
	case 5:
		beforeWrite = func() error { return fsx.Flip(bit) }
	}
	rec, err := s.Seal("main", 0, count)
	if seed%6 != 0 {
		wants(t, err, ErrDamaged)
		return err.Error()
	}
	must(t, err)
	noDamage(t, s, rec)
	return rec.ID.String()
}

func TestTagsChangeNoSeal(t *testing.T) {
	units := NewUnits(rand.NewChaCha8([32]byte{}))
	for seed := range tally.Seeds(uint64(tally.Cases(12, 24, 600))) {
		if tagged, plain := sealGenerated(t, seed, units), sealGenerated(t, seed, nil); tagged != plain {
			t.Errorf("seed %d:\nwith tags: %s\nwithout:   %s", seed, tagged, plain)
		}
	}
}

// TestRestoreReadsATableOnce restores many sections of a sealed block whose frames are not in memory.
func TestRestoreReadsATableOnce(t *testing.T) {
	mem, list := fsx.NewMem(), arts("a", 50)
	s := openOn(t, mem)
	put(t, s, "main", list...)
	rec := sealFull(t, s, "main")
	must(t, s.Sealed(rec))
	read := 0
	s = openOn(t, fsx.Fault(mem, func(c fsx.Call) error {
		if c.Op == "read" && strings.Contains(c.Name, "sealed/") {
			read += c.Len
		}
		return nil
	}))
	must(t, s.KnowSealed(rec))
	offset := int64(0)
	for i := range list {
		text := EncodeSection(s.header("main", 0), offset, list[i:i+1])
		must(t, s.Restore("main", 0, offset, text))
		offset += int64(len(text))
	}
	if uint64(read) > rec.Size {
		t.Errorf("%d bytes were read of a block of %d", read, rec.Size)
	}
}

// TestRestoreRepairsATwin damages a block that is published but not recorded. Its hash shows that it is published only
// after the restore, and its ending must not be cut off.
func TestRestoreRepairsATwin(t *testing.T) {
	mem, list := fsx.NewMem(), arts("a", 3)
	s := openOn(t, mem)
	text := s.Encode("main", list)
	put(t, s, "main", list...)
	rec := sealFull(t, s, "main")
	flip(t, mem, openMain0, 8*int64(len(text)-5))
	s = openOn(t, mem)
	must(t, s.LoadFound())
	must(t, s.Restore("main", 0, 0, text))
	must(t, s.CutOpen(nil))
	noDamage(t, s, rec)
}
