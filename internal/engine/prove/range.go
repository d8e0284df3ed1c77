package prove

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/index"
)

// List makes the proof that the keys of a query which have a value are
// these, all of them up to the query's limit, with their newest versions. Of an
// older view it proves the state of the last commit at or before its position, or
// at the time that it was asked for; that state is built again for it.
func List(w *ledger.View, q ledger.Query) ([]byte, error) { return proveRange(w, q, false) }

// Count makes the proof of how many keys of a query have a value; the
// query's limit and direction must be zero, and it is not compact.
func Count(w *ledger.View, q ledger.Query) ([]byte, error) {
	if q.Limit != 0 || q.Reverse || q.Compact {
		return nil, fmt.Errorf("%w: a count proof cannot have a limit or a direction, and cannot be compact", base.ErrInvalid)
	}
	return proveRange(w, q, true)
}

func proveRange(w *ledger.View, q ledger.Query, counting bool) ([]byte, error) {
	if q.Limit < 0 || q.Deleted {
		return nil, fmt.Errorf("%w: limit %d, deleted %v: a proof cannot list deleted keys, and the limit must not be negative", base.ErrInvalid, q.Limit, q.Deleted)
	}
	if uint64(q.Limit) > record.MaxInt {
		return nil, &base.LimitError{Field: "limit", Value: uint64(q.Limit), Limit: record.MaxInt}
	}
	for name, b := range map[string][]byte{"prefix": q.Prefix, "from": q.From, "to": q.To} {
		if len(b) > record.MaxKey {
			return nil, &base.LimitError{Field: name, Value: uint64(len(b)), Limit: record.MaxKey}
		}
	}
	commit, next, err := w.CommitAt()
	if err != nil {
		return nil, err
	}
	p := proof.RangeProof{
		Subject: record.RangeSubject{
			Space: w.Space(), Prefix: q.Prefix, From: q.From, To: q.To,
			Limit: uint64(q.Limit), Reverse: q.Reverse, Compact: q.Compact, Time: w.AskedTime(),
		},
		Counting: counting, Checkpoint: w.Note(),
	}
	if next != 0 && w.AskedTime().IsZero() {
		p.Subject.At = w.Seq()
	}
	if p.Commit, p.Next, p.Path, err = commits(w, commit, next); err != nil {
		return nil, err
	}
	if p.Around, err = around(w); err != nil {
		return nil, err
	}
	m, err := w.StateAt(commit)
	if err != nil {
		return nil, err
	}
	covered, err := covered(w, p.Subject, commit)
	if err != nil {
		return nil, err
	}
	aim := state.All
	switch {
	case counting:
		covered, aim = proof.Covered(p.Subject, 0, nil, nil), state.Count
	case q.Compact:
		aim = state.Live
	}
	if p.State, err = m.ProveRange(covered, aim); err != nil {
		return nil, w.Ledger().Damaged(err)
	}
	if !counting {
		if p.Ops, err = opLinesOf(w, p.State.Leaves, covered); err != nil {
			return nil, err
		}
	}
	return p.Encode()
}

// commits reads a commit line and the one after it, unless that is 0, and proves
// that they are in the log, as together does.
func commits(w *ledger.View, commit, next uint64) (first, second []byte, path []merkle.Hash, err error) {
	seqs := []uint64{commit}
	if first, err = w.Record(commit); err != nil {
		return nil, nil, nil, err
	}
	if next != 0 {
		seqs = append(seqs, next)
		if second, err = w.Record(next); err != nil {
			return nil, nil, nil, err
		}
	}
	path, err = together(w, seqs...)
	return first, second, path, err
}

// covered is the range that a list at a commit shows: up to the last key that the
// limit lets in.
func covered(w *ledger.View, s record.RangeSubject, commit uint64) (state.Range, error) {
	all := proof.Covered(s, 0, nil, nil)
	if s.Limit == 0 {
		return all, nil
	}
	var live uint64
	var last []byte
	to := all.To
	if to == nil {
		to = ledger.SpaceEnd(s.Space)
	}
	err := w.Ledger().Index.Scan(all.From, to, commit, s.Reverse, func(it index.Item) bool {
		if it.Version.Live {
			live, last = live+1, it.Key
		}
		return live < s.Limit
	})
	return proof.Covered(s, live, last, last), w.Ledger().Damaged(err)
}

// opLinesOf reads the op lines of the live leaves in a range.
func opLinesOf(w *ledger.View, leaves []state.Leaf, r state.Range) ([][]byte, error) {
	var ops [][]byte
	size, lines := 0, w.OpLineReader()
	for i := range leaves {
		l := &leaves[i]
		if !l.Live || !r.Holds(l.Key) {
			continue
		}
		line, err := lines.Line(l.Key, l.Seq, l.Digest)
		if err != nil {
			return nil, err
		}
		if size += len(line); size > proof.MaxListed {
			return nil, &base.LimitError{Field: "op lines in one proof (prove the list in parts, with a limit and a first key)", Value: uint64(size), Limit: proof.MaxListed}
		}
		ops = append(ops, line)
	}
	return ops, nil
}
