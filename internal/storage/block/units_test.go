package block

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// A range has the right bytes or fails, whether the tags come from the upload or from a first read. With tags, damage in
// one unit fails only the reads of that unit.
func TestRangesAreVerifiedInUnits(t *testing.T) {
	const chunk = 3*unitSize + 1000
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, 2*chunk+unitSize+7)
	_, _ = random.Read(value)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	disk := fsx.NewMem()
	s, err := Open(fsx.NewDir(disk, fsx.VaultRules()).Sub("blocks"), record.VaultID{1})
	must(err)
	defer s.Close()
	s.ShareUnits(NewUnits(random))
	u, err := s.NewUpload("main", chunk)
	must(err)
	_, err = u.Write(value)
	must(err)
	up, err := u.Finish()
	must(errors.Join(err, s.Admit(up.Block)))
	read := func(off, n int) error {
		v, err := s.OpenValue(up.List, up.Whole, up.Size)
		must(err)
		got := make([]byte, n)
		n, err = v.ReadAt(got, int64(off))
		if !bytes.Equal(got[:n], value[off:off+n]) || len(bytes.Trim(got[n:], "\x00")) > 0 {
			t.Fatalf("the range at %d has other bytes", off)
		}
		if errors.Is(err, io.EOF) && off+n == len(value) {
			return nil
		}
		return err
	}
	for i, r := 0, rand.New(random); i < 200; i++ {
		if i == 100 {
			s.ShareUnits(NewUnits(random))
		}
		must(read(r.IntN(len(value)), 1+r.IntN([]int{10, unitSize, 2 * chunk}[i%3])))
	}

	ref, _, err := s.lookupChunk(record.IDOf(value[:chunk]))
	must(err)
	f, err := disk.Open(SealedFile(up.Block.ID), fsx.ReadWrite)
	must(err)
	_, err = f.WriteAt([]byte{^value[unitSize+5]}, ref.off+unitSize+5)
	must(errors.Join(err, f.Close(), read(0, unitSize), read(2*unitSize, chunk)))
	for _, r := range [][2]int{{unitSize, unitSize}, {2*unitSize - 1, 1}, {0, chunk}} {
		if err := read(r[0], r[1]); !errors.Is(err, ErrDamaged) {
			t.Errorf("%d bytes at %d give %v", r[1], r[0], err)
		}
	}
	s.ShareUnits(NewUnits(random))
	if err := read(0, 1); !errors.Is(err, ErrDamaged) {
		t.Errorf("without tags, a damaged chunk gives %v", err)
	}
}
