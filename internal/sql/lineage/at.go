package lineage

import (
	"iter"
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// DefinitionAt returns the definition that was in force right after a record, or nil if the table did not exist.
func (l *Lineage) DefinitionAt(seq uint64) *tables.Table {
	if len(l.eras) == 0 || seq < l.eras[0].since {
		return nil
	}
	return l.eras[eraAt(l.eras, seq)].table
}

// During is [Lineage.History] for the versions that began at or before record last, and had not ended by record first.
func (l *Lineage) During(w tables.View, s tables.Span, first, last uint64, tick func() error) iter.Seq2[*Version, error] {
	return func(yield func(*Version, error) bool) {
		for v, err := range l.History(w, s, tick) {
			if (err != nil || v.Operation != Delete && v.Seq <= last && (v.Until == 0 || v.Until > first)) && !yield(v, err) {
				return
			}
		}
	}
}

// At yields the rows in a span at the position of w, where the table must exist. It reads no other versions, so each
// has only its values. l must be Keyed.
func (l *Lineage) At(w tables.View, s tables.Span, tick func() error) iter.Seq2[*Version, error] {
	t := l.DefinitionAt(w.Seq())
	return sequence(func(emit func(Version) error) error {
		return merge([]*listing{newListing(0, w, Under(t, s), false)}, func(hits []hit) error {
			if err := tick(); err != nil {
				return err
			}
			return emit(Version{Entry: hits[0].entry, view: w, table: t})
		})
	})
}

// Complete adds N, Seq, Until and Operation to a version from [Lineage.At]. w is as for [Lineage.History].
func (l *Lineage) Complete(w tables.View, v *Version, tick func() error) error {
	if v.N != 0 {
		return nil
	}
	row := tables.Span{From: v.Entry.Key, To: append(slices.Clone(v.Entry.Key), 0)}
	for found, err := range l.During(w, row, v.view.Seq(), v.view.Seq(), tick) {
		if err == nil {
			v.N, v.Seq, v.Until, v.Operation = found.N, found.Seq, found.Until, found.Operation
		}
		return err
	}
	return sqlstate.New(sqlstate.DataCorrupted, "the history of row %q has no version at record %d", v.Entry.Key, v.view.Seq())
}
