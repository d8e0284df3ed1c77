package lineage

import (
	"iter"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/sql/tables"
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
		for key, err := range keysWritten(w, Under(t, s), first, last) {
			if err != nil {
				yield(nil, tables.LedgerError(err))
				return
			}
			for v, err := range l.History(w, tables.Span{From: key, To: append(slices.Clone(key), 0)}, tick) {
				if !yield(v, err) || err != nil {
					return
				}
			}
		}
	}
}

// keysWritten yields, in order, at least those keys of a span that the records from first to last have written.
func keysWritten(w tables.View, s tables.Span, first, last uint64) iter.Seq2[[]byte, error] {
	remote, isRemote := w.(tables.Remote)
	if !isRemote {
		return keysListed(w, s, first, last)
	}
	keys, known, err := remote.KeysWritten(first, last)
	if !known && err == nil {
		return keysListed(w, s, first, last)
	}
	return func(yield func([]byte, error) bool) {
		if err != nil {
			yield(nil, err)
		}
		for _, key := range keys {
			if key >= string(s.From) && key < string(s.To) && !yield([]byte(key), nil) {
				return
			}
		}
	}
}

// keysListed is [keysWritten] from the list at the last of the records.
func keysListed(w tables.View, s tables.Span, first, last uint64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		before, err := w.At(first - 1)
		var after tables.View
		if err == nil {
			after, err = w.At(last)
		}
		if err != nil {
			yield(nil, err)
			return
		}
		_, after = tables.OnlyChanged(before, after)
		for e, err := range after.List(ledger.Query{From: s.From, To: s.To, Deleted: true}) {
			isOlder := err == nil && e.Seq != 0 && e.Seq < first // a proven list has all keys
			if !isOlder && !yield(e.Key, err) {
				return
			}
		}
	}
}
