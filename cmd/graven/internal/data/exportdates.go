package data

import (
	"errors"
	"iter"
	"time"

	"graven"
	"graven/cmd/graven/internal/files/treemeta"
	"graven/record/retention"
)

// datedSource is a tree without the values from before a record.
type datedSource struct {
	treeSource
	first uint64
}

// sourceDuring returns the state at the end of some dates, without the values from before them.
func sourceDuring(s treeSource, d retention.Dates) (datedSource, error) {
	if !d.Before.IsZero() {
		w, err := s.AtTime(d.Before.Add(-time.Nanosecond))
		if errors.Is(err, graven.ErrNotFound) { // the vault begins later
			w, err = s.At(0)
		}
		if err != nil {
			return datedSource{}, err
		}
		s.View = w
	}
	if !d.From.IsZero() {
		if w, err := s.AtTime(d.From.Add(-time.Nanosecond)); err == nil {
			return datedSource{s, w.Seq() + 1}, nil
		} else if !errors.Is(err, graven.ErrNotFound) {
			return datedSource{}, err
		}
	}
	return datedSource{treeSource: s}, nil
}

// List keeps older metadata, because it has the modes of newer files too.
func (s datedSource) List(q graven.Query) iter.Seq2[graven.Entry, error] {
	return func(yield func(graven.Entry, error) bool) {
		for e, err := range s.treeSource.List(q) {
			if (err != nil || e.Seq >= s.first || e.Type == treemeta.MediaType) && !yield(e, err) {
				return
			}
		}
	}
}
