package block

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// TestOverlappedUpload stores a value that is synced in the background, and fails each of its two syncs in turn.
func TestOverlappedUpload(t *testing.T) {
	value := make([]byte, overlapFrom+1000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	for failing := range 3 {
		disk, syncs := fsx.NewMem(), 0
		s := openOn(t, fsx.Fault(disk, func(c fsx.Call) error {
			if c.Op == "sync" && strings.Contains(c.Name, "new-") {
				if syncs++; syncs == failing {
					return fsx.ErrIO
				}
			}
			return nil
		}))
		u, err := s.NewUpload("main", overlapFrom/4)
		must(t, err)
		_, err = u.Write(value)
		must(t, err)
		up, err := u.Finish()
		if failing > 0 {
			if left := names(t, disk, "blocks/open"); !errors.Is(err, fsx.ErrIO) || len(left) > 0 {
				t.Errorf("sync %d failed, but the upload ends with %v and leaves %v", failing, err, left)
			}
			continue
		}
		must(t, err)
		if record.IDOf(content(t, disk, "blocks/"+upName(up.Block.ID))) != up.Block.ID || up.Whole != record.IDOf(value) {
			t.Errorf("the block or the value has a wrong hash: %+v", up)
		}
	}
}

// TestOverlappedUploadIsReadBack changes a bit of each chunk in turn, after it is hashed and before it is written.
func TestOverlappedUploadIsReadBack(t *testing.T) {
	tally.FromCI(t)
	const chunk, chunks = overlapFrom / 2, 4
	value := make([]byte, chunk*chunks)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	for damaged := range chunks {
		disk := fsx.NewMem()
		u, err := openOn(t, disk).NewUpload("main", chunk)
		must(t, err)
		at := damaged*chunk + 1
		_, err = u.Write(value[:at])
		must(t, err)
		u.buf[maxFrameHeader] ^= 1
		_, _ = u.Write(value[at:]) // Finish repeats an error
		if _, err = u.Finish(); !errors.Is(err, ErrDamaged) || len(names(t, disk, "blocks/open")) > 0 {
			t.Errorf("chunk %d was damaged, but the upload ends with %v and leaves %v", damaged, err, names(t, disk, "blocks/open"))
		}
	}
}

// TestOverlappedUploadFillsTheDisk refuses one write that runs in the background: early, and in the last chunk.
func TestOverlappedUploadFillsTheDisk(t *testing.T) {
	tally.FromCI(t)
	const chunk, inTheForeground = overlapFrom / 2, 3 // the header and two chunks
	value := make([]byte, 4*chunk)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	for _, failing := range []int{inTheForeground + 2, inTheForeground + 2*chunk/writePiece} {
		disk, writes := fsx.NewMem(), 0
		u, err := openOn(t, fsx.Fault(disk, func(c fsx.Call) error {
			if c.Op == "write" && strings.Contains(c.Name, "new-") {
				if writes++; writes == failing {
					return fsx.ErrNoSpace
				}
			}
			return nil
		})).NewUpload("main", chunk)
		must(t, err)
		_, _ = u.Write(value) // Finish repeats an error
		if _, err = u.Finish(); !errors.Is(err, fsx.ErrNoSpace) || len(names(t, disk, "blocks/open")) > 0 {
			t.Errorf("write %d failed, but the upload ends with %v and leaves %v", failing, err, names(t, disk, "blocks/open"))
		}
	}
}
