package prove

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

// Transition makes the proof that the group behind the first size records leads from
// the state before it to the one that its commit names, for who cannot replay the log. size
// is 0, or that right behind a commit; others are [base.ErrNotFound], as is a group that the view
// does not have yet. For the newest group it is cheap, and for the group behind the one that
// was proven last. For any other the state before it is built again, as for a list of the past.
func Transition(w *ledger.View, size uint64) ([]byte, error) {
	if size >= w.Head().Size {
		return nil, fmt.Errorf("the group after %d records: %w: the newest record is %d", size, base.ErrNotFound, w.Head().Size-1)
	}
	p := proof.TransitionProof{Size: size, Checkpoint: w.Note()}
	var before state.Map
	var records []uint64 // that are shown
	if size > 0 {
		ends, err := w.IsCommit(size - 1)
		if err != nil {
			return nil, err
		}
		if !ends {
			return nil, fmt.Errorf("the group after %d records: %w: record %d is not a commit", size, base.ErrNotFound, size-1)
		}
		if p.Before, err = w.Record(size - 1); err != nil {
			return nil, err
		}
		if before, err = w.StateAt(size - 1); err != nil {
			return nil, err
		}
		records = append(records, size-1)
	}
	for seq, ends := size, false; !ends; seq++ {
		r, commit, err := groupRecord(w, seq)
		if err != nil {
			return nil, err
		}
		p.Group, records, ends = append(p.Group, r), append(records, seq), commit
	}
	if end := w.Head().Size - 1; records[len(records)-1] == end {
		w.KeepState(ledger.PastState{Commit: end, State: w.State()}) // who follows the log wants the next group from there
	}
	keys, err := proof.GroupKeys(p.Group)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrDamaged, err)
	}
	if p.State, err = before.Partial(keys); err != nil {
		return nil, w.Ledger().Damaged(err)
	}
	if p.Path, err = merkle.MultiProof(records, w.Head().Size, w.Hashes()); err != nil {
		return nil, w.Ledger().Damaged(err)
	}
	file := p.Encode()
	if len(file) > proof.MaxFile {
		return nil, &base.LimitError{Field: "group in one proof", Value: uint64(len(file)), Limit: proof.MaxFile}
	}
	return file, nil
}

// groupRecord reads a record as such a proof shows it, and says whether it ends the group.
func groupRecord(w *ledger.View, seq uint64) (r proof.GroupRecord, ends bool, err error) {
	if r.Line, err = w.Record(seq); err != nil {
		return r, false, err
	}
	rec, err := record.Parse(r.Line)
	if err != nil {
		return r, false, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
	}
	switch b := rec.Body.(type) {
	case *record.Commit:
		return r, true, nil
	case *record.Tx:
		if b.Wide == nil {
			return r, false, nil
		}
		if b.Wide.Size > proof.MaxListed {
			return r, false, &base.LimitError{Field: "op lines in one proof", Value: b.Wide.Size, Limit: proof.MaxListed}
		}
		_, r.Ops, err = w.Ledger().OpsOf(r.Line, seq, b)
	}
	return r, false, err
}
