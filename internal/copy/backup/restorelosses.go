package backup

import (
	"errors"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// account reports what a verified vault lacks. It asks the vault, so it also covers one that an earlier run restored.
func (r *restorer) account(dir fsx.Dir, w *ledger.View) (err error) {
	if r.report.LeftBlocks, r.report.LeftBytes, err = w.Ledger().Blocks.Left(); err != nil {
		return err
	}
	if r.o.Salvage {
		if err := r.listLost(w); err != nil {
			return err
		}
	}
	stored, err := r.storedCheckpoint(append(vaultdir.PublicKeys(dir), vaultdir.KeysSoFar(dir)...))
	for _, note := range [][]byte{r.claimed, stored} {
		if head, invalid := vaultdir.ClaimedHead(note); invalid == nil && head.Size > w.Size() {
			r.report.Newest = max(r.report.Newest, head.Size)
			err = errors.Join(err, vaultdir.NoteNewest(dir, note))
		}
	}
	return err
}

// storedCheckpoint returns the last checkpoint with one of these keys that the source has received. It is newer than
// the manifest if a backup was interrupted, or if its index is lost.
func (r *restorer) storedCheckpoint(vkeys []string) ([]byte, error) {
	if !r.byRanges() {
		return nil, nil
	}
	if src, is := r.src.(interface{ Skipped() []byte }); is && src.Skipped() != nil {
		return src.Skipped(), nil // its key may come from a rotation that was skipped too
	}
	fragments, err := r.src.(Ranges).Fragments()
	for _, f := range fragments {
		if f.Name != "checkpoint" {
			continue
		}
		note, err := readFragment(r.ctx, f, 0, vaultdir.MaxCheckpoint)
		if _, invalid := vaultdir.OpenNote(note, vkeys...); invalid == nil || err != nil {
			return note, err
		}
	}
	return nil, err
}

// listLost names each op whose value cannot be read.
func (r *restorer) listLost(w *ledger.View) error {
	blocks := w.Ledger().Blocks
	marked, err := blocks.LostArtifacts()
	if err != nil || len(marked) == 0 {
		return err
	}
	lost := map[record.ID]bool{}
	for _, d := range marked {
		_, err := readArtifact(blocks, d.ID) // another block may have the same bytes
		lost[d.ID] = errors.Is(err, block.ErrDamaged)
	}
	facts := false
	for u, err := range retain.Values(w.Facts(), w.Ledger().Genesis.Class, nil, 1, w.Seq()) {
		if err = errors.Join(err, r.ctx.Err()); err != nil {
			return err
		}
		parts := []record.ID{u.Op.Value}
		if u.Op.Chunks != nil {
			list, _ := blocks.ReadList(*u.Op.Chunks) // it may be lost itself, or disposed of
			parts = append(list.Chunks, *u.Op.Chunks)
		}
		if !slices.ContainsFunc(parts, func(id record.ID) bool { return lost[id] }) {
			continue
		}
		facts = facts || retain.IsFact(u.Op)
		if r.report.LostValues++; r.o.Lost != nil {
			r.o.Lost(u.Seq, u.Op)
		}
	}
	if facts {
		r.report.Notes = append(r.report.Notes, "retention facts are among the lost values; whatever depends on one of them, which can be every write, is refused until a repair brings it back")
	}
	return nil
}
