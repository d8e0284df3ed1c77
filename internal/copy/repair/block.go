package repair

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
)

// sealed brings back a sealed block.
func (r *repairer) sealed(rec record.Block) error {
	name := backup.SealedBlock(rec.ID)
	r.report.Checked++
	if exists, err := r.dir.Exists(name); err != nil || !exists && r.uploaded(rec) {
		return err
	}
	return r.sealedFrom(rec, func(w io.Writer) error {
		in, err := r.copy.Open(name)
		if err != nil {
			if text := r.rebuildCopy(rec); text != nil {
				_, err = w.Write(text)
				return err
			}
			return fmt.Errorf("the copy: %w", err)
		}
		_, err = io.Copy(w, io.NewSectionReader(in, 0, int64(rec.Size)))
		return errors.Join(err, in.Close())
	})
}

// uploaded reports whether a block of chunks stands where it waits for its transaction. If
// a crash came right behind that, the next open gives it its name.
func (r *repairer) uploaded(rec record.Block) bool {
	got, err := vaultdir.HashFirst(context.Background(), r.dir, "blocks/open/up-"+rec.ID.Hex(), int64(rec.Size))
	return err == nil && got == rec.ID
}

// sealedFrom puts other bytes in the place of a sealed block if it is damaged, and if
// they are what its record says.
func (r *repairer) sealedFrom(rec record.Block, other func(io.Writer) error) error {
	name := backup.SealedBlock(rec.ID)
	what := ""
	info, err := r.dir.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		what = "the file is missing"
	case err != nil:
		return err
	case uint64(info.Size) != rec.Size:
		what = fmt.Sprintf("the file has %d bytes, but its record says %d", info.Size, rec.Size)
	default:
		sum, _, err := r.dir.Hash(name, info.Size, r.meter.Pass(info.Size, info.Size))
		if err == nil && sum == rec.ID {
			return nil
		}
		if what = fmt.Sprintf("the file has SHA-256 %x", sum); err != nil {
			what = err.Error()
		}
	}
	return r.replace(name, what, func(w io.Writer) error {
		sum := &base.Hashing{W: w, Left: int64(rec.Size)}
		if err := other(sum); err != nil {
			return err
		}
		if sum.Sum() != rec.ID {
			return fmt.Errorf("%w: the replacement is damaged too: it has SHA-256 %s", base.ErrDamaged, sum.Sum().Hex())
		}
		return nil
	})
}
