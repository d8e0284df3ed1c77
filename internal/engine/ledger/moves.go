package ledger

import (
	"errors"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
)

// Moves implements [retain.Moving]. A check has no view, and its tip is at the record that it judges.
func (f factLog) Moves() bool {
	if w := f.ledger.View(); w != nil {
		return w.policy.Moves()
	}
	return f.ledger.Tip.Policy.Moves()
}

// notePreamble keeps [Replayer.copies] and [Replayer.preamble] up to date, after a record is applied.
func (r *Replayer) notePreamble(rec *record.Record) {
	if b, is := rec.Body.(*record.Block); is && block.IsSmallCopy(*b) {
		r.copies, r.preamble = append(r.copies, *b), r.preamble+1
	} else if r.copies = nil; rec.Kind == record.KindPolicy {
		r.preamble++
	} else {
		r.preamble = 0
	}
}

// judgeMoves refuses a replayed disposal unless the records directly before it admit the copies of its survivors.
func (r *Replayer) judgeMoves(seq uint64, tx *retain.Tx) error {
	l := r.Ledger
	survivors, err := retain.Survivors(factLog{l, seq}, tx.Ops, tx.Value)
	if err != nil || len(survivors) == 0 {
		return err
	}
	copies := map[retain.Survivor]bool{}
	for _, rec := range r.copies {
		id, err := l.Blocks.CopiedArtifact(rec)
		if err != nil {
			return l.Damaged(err)
		}
		copies[retain.Survivor{Class: rec.Class, ID: id}] = true
	}
	return retain.JudgeCopies(survivors, copies)
}

// orMoved passes on the result of a read, unless that has met the stub of a disposal which this process has not seen.
// The value may then be in a copy.
func (l *Ledger) orMoved(b []byte, err error) ([]byte, error) {
	gone, is := errors.AsType[*block.Disposed](err)
	if !is {
		return b, err
	}
	if w := l.View(); w != nil && gone.Seq < w.Size() {
		return nil, err
	}
	return l.Blocks.ReadLate(gone)
}

// lostCopy returns the damage of an artifact that no block has, if the disposal of its block has moved it.
func (l *Ledger) lostCopy(w *View, gone *block.Disposed) error {
	if !w.policy.Moves() || gone.Artifact == (record.ID{}) {
		return nil
	}
	newest, err := l.disposed.newestIn(w)
	if err != nil {
		return err
	}
	d, err := l.disposed.of(w, newest, gone.Block)
	if d == nil || !d.Moves(gone.Artifact) {
		return err
	}
	return l.Report(readOf(gone.Artifact), flaw.Errorf("%w: record %d moved the value %v into a copy, but that block is missing", base.ErrDamaged, d.by.Seq, flaw.Value(gone.Artifact)))
}
