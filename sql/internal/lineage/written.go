package lineage

import (
	"iter"
	"slices"

	"graven"
	"graven/sql/internal/tables"
)

// Written is [Lineage.History] for at least the versions that the records from first to last made visible. Unless one
// of these records changed the table's definition, it follows only the rows that they wrote. l must be Keyed.
func (l *Lineage) Written(w tables.View, s tables.Span, first, last uint64, tick func() error) iter.Seq2[*Version, error] {
	if first > last {
		return func(func(*Version, error) bool) {}
	}
	t := l.DefinitionAt(first)
	if t == nil || slices.ContainsFunc(l.eras, func(e era) bool { return e.since >= first && e.since <= last }) {
		return l.History(w, s, tick)
	}
	return func(yield func(*Version, error) bool) {
		before, err := w.At(first - 1)
		var after tables.View
		if err == nil {
			after, err = w.At(last)
		}
		if err != nil {
			yield(nil, tables.LedgerError(err))
			return
		}
		_, after = tables.OnlyChanged(before, after)
		keys := Under(t, s)
		for e, err := range after.List(graven.Query{From: keys.From, To: keys.To, Deleted: true}) {
			if err != nil {
				yield(nil, tables.LedgerError(err))
				return
			}
			if e.Seq != 0 && e.Seq < first { // a proven list has all keys
				continue
			}
			for v, err := range l.History(w, tables.Span{From: e.Key, To: append(slices.Clone(e.Key), 0)}, tick) {
				if !yield(v, err) || err != nil {
					return
				}
			}
		}
	}
}
