package target

import (
	"cmp"
	"iter"

	"graven"
)

// Diff yields what differs between two views of one ledger. In a store it reads only what changed. From a server it
// fetches both lists, because only they come with a proof that nothing is left out.
func Diff(before, after View, q graven.Query) iter.Seq2[graven.Change, error] {
	a, stored := before.(StoredView)
	b, both := after.(StoredView)
	if stored && both {
		return graven.Diff(a.ListChanged(b.View, q), b.ListChanged(a.View, q))
	}
	return graven.Diff(before.List(q), after.List(q))
}

// Diff implements [graven/sql/changes.Differ].
func (t storedTables) Diff(from, to uint64, prefix []byte) iter.Seq2[graven.Change, error] {
	before, err1 := t.view.At(from)
	after, err2 := t.view.At(to)
	if err := cmp.Or(err1, err2); err != nil {
		return func(yield func(graven.Change, error) bool) { yield(graven.Change{}, err) }
	}
	return Diff(StoredView{before}, StoredView{after}, graven.Query{Prefix: prefix})
}
