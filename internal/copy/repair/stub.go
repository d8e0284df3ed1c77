package repair

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// disposals is what the verified log says about disposed blocks.
type disposals struct {
	seqs  map[record.ID]uint64 // the record that disposes of each
	read  bool                 // the log was read for them
	blind bool                 // op lines cannot be read, so there may be more
}

// noteDisposals remembers the blocks that the walk's present transaction disposes of.
func (d *demander) noteDisposals(ops []record.Op) {
	if !slices.ContainsFunc(ops, func(op record.Op) bool { return retain.IsFact(&op) && string(op.Key) == retain.DisposalKey }) {
		return
	}
	for i := range ops {
		if id, is := retain.ParseDisposeKey(string(ops[i].Key)); is && retain.IsFact(&ops[i]) {
			d.r.disposals.seqs[id] = d.next
		}
	}
}

// disposalOf returns the record that disposes of a block, or 0. The first call reads the log.
func (r *repairer) disposalOf(l *wholeLog, id record.ID) (uint64, error) {
	if !r.disposals.read {
		defer r.closeBlocks()
		d, err := r.demands(l)
		if err != nil {
			return 0, err
		}
		r.disposals.read, r.disposals.blind = true, d.blind()
	}
	return r.disposals.seqs[id], nil
}

// sealedOrStub repairs a sealed block, or the stub of one that was disposed of. It never brings such a block back.
func (r *repairer) sealedOrStub(l *wholeLog, rec record.Block) error {
	name := block.StubFile(rec.ID)
	own, damage := r.stubIn(r.dir, rec)
	hasStub := !errors.Is(damage, fs.ErrNotExist)
	if there, _ := r.dir.Exists(backup.SealedBlock(rec.ID)); there && !hasStub {
		return r.sealed(rec) // if a disposal is half done, the next startup needs the block's table to finish it
	}
	seq, err := r.disposalOf(l, rec.ID)
	switch {
	case err != nil:
		return err
	case seq == 0 && hasStub && r.disposals.blind:
		return nil // that op lines cannot be read is reported with the open blocks
	case seq == 0 && !hasStub:
		return r.sealedOrEvicted(rec)
	case seq == 0:
		before := len(r.report.Files)
		if err := r.sealed(rec); err != nil || len(r.report.Files) > before && r.report.Files[before].Err != nil {
			return err
		}
		return r.dropStub(name)
	}
	r.report.Checked++
	what := "the stub is missing"
	switch {
	case damage == nil && own.Seq == seq:
		return nil
	case damage == nil:
		what = fmt.Sprintf("the stub names record %d, but record %d disposes of the block", own.Seq, seq)
	case hasStub:
		what = damage.Error()
	}
	return r.replace(name, what, func(w io.Writer) error {
		st, err := r.stubFromCopy(rec)
		if err != nil {
			return fmt.Errorf("the copy: %w", base.WrapDamage(err))
		}
		st.Seq = seq
		_, err = w.Write(st.Text())
		return err
	})
}

// dropStub sets a stub aside that no record confirms, once its block is intact.
func (r *repairer) dropStub(name string) (err error) {
	done := Repaired{File: name, What: "no record disposes of the block"}
	if done.Kept, err = r.keep(name); err == nil {
		err = r.note(done)
	}
	if err == nil {
		err = r.dir.Discard(name)
	}
	done.Err = err
	r.report.Files = append(r.report.Files, done)
	return r.ctx.Err()
}

func (r *repairer) stubIn(dir fsx.Dir, rec record.Block) (*block.Stub, error) {
	name := block.StubFile(rec.ID)
	text, err := dir.ReadFile(name, block.MaxStub)
	if err != nil {
		return nil, err
	}
	st, err := block.ParseStub(name, text, r.genesis.Vault)
	if err != nil {
		return nil, err
	}
	return st, st.Fits(rec)
}

// stubFromCopy returns the copy's stub of a block, or makes one from its intact block.
func (r *repairer) stubFromCopy(rec record.Block) (*block.Stub, error) {
	st, err := r.stubIn(r.copy, rec)
	if !errors.Is(err, fs.ErrNotExist) {
		return st, err
	}
	got, err := vaultdir.HashFirst(r.ctx, r.copy, backup.SealedBlock(rec.ID), int64(rec.Size))
	if err != nil {
		return nil, err
	}
	if got != rec.ID {
		return nil, fmt.Errorf("%w: its block has SHA-256 %s", base.ErrDamaged, got.Hex())
	}
	theirs, err := block.Open(r.copy.Sub("blocks"), r.genesis.Vault)
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	return theirs.StubFromBlock(rec)
}
