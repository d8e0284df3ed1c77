package target

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
)

// Diff yields which keys with a prefix differ between two views of one ledger. In a store it reads only what changed.
func Diff(before, after View, prefix []byte) iter.Seq2[ledger.Change, error] {
	a, stored := before.(StoredView)
	b, both := after.(StoredView)
	if q := (ledger.Query{Prefix: prefix}); stored && both {
		return ledger.Diff(a.ListChanged(b.View, q), b.ListChanged(a.View, q))
	}
	return diffByLog(before, after, prefix)
}

// Limits of what is compared key by key. Beyond them two lists are likely to be cheaper.
const (
	maxDiffRecords = 4096
	maxDiffOps     = 20_000
	maxDiffKeys    = 256 // each takes two requests
	maxDiffRows    = 16  // of one table, likewise
)

// errTooMuch says that too much was written between two views to look at each key.
var errTooMuch = errors.New("too many writes")

// diffByLog finds the keys that were written in the verified records between two views, and compares only those. If there
// are many, or the caller may not read the log or the keys, it compares both lists instead. Either way nothing can be left out.
func diffByLog(before, after View, prefix []byte) iter.Seq2[ledger.Change, error] {
	return func(yield func(ledger.Change, error) bool) {
		var old, now []ledger.Entry
		keys, err := writtenBetween(before, after, prefix)
		if err == nil {
			old, err = lookUp(before.Get, keys)
		}
		if err == nil {
			now, err = lookUp(after.Get, keys)
		}
		switch {
		case errors.Is(err, errTooMuch) || errors.Is(err, base.ErrDenied):
			q := ledger.Query{Prefix: prefix}
			ledger.Diff(before.List(q), after.List(q))(yield)
		case err != nil:
			yield(ledger.Change{}, err)
		default:
			ledger.Diff(listOf(old), listOf(now))(yield)
		}
	}
}

// writtenBetween returns, in order, the users' keys with a prefix that got a version between two views.
func writtenBetween(older, newer View, prefix []byte) ([]string, error) {
	if older.Seq() > newer.Seq() {
		older, newer = newer, older
	}
	if newer.Seq()-older.Seq() > maxDiffRecords {
		return nil, errTooMuch
	}
	keys, count := map[string]bool{}, uint64(0)
	for seq := older.Seq() + 1; seq <= newer.Seq(); seq++ {
		line, err := newer.Record(seq)
		if err != nil {
			return nil, err
		}
		rec, err := record.Parse(line)
		if err != nil {
			return nil, err
		}
		tx, ok := rec.Body.(*record.Tx)
		if !ok {
			continue
		}
		ops := tx.Ops
		if tx.Wide != nil {
			if count += tx.Wide.Count; count > maxDiffOps {
				return nil, errTooMuch
			}
			if ops, err = newer.Ops(seq); err != nil {
				return nil, err
			}
		}
		for i := range ops {
			if op := &ops[i]; op.Kind.WritesKey() && op.Space == record.SpaceUser && bytes.HasPrefix(op.Key, prefix) {
				keys[string(op.Key)] = true
			}
		}
		if len(keys) > maxDiffKeys {
			return nil, errTooMuch
		}
	}
	return slices.Sorted(maps.Keys(keys)), nil
}

// CountWritten returns how many users' keys of a range got a version after a record, deletions included. known is false
// if that would take many records to tell, or if the caller may not read the log.
func CountWritten(w View, after uint64, prefix, from, to []byte) (count uint64, known bool, err error) {
	then, err := w.At(after)
	if err != nil {
		return 0, false, err
	}
	keys, err := writtenBetween(then, w, prefix)
	if errors.Is(err, errTooMuch) || errors.Is(err, base.ErrDenied) {
		return 0, false, nil
	}
	for _, key := range keys {
		if key >= string(from) && key < string(to) {
			count++
		}
	}
	return count, err == nil, err
}

// lookUp returns those of some keys that have a value.
func lookUp(get func(key []byte) (ledger.Entry, error), keys []string) (entries []ledger.Entry, err error) {
	for _, key := range keys {
		if e, err := get([]byte(key)); err == nil {
			entries = append(entries, e)
		} else if !errors.Is(err, base.ErrNotFound) { // which the client has verified
			return nil, err
		}
	}
	return entries, nil
}

func listOf(entries []ledger.Entry) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		for _, e := range entries {
			if !yield(e, nil) {
				return
			}
		}
	}
}

// Diff implements [graven/internal/sql/changes.Source].
func (t storedTables) Diff(from, to uint64, prefix []byte) iter.Seq2[ledger.Change, error] {
	before, err1 := t.view.At(from)
	after, err2 := t.view.At(to)
	if err := cmp.Or(err1, err2); err != nil {
		return func(yield func(ledger.Change, error) bool) { yield(ledger.Change{}, err) }
	}
	return Diff(StoredView{before}, StoredView{after}, prefix)
}

// writtenRows has the keys of SQL that were written between two positions, so that all tables share one read of the log.
type writtenRows struct {
	from, to uint64
	keys     []string
	known    bool
	err      error
}

// writeLister is what the views of package sqlview offer.
type writeLister interface {
	KeysWritten(first, last uint64) (keys []string, known bool, err error)
}

// Diff implements [graven/internal/sql/changes.Source], in the way of [diffByLog].
func (t remoteTables) Diff(from, to uint64, prefix []byte) iter.Seq2[ledger.Change, error] {
	return func(yield func(ledger.Change, error) bool) {
		w := t.written
		if w.from != from || w.to != to {
			*w = writtenRows{from: from, to: to}
			w.keys, w.known, w.err = t.at(max(from, to)).(writeLister).KeysWritten(min(from, to)+1, max(from, to))
		}
		keys := slices.DeleteFunc(slices.Clone(w.keys), func(key string) bool { return !strings.HasPrefix(key, string(prefix)) })
		if !w.known && w.err == nil || len(keys) > maxDiffRows {
			ledger.Diff(t.List(from, prefix), t.List(to, prefix))(yield)
			return
		}
		old, errOld := lookUp(func(key []byte) (ledger.Entry, error) { return t.Get(from, key) }, keys)
		now, errNow := lookUp(func(key []byte) (ledger.Entry, error) { return t.Get(to, key) }, keys)
		if err := cmp.Or(Answered(w.err), errOld, errNow); err != nil {
			yield(ledger.Change{}, err)
			return
		}
		ledger.Diff(listOf(old), listOf(now))(yield)
	}
}
