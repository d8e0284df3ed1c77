package block

import (
	"errors"
	"io"
	"path"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// planHealed is planSeal of a block that was found damaged: second copies of its
// artifacts take the place of those that rotted. If that is not enough, it returns
// the damage that was found.
func (s *Store) planHealed(b *openBlock, h *handle, count int, found error) (sealPlan, error) {
	entries := b.entries(s, h)
	w, err := s.overlay(h, entries[:min(count, len(entries))])
	if err != nil {
		return sealPlan{}, err
	}
	if w == nil {
		return sealPlan{}, found
	}
	plan, err := s.planSeal(b, w, uint64(count))
	plan.healed = true
	return plan, err
}

// CopySealed puts out the bytes of a sealed block; second copies of its artifacts take
// the place of those that rotted, and mended says of how many. Whether that makes the
// block what its record says, the caller learns from the hash of what came.
func (s *Store) CopySealed(rec record.Block, to io.Writer) (mended int, err error) {
	f, err := s.OpenSealed(rec.ID)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return s.CopyOpened(rec, f, to)
}

// OpenSealed opens a sealed block for [Store.CopyOpened], which can then read it even if it is disposed of meanwhile.
func (s *Store) OpenSealed(id record.ID) (fsx.File, error) {
	f, err := s.files.openFile(sealedName(id))
	if err != nil {
		return nil, err
	}
	if err := disposed(f, 0); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// CopyOpened is [Store.CopySealed] from a file of [Store.OpenSealed].
func (s *Store) CopyOpened(rec record.Block, f fsx.File, to io.Writer) (mended int, err error) {
	name := sealedName(rec.ID)
	from, copyAll := io.ReaderAt(f), func(to io.Writer, from io.ReaderAt, size int64) (int64, error) {
		return io.Copy(to, io.NewSectionReader(from, 0, size))
	}
	if r, evicted := f.(*remnant); evicted {
		from, copyAll = remote{s.archive, r}, stream
	}
	if second := s.secondCopies(); len(second) > 0 { // hardly ever: otherwise nothing is read twice
		entries, _, err := s.readTOC(name, f, rec)
		if err != nil && !errors.Is(err, ErrDamaged) {
			return 0, err
		}
		w, err := s.overlay(from, slices.DeleteFunc(entries, func(e Entry) bool { return !second[e.ID] }))
		if err != nil {
			return 0, err
		}
		if w != nil {
			from, mended = w, len(w.patches)
		}
	}
	n, err := copyAll(to, from, int64(rec.Size))
	if err == nil && uint64(n) < rec.Size {
		err = lengthDamage(s.files.path(name), n, rec)
	}
	return mended, err
}

// secondCopies are the artifacts that have one, sound or not.
func (s *blockDir) secondCopies() map[record.ID]bool {
	ids := map[record.ID]bool{}
	s.folder("healed", func(*Damage) {}, func(name string) {
		var id record.ID
		if base := path.Base(name); len(base) == 2*len(id) && decodeHex(id[:], []byte(base)) {
			ids[id] = true
		}
	})
	return ids
}

// healed is a block with other bytes in some places.
type healed struct {
	r       io.ReaderAt
	end     int64 // of the last frame that was looked at; behind it a seal reads nothing
	patches []patch
}

// patch is bytes that stand at an offset. Patches do not overlap, and ascend.
type patch struct {
	off   int64
	bytes []byte
}

// Size implements [sized].
func (w *healed) Size() (int64, error) { return w.end, nil }

// ReadAt implements [io.ReaderAt].
func (w *healed) ReadAt(b []byte, off int64) (int, error) {
	n, err := w.r.ReadAt(b, off)
	for _, p := range w.patches {
		if from, to := max(off, p.off), min(off+int64(len(b)), p.off+int64(len(p.bytes))); from < to {
			copy(b[from-off:], p.bytes[from-p.off:to-p.off])
		}
	}
	return n, err
}

// overlay finds which of these artifacts of a block rotted, and their bytes; nil if
// there are none, or one has no second copy.
func (s *Store) overlay(r io.ReaderAt, entries []Entry) (*healed, error) {
	w := &healed{r: r}
	for _, e := range entries {
		w.end = e.end()
		got := make([]byte, e.Size)
		err := fsx.ReadFull(r, got, e.Offset)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, nil // there is no place for it
		}
		if err != nil {
			return nil, err
		}
		if record.IDOf(got) == e.ID || s.isEmptyHole(e.ID) {
			continue
		}
		second, err := s.readHealed(e.ID, e.Size)
		if err != nil || int64(len(second)) != e.Size {
			return nil, nil // what was found damaged is
		}
		w.patches = append(w.patches, patch{e.Offset, second})
	}
	if len(w.patches) == 0 {
		return nil, nil
	}
	return w, nil
}
