package data

import (
	"bytes"
	"errors"
	"iter"
	"time"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
)

// datedSource is a tree without the values from before a record.
type datedSource struct {
	treeSource
	first uint64

	// These are set by followS3.
	hidden    target.Hidden
	revived   []target.Revived
	hiddenErr error // why the caller may not know them
}

// sourceDuring returns the state at the end of some dates, without the values from before them.
func sourceDuring(s treeSource, d retention.Dates) (datedSource, error) {
	if !d.Before.IsZero() {
		w, err := s.AtTime(d.Before.Add(-time.Nanosecond))
		if errors.Is(err, base.ErrNotFound) { // the vault begins later
			w, err = s.At(0)
		}
		if err != nil {
			return datedSource{}, err
		}
		s.View = w
	}
	if !d.From.IsZero() {
		if w, err := s.AtTime(d.From.Add(-time.Nanosecond)); err == nil {
			return datedSource{treeSource: s, first: w.Seq() + 1}, nil
		} else if !errors.Is(err, base.ErrNotFound) {
			return datedSource{}, err
		}
	}
	return datedSource{treeSource: s}, nil
}

// List dates a revived version by the record that revived it. The query must have only a prefix.
func (s datedSource) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	var revived []ledger.Entry
	for _, r := range s.revived {
		if r.By >= s.first && bytes.HasPrefix(r.Key, q.Prefix) {
			revived = append(revived, r.Entry)
		}
	}
	return withRevived(s.newest(q), revived)
}

func (s datedSource) ListToRead(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return target.WithValuesAhead(s.View, s.List(q))
}

// newest keeps older metadata, because it has the modes of newer files too.
func (s datedSource) newest(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for e, err := range s.treeSource.List(q) {
			if (err != nil || e.Seq >= s.first || e.Type == treemeta.MediaType) && !yield(e, err) {
				return
			}
		}
	}
}
