// Package temp keeps the temporary tables of one session in memory.
//
// Temporary objects use the same keys and documents as permanent ones, so the rest of SQL treats them alike. Their
// definitions are named in the schema pg_temp, and their numbers are in a range of their own; [tables.IsTemporary]
// recognises both. A [Store] holds those keys. [Store.Over] lays them over a view of the ledger, and at commit the
// session hands their writes to [Store.Apply] instead of the ledger. Nothing of them is ever durable or provable.
//
//	var s temp.Store
//	r := tables.NewReader(s.Over(ledger.View()), true)
//	…
//	s, err = s.Apply(r.TemporaryWrites())
package temp

import (
	"bytes"
	"crypto/sha256"
	"iter"
	"slices"

	"github.com/tidwall/btree"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// MaxBytes bounds the temporary tables of one session.
const MaxBytes = 256 << 20

// item is a key with its value.
type item struct {
	key   string
	value []byte
	id    record.ID
}

func (it item) size() int64 { return int64(len(it.key) + len(it.value) + 96) }

// entry has no Seq, because no record wrote it. A transaction's conditions then say that the ledger lacks the key, which is true.
func (it item) entry() ledger.Entry {
	return ledger.Entry{Key: []byte(it.key), N: 1, Live: true, Value: it.id, Size: uint64(len(it.value))}
}

// Store is the temporary keys of a session at one moment. It never changes. The zero value is empty.
type Store struct {
	tree  *btree.BTreeG[item] // without locks: only its session copies it
	bytes int64
}

// Bytes is about how much memory the store takes.
func (s Store) Bytes() int64 { return s.bytes }

// Empty reports whether there is no temporary object.
func (s Store) Empty() bool { return s.tree == nil || s.tree.Len() == 0 }

func (s Store) clone() Store {
	if s.tree == nil {
		s.tree = btree.NewBTreeGOptions(func(a, b item) bool { return a.key < b.key }, btree.Options{NoLocks: true})
	} else {
		s.tree = s.tree.Copy()
	}
	return s
}

// Apply returns the store after the writes of a transaction.
func (s Store) Apply(writes map[string]*tables.Write) (Store, error) {
	next := s.clone()
	for key, w := range writes {
		it := item{key: key, value: w.Text, id: sha256.Sum256(w.Text)}
		old, had := next.tree.Delete(it)
		if had {
			next.bytes -= old.size()
		}
		if !w.Deleted {
			next.tree.Set(it)
			next.bytes += it.size()
		}
	}
	if next.bytes > MaxBytes && next.bytes > s.bytes {
		return s, sqlstate.New(sqlstate.DiskFull, "the session's temporary tables would take more than %d MiB; drop some, or use a permanent table", MaxBytes>>20)
	}
	return next, nil
}

// Keep returns the store without the rows, index entries and counters of the numbers for which keep is false.
func (s Store) Keep(keep func(number int64) bool) Store {
	next := s.clone()
	for from := ""; !s.Empty(); {
		var first item
		s.tree.Ascend(item{key: from}, func(it item) bool { first = it; return false })
		if first.key == "" {
			break
		}
		number, prefix := tables.Owner(first.key)
		from = string(tables.After([]byte(prefix)))
		if number != 0 && !keep(number) {
			s.tree.Ascend(first, func(it item) bool {
				if it.key >= from {
					return false
				}
				next.tree.Delete(it)
				next.bytes -= it.size()
				return true
			})
		}
	}
	return next
}

// Over returns a view of the ledger that also has the store's keys.
func (s Store) Over(v tables.View) tables.View {
	if s.Empty() {
		return v
	}
	return view{View: v, store: s}
}

// view is the ledger with a store. At and AtTime are those of the ledger alone: temporary tables have no past.
type view struct {
	tables.View
	store Store
}

func (v view) In(space byte) tables.View {
	if space != record.SpaceSQL {
		return v.View.In(space)
	}
	return view{View: v.View.In(space), store: v.store}
}

// Layers implements [tables.Layered].
func (v view) Layers() (l tables.View, temporary []string) {
	from, to := tables.CatalogKeys()
	for e := range v.own(ledger.Query{From: from, To: to}) {
		temporary = append(temporary, string(e.Key))
	}
	return v.View, temporary
}

func (v view) Get(key []byte) (ledger.Entry, error) {
	if !tables.IsTemporary(key) {
		return v.View.Get(key)
	}
	if it, ok := v.store.tree.Get(item{key: string(key)}); ok {
		return it.entry(), nil
	}
	return ledger.Entry{}, base.ErrNotFound
}

func (v view) Bytes(e ledger.Entry) ([]byte, error) {
	if it, ok := v.store.tree.Get(item{key: string(e.Key)}); ok {
		return it.value, nil
	}
	return v.View.Bytes(e)
}

// List takes a range within one table, or within the catalogue.
func (v view) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	if len(q.Prefix) > 0 && tables.IsTemporary(q.Prefix) {
		q.From, q.To = q.Prefix, tables.After(q.Prefix)
	}
	switch {
	case tables.IsTemporary(q.From):
		return v.own(q)
	case bytes.HasPrefix(q.From, []byte("/")):
		return v.catalogue(q)
	}
	return v.View.List(q)
}

// own lists the store's keys in a range.
func (v view) own(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	from, to := item{key: string(q.From)}, item{key: string(q.To)}
	return func(yield func(ledger.Entry, error) bool) {
		n := 0
		give := func(it item) bool {
			if it.key >= to.key {
				return q.Reverse
			}
			n++
			return it.key >= from.key && yield(it.entry(), nil) && n != q.Limit
		}
		if q.Reverse {
			v.store.tree.Descend(to, give)
		} else {
			v.store.tree.Ascend(from, give)
		}
	}
}

// catalogue lists the definitions of both the ledger and the store.
func (v view) catalogue(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		var all []ledger.Entry
		for _, list := range []iter.Seq2[ledger.Entry, error]{v.View.List(q), v.own(q)} {
			for e, err := range list {
				if err != nil {
					yield(e, err)
					return
				}
				all = append(all, e)
			}
		}
		slices.SortFunc(all, func(a, b ledger.Entry) int { return bytes.Compare(a.Key, b.Key) })
		if q.Reverse {
			slices.Reverse(all)
		}
		for i, e := range all {
			if !yield(e, nil) || i+1 == q.Limit {
				return
			}
		}
	}
}
