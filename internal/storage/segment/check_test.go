package segment

import (
	"bytes"
	"errors"
	"testing"

	"graven/internal/util/cache"
)

// countedFile counts the bytes that are read from it.
type countedFile struct {
	memory
	bytes int
}

func (f *countedFile) ReadAt(p []byte, off int64) (int, error) {
	f.bytes += len(p)
	return f.memory.ReadAt(p, off)
}

func TestCheckReadsEachPageOnce(t *testing.T) {
	file := &countedFile{memory: made(t, testHeader, randomRows(30_000, 20, 5), 0)}
	r, err := Open(file, "f", testHeader, 0, cache.NewPages(8<<10))
	if err != nil {
		t.Fatal(err)
	}
	file.bytes = 0
	wantSound(t, r)
	if want := len(file.memory) - int(r.first) - footerSize; file.bytes != want {
		t.Errorf("Check read %d bytes, but the pages have %d", file.bytes, want)
	}
}

func TestCheckReportsEachDamagedFilterPageOnce(t *testing.T) {
	sound := made(t, testHeader, randomRows(30_000, 20, 5), 0)
	foot := opened(t, sound, testHeader, 0).foot
	first, last := foot.filterPlace(0).off, foot.filterPlace(foot.blocks-1).off
	data := bytes.Clone(sound)
	data[first] ^= 1
	data[last] ^= 1
	var found []int64
	err := opened(t, data, testHeader, 0).Check(func(err error) error {
		if d, is := errors.AsType[*DamageError](err); is {
			found = append(found, d.Offset)
			return nil
		}
		return err
	})
	if err != nil || len(found) != 2 || found[0] != first || found[1] != last {
		t.Errorf("damage at %v, error %v; want damage at %d and %d", found, err, first, last)
	}
}
