package archive

import (
	"context"
	"fmt"
	"io"

	"graven/internal/engine/base"
)

// maxNote bounds a signed checkpoint, in bytes.
const maxNote = 1 << 20

// Rewind selects the newest backup with at most size records. Call it once, on the result of [Saved.Reader] and before Next.
func (r *Reader) Rewind(ctx context.Context, size uint64) error {
	var indexes []Listed
	later := false
	for _, l := range r.listing {
		if n := sizeOfIndex(l.Key); n > size {
			later = true
		} else if n > 0 {
			indexes = append(indexes, l)
		}
	}
	if !later {
		return nil
	}
	note, err := r.OpenRange(ctx, noteFile, 0, maxNote)
	if err == nil {
		defer note.Close()
		r.skipped, err = io.ReadAll(note)
	}
	if err != nil {
		return fmt.Errorf("the newest checkpoint: %w", err)
	}
	found, notes, err := r.dir.newestOf(ctx, indexes)
	if err != nil {
		return err
	}
	if found.index == nil {
		return fmt.Errorf("%w: the archive has no intact backup with at most %d records", base.ErrInvalid, size)
	}
	r.index, r.Notes = found.index, notes
	return nil
}

// Skipped returns the signed checkpoint of the newest backup if [Reader.Rewind] has passed over it, and otherwise nil.
func (r *Reader) Skipped() []byte { return r.skipped }
