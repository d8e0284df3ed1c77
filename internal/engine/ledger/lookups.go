package ledger

// This file implements [retain.Lookups]. Values and keys are as the newest view has them.

import (
	"bytes"
	"errors"
	"iter"

	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/index"
)

var errNoView = errors.New("values cannot be read while the log is replayed")

func (f factLog) DefaultClass() string { return f.ledger.Genesis.Class }

func (f factLog) Keys(space byte, prefix []byte) iter.Seq2[[]byte, error] {
	q := Query{Prefix: prefix}
	from, to := q.bounds(space)
	return func(yield func([]byte, error) bool) {
		more := true
		err := f.ledger.Index.Scan(from, to, f.next-1, false, func(it index.Item) bool {
			more = yield(bytes.Clone(it.Key[1:]), nil)
			return more
		})
		if err != nil && more {
			yield(nil, f.ledger.Damaged(err))
		}
	}
}

func (f factLog) Writes(space byte, key []byte, upTo uint64) iter.Seq2[retain.Version, error] {
	return func(yield func(retain.Version, error) bool) {
		for v, err := range f.ledger.Index.History(append([]byte{space}, key...), min(upTo, f.next-1)) {
			if !yield(retain.Version{Seq: v.Seq, N: v.N, Live: v.Live}, f.ledger.Damaged(err)) {
				return
			}
		}
	}
}

func (f factLog) Write(space byte, key []byte, n uint64) (retain.Version, error) {
	v, _, err := f.ledger.Index.Number(append([]byte{space}, key...), n, f.next-1)
	return retain.Version{Seq: v.Seq, N: v.N, Live: v.Live}, f.ledger.Damaged(err)
}

func (f factLog) Locate(u retain.Use) (retention.Whereabouts, error) {
	w := f.ledger.View()
	if w == nil {
		return retention.Whereabouts{State: retention.Unchecked, Cause: errNoView.Error()}, nil
	}
	return w.Locate(u)
}

func (f factLog) Plaintext(u retain.Use) ([]byte, error) {
	w := f.ledger.View()
	switch {
	case w == nil && u.Op.Enc == "" && u.Op.Chunks == nil:
		return f.ledger.Artifact(u.Op.Value)
	case w == nil:
		return nil, errNoView
	}
	v, err := w.ValueAt(u.Seq, u.Op)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

func (f factLog) Pseudonyms(subject string) ([]string, error) {
	keys := f.ledger.DataKeys
	if keys == nil || f.ledger.View() == nil {
		return nil, errNoView
	}
	present, err := keys.Pseudonym(subject)
	if err != nil {
		return nil, err
	}
	former, _, err := keys.FormerPseudonyms(subject)
	return append(former, present), err
}
