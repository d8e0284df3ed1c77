package lineage

import (
	"cmp"
	"errors"
	"iter"
	"math"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/sql/tables"
)

// Descending is an order of [Lineage.Newest].
type Descending int

// The orders.
const (
	ByNumber Descending = iota + 1
	BySeq
	// BySeqUnnumbered is BySeq for a caller that does not use [Version.N].
	BySeqUnnumbered
)

// Newest is [Lineage.History] in descending order, for the span of one row. l must be Keyed.
//
// A version's number is not that of its entry: a transaction that inserts a row and deletes it again writes an entry
// that is no version. So numbers require the entries of all earlier versions, although not their values. Without
// numbers, a caller that stops early pays only for the versions that it takes.
func (l *Lineage) Newest(w tables.View, s tables.Span, order Descending, tick func() error) iter.Seq2[*Version, error] {
	return sequence(func(emit func(Version) error) (err error) {
		before := uint64(math.MaxUint64)
		if order == BySeqUnnumbered {
			if before, err = l.sinceLastDefinition(w, s, tick, emit); err != nil {
				return err
			}
		}
		var rest []*Version
		for v, err := range l.History(w, s, tick) {
			if err != nil {
				return err
			}
			if v.Seq < before {
				rest = append(rest, v)
			}
		}
		slices.SortStableFunc(rest, func(a, b *Version) int {
			if order == ByNumber {
				return cmp.Compare(a.N, b.N)
			}
			return cmp.Compare(a.Seq, b.Seq)
		})
		for i, v := range slices.Backward(rest) {
			rest[i] = nil // it holds its row once that is read
			if err := emit(*v); err != nil {
				return err
			}
		}
		return nil
	})
}

// sinceLastDefinition emits the newest versions of one row, as long as no change of the table's definition lies between
// a version and the entry before it. These two then say all about the version but its number. The versions that remain
// are those before the record that it returns.
func (l *Lineage) sinceLastDefinition(w tables.View, s tables.Span, tick func() error, emit func(Version) error) (before uint64, err error) {
	before = math.MaxUint64
	if len(l.eras) == 0 {
		return before, nil
	}
	last := l.eras[len(l.eras)-1]
	key, err := onlyKey(w, Under(last.table, s))
	if key == nil {
		return before, err
	}
	var newer ledger.Entry
	var until uint64
	for older, err := range w.History(key) {
		if err = errors.Join(tables.LedgerError(err), tick()); err != nil || older.Seq <= last.since {
			return before, err
		}
		v := Version{Seq: newer.Seq, view: w, table: last.table, of: l, first: last.table}
		switch {
		case newer.Live && older.Live:
			v.Operation, v.Entry, v.Until = Update, newer, until
		case newer.Live:
			v.Operation, v.Entry, v.Until = Insert, newer, until
		case newer.Seq > 0 && older.Live:
			v.Operation, v.Entry, v.Until = Delete, older, newer.Seq
		}
		if v.Operation != "" {
			v.began = v.Entry.Seq
			if err := emit(v); err != nil {
				return before, err
			}
			before, until = v.Seq, v.Seq
		}
		newer = older
	}
	return before, nil
}

// onlyKey returns the key in a span that has or had a row, or nil unless there is exactly one.
func onlyKey(w tables.View, s tables.Span) (key []byte, err error) {
	for e, err := range w.List(ledger.Query{From: s.From, To: s.To, Deleted: true, Limit: 2}) {
		if err != nil || key != nil {
			return nil, tables.LedgerError(err)
		}
		key = slices.Clone(e.Key)
	}
	return key, nil
}
