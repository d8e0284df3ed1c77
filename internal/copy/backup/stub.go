package backup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/util/iox"
)

// stubsHead begins the manifest of a backup with stubs. Version 4 differs from version 2 only in that it lists them.
// Version 3 is never used, because the frozen vectors have it as their unknown version.
const stubsHead = "# graven-backup 4\n"

// lostHead begins the manifest of a backup that lists the stubs of lost blocks. That is all that version 5 adds.
const lostHead = "# graven-backup 5\n"

func isLost(name string) bool {
	if !strings.HasPrefix(name, block.EvictedFolder) {
		return false
	}
	_, is := block.ParseEvictedFile(name)
	return is
}

func isStub(name string) bool { return strings.HasPrefix(name, block.StubFolder+"/") }

// firstLine returns that of the manifest's file, with the lowest version that can list its files.
func (m *Manifest) firstLine() string {
	if slices.ContainsFunc(m.Files, func(f backedUp) bool { return isLost(f.Name) }) {
		return lostHead
	}
	if slices.ContainsFunc(m.Files, func(f backedUp) bool { return isStub(f.Name) }) {
		return stubsHead
	}
	return manifestHead
}

// sealedOrStub plans a sealed block, or its stub if a record before the backup's position disposes of it.
func (p *backupPlan) sealedOrStub(rec record.Block) (planned, error) {
	w := p.v.View()
	blocks := w.Ledger().Blocks
	fact, err := w.DisposalOf(rec.ID)
	had, isSaved := p.held.earlier.File(block.StubFile(rec.ID))
	isSaved = isSaved && p.resumed && p.held.partial == nil // like a sealed block, such a stub is not read again
	switch {
	case err != nil:
		return planned{}, err
	case fact.Seq == 0 && p.stubs[rec.ID]: // the next attempt sees the record, if there is one by then
		return planned{}, fmt.Errorf("%w: %w", ledger.Unrecorded(rec.ID), fs.ErrNotExist)
	case fact.Seq == 0 && blocks.IsLost(rec.ID), blocks.LostTable(rec) != nil:
		return p.lost(rec)
	case fact.Seq == 0:
		return p.sealed(rec), nil
	case !isSaved && blocks.Where(rec.ID) == block.Stubbed:
		if err := w.CheckStub(rec.ID); err != nil {
			return planned{}, err
		}
	}
	text := func() ([]byte, error) {
		st, err := blocks.StubOf(rec)
		if err != nil {
			return nil, base.WrapDamage(err)
		}
		st.Seq = fact.Seq
		return st.Text(), nil
	}
	f := planned{backedUp: had, block: &rec}
	if !isSaved {
		var b []byte
		b, err = text()
		f.backedUp = backedUp{Name: block.StubFile(rec.ID), Hash: record.IDOf(b), Size: int64(len(b))}
	}
	f.write = func(w io.Writer) error {
		b, err := text() // again, so that the plan does not hold all stubs in memory
		if err == nil {
			_, err = w.Write(b)
		}
		return err
	}
	f.explain = func(record.ID) error { return fmt.Errorf("%w: %s changed while it was read", base.ErrDamaged, f.Name) }
	return f, err
}

// lost plans the stub of a lost block, which has all of the block that the vault can still read.
func (p *backupPlan) lost(rec record.Block) (planned, error) {
	blocks, sum := p.v.Ledger().Blocks, sha256.New()
	var size iox.Counter
	lost, err := blocks.WriteLost(rec, io.MultiWriter(sum, &size))
	f := planned{backedUp: backedUp{Name: block.EvictedFile(rec.ID), Hash: record.ID(sum.Sum(nil)), Size: int64(size)}, block: &rec}
	f.write = func(w io.Writer) error {
		_, err := blocks.WriteLost(rec, w)
		return base.WrapDamage(err)
	}
	f.explain = func(record.ID) error {
		return fmt.Errorf("%w: %s changed while it was read; run the backup again", base.ErrBusy, f.Name)
	}
	if lost > 0 {
		p.notes = append(p.notes, notice.Sprintf("block %v has lost %d of its artifacts, so restoring this backup requires --salvage", rec.ID, lost))
	}
	return f, base.WrapDamage(err)
}

// disposedMeanwhile explains the error of a block that went while it was copied.
func disposedMeanwhile(err error) error {
	if block.IsDisposed(err) {
		return errreason.BlockDisposed.Errorf("%w: %v while the backup was running; run the backup again", base.ErrBusy, err)
	}
	return base.WrapDamage(err)
}

// dropDisposed discards the blocks whose stubs the manifest lists. A crash leaves files that no manifest lists, and the
// next backup discards them.
func (t *backupDir) dropDisposed(m *Manifest) (err error) {
	for _, f := range m.Files {
		if id, is := block.ParseStubFile(f.Name); is {
			err = errors.Join(err, t.dir.Discard(SealedBlock(id)), t.dir.Discard(block.EvictedFile(id)))
		}
	}
	return err
}
