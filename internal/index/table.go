package index

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"sort"
	"sync"

	"github.com/google/btree"

	"graven/internal/segment"
	"graven/record"
)

// Version is one version of a key: what its op line says, and where that line is.
type Version struct {
	Seq, N, Prev, Skip uint64 // as in the op; Seq is the record's
	Size               uint64 // bytes of the value; 0 for a delete
	Value              record.ID
	Chunks             *record.ID // the list of a chunked value; nil otherwise
	Type               string     // media type; empty if none
	Op                 uint32     // position of the op in its transaction
	Live               bool       // false: the version is a delete
	// Place says where the value lies, if a segment knows; nil: see Index.Artifact.
	Place *ValuePlace
}

// ValuePlace says where a value lies in the numbered blocks.
type ValuePlace struct {
	Class  string
	Number uint64 // of the block
	Offset int64  // in the block's file, in bytes
}

// entry is a key and its versions in memory.
//
// Invariant: there is a version; their seqs rise; their N follow one another.
type entry struct {
	key      []byte // never changed
	versions []Version
}

// upTo returns how many versions are at or before pos.
func (e *entry) upTo(pos uint64) int {
	// Nearly every reader asks for the newest.
	if n := len(e.versions); n > 0 && e.versions[n-1].Seq <= pos {
		return n
	}
	return sort.Search(len(e.versions), func(i int) bool { return e.versions[i].Seq > pos })
}

// at returns the newest version at or before pos.
func (e *entry) at(pos uint64) (Version, bool) {
	i := e.upTo(pos)
	if i == 0 {
		return Version{}, false
	}
	return e.versions[i-1], true
}

// table is the versions that no segment has yet, in byte order of their keys.
type table struct {
	mu    sync.RWMutex // guards what follows, and through it every entry; never held over I/O
	tree  *btree.BTreeG[item]
	byKey map[string]*entry // the same entries
	spans spans             // first versions of keys; later versions of these keys are in the tree
}

// item is an entry in the order of keys. Most are told apart by their first bytes, which
// stand here, so that a search does not have to look at every entry that it passes.
type item struct {
	head uint64
	*entry
}

func itemOf(e *entry) item { return item{headOf(e.key), e} }

// headOf returns the first 8 bytes of a key as a number, which orders as the keys do.
func headOf(key []byte) uint64 {
	var head [8]byte
	copy(head[:], key)
	return binary.BigEndian.Uint64(head[:])
}

func (a item) less(b item) bool {
	if a.head != b.head {
		return a.head < b.head
	}
	return bytes.Compare(a.key, b.key) < 0
}

func newTable() *table {
	return &table{tree: btree.NewG(32, item.less), byKey: map[string]*entry{}}
}

// add appends the next version of key. The table keeps its own copy of key.
func (t *table) add(key []byte, v Version) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.addToTree(key, v)
}

// addToTree is add for a caller that holds mu.
func (t *table) addToTree(key []byte, v Version) error {
	if e := t.byKey[string(key)]; e != nil {
		if err := follows(key, &e.versions[len(e.versions)-1], &v); err != nil {
			return err
		}
		e.versions = append(e.versions, v)
		return nil
	}
	if last, ok := t.spans.at(key, newestSeq); ok {
		if err := follows(key, &last, &v); err != nil {
			return err
		}
	}
	e := &entry{key: bytes.Clone(key), versions: []Version{v}}
	t.tree.ReplaceOrInsert(itemOf(e))
	t.byKey[string(key)] = e
	return nil
}

// follows refuses a version that cannot be the next one after last.
func follows(key []byte, last, v *Version) error {
	if v.Seq <= last.Seq {
		return fmt.Errorf("index: key %q has a version at seq %d; another at seq %d cannot follow", key, last.Seq, v.Seq)
	}
	if want := last.N + 1; v.N != want {
		return fmt.Errorf("index: key %q at seq %d: version number %d, expected %d", key, v.Seq, v.N, want)
	}
	return nil
}

// cut takes back the versions of key at or above seq, and returns how many.
func (t *table) cut(key []byte, seq uint64) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	if p, ok := t.spans.find(key); ok && t.spans[p.at].seq >= seq {
		t.spans = t.spans.remove(p)
		n++
	}
	e := t.byKey[string(key)]
	if e == nil {
		return n
	}
	n += len(e.versions)
	for len(e.versions) > 0 && e.versions[len(e.versions)-1].Seq >= seq {
		e.versions = e.versions[:len(e.versions)-1]
	}
	if len(e.versions) == 0 {
		t.drop(e)
	}
	return n - len(e.versions)
}

// drop lets go of an entry. The caller holds mu.
func (t *table) drop(e *entry) {
	t.tree.Delete(itemOf(e))
	delete(t.byKey, string(e.key))
}

// at returns the newest version of key with a seq at or below pos.
func (t *table) at(key []byte, pos uint64) (Version, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if e := t.byKey[string(key)]; e != nil {
		if v, ok := e.at(pos); ok {
			return v, true
		}
	}
	return t.spans.at(key, pos)
}

// history returns the versions of key at or before pos, the newest first, at most max.
func (t *table) history(key []byte, pos uint64, max int) []Version {
	t.mu.RLock()
	defer t.mu.RUnlock()
	var list []Version
	if e := t.byKey[string(key)]; e != nil {
		n := e.upTo(pos)
		list = slices.Clone(e.versions[n-min(n, max) : n])
		slices.Reverse(list)
	}
	if v, ok := t.spans.at(key, pos); ok && len(list) < max {
		list = append(list, v)
	}
	return list
}

// Item is a key and its version at the position that was asked for.
type Item struct {
	Key     []byte // the index's own; not to be changed
	Version Version
}

// batch is how many keys are read under one hold of the lock: a long scan must
// not keep the writer waiting.
const batch = 256

// scan returns items of the first keys of [from, to), or, if reverse, of the
// last ones, that have a version at or before pos. It looks at up to batch keys
// of the tree and of the spans: if there may be more, the items are complete up to last.
func (t *table) scan(from, to []byte, pos uint64, reverse bool) (items []Item, last []byte) {
	seen := 0
	visit := func(e *entry) bool {
		seen++
		last = e.key
		if v, ok := e.at(pos); ok {
			items = append(items, Item{Key: e.key, Version: v})
		}
		return seen < batch
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	if reverse {
		t.descend(from, to, visit)
	} else {
		t.ascend(from, to, visit)
	}
	if seen < batch {
		last = nil
	}
	firsts, firstsLast := t.spans.scan(from, to, pos, reverse)
	return mergeItems(items, last, firsts, firstsLast, reverse)
}

func (t *table) ascend(from, to []byte, visit func(*entry) bool) {
	each := func(it item) bool { return visit(it.entry) }
	if to == nil {
		t.tree.AscendGreaterOrEqual(itemOf(&entry{key: from}), each)
		return
	}
	t.tree.AscendRange(itemOf(&entry{key: from}), itemOf(&entry{key: to}), each)
}

func (t *table) descend(from, to []byte, visit func(*entry) bool) {
	within := func(it item) bool {
		if bytes.Compare(it.key, from) < 0 {
			return false
		}
		return visit(it.entry)
	}
	if to == nil {
		t.tree.Descend(within)
		return
	}
	t.tree.DescendLessOrEqual(itemOf(&entry{key: to}), func(it item) bool {
		if bytes.Equal(it.key, to) {
			return true // to is excluded
		}
		return within(it)
	})
}

// each calls fn for every key from the least on, a batch under each hold of the
// lock, which is shared. It stops when fn returns false.
func (t *table) each(fn func(*entry) bool) {
	for lower := []byte{}; lower != nil; {
		seen, goOn := 0, true
		var last []byte
		t.mu.RLock()
		t.ascend(lower, nil, func(e *entry) bool {
			seen++
			last = e.key
			goOn = fn(e)
			return goOn && seen < batch
		})
		t.mu.RUnlock()
		if !goOn || seen < batch {
			return
		}
		lower = after(last)
	}
}

// after is the least key behind key.
func after(key []byte) []byte { return append(append(make([]byte, 0, len(key)+1), key...), 0) }

// purge lets go of the versions below to, which a segment has now.
func (t *table) purge(to uint64) {
	// Spans first: a first version must not outlast the later ones, or it would pass for the newest.
	t.mu.Lock()
	t.spans = slices.DeleteFunc(t.spans, func(s span) bool { return s.seq < to })
	t.mu.Unlock()
	var old []*entry
	t.each(func(e *entry) bool {
		if e.versions[0].Seq < to {
			old = append(old, e)
		}
		return true
	})
	for some := range slices.Chunk(old, batch) {
		t.mu.Lock()
		for _, e := range some {
			n := 0
			for n < len(e.versions) && e.versions[n].Seq < to {
				n++
			}
			e.versions = slices.Clone(e.versions[n:])
			if len(e.versions) == 0 {
				t.drop(e)
			}
		}
		t.mu.Unlock()
	}
}

// count returns how many versions there are in [from, to), and of how many keys.
func (t *table) count(from, to uint64) (keys, versions uint64) {
	firsts := t.spansOf(from, to)
	for i := range firsts {
		keys += uint64(len(firsts[i].firsts))
	}
	versions = keys
	t.each(func(e *entry) bool {
		if n := e.upTo(to-1) - e.below(from); n > 0 {
			if _, counted := firsts.find(e.key); !counted {
				keys++
			}
			versions += uint64(n)
		}
		return true
	})
	return keys, versions
}

// spansOf returns the spans of the records [from, to).
func (t *table) spansOf(from, to uint64) spans {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.spans.between(from, to)
}

// below returns how many versions are before seq.
func (e *entry) below(seq uint64) int {
	if seq == 0 {
		return 0
	}
	return e.upTo(seq - 1)
}

// rows are the rows of `keys` for the versions in [from, to), which must not
// change any more, with the places of those values that have one. No lock is held
// while one is being written.
func (t *table) rows(from, to uint64, places map[record.ID]*ValuePlace) segment.Rows {
	return func() iter.Seq2[segment.Row, error] {
		return func(yield func(segment.Row, error) bool) {
			firsts, p := t.spansOf(from, to), spot{}
			var value []byte
			// before yields the rows of spans whose keys are less than key; nil: all that are left.
			before := func(key []byte) bool {
				for ; p.at < len(firsts) && (key == nil || bytes.Compare(firsts.key(p), key) < 0); p = firsts.next(p) {
					v := firsts[p.at].version(p.i)
					v.Place = places[v.Value]
					var err error
					value, err = appendVersion(value[:0], &v)
					if !yield(segment.Row{Key: firsts.key(p), Seq: v.Seq, Value: value}, err) || err != nil {
						return false
					}
				}
				return true
			}
			for lower := []byte{}; lower != nil; {
				list, next, err := t.someRows(lower, from, to, places)
				for _, row := range list {
					if !before(row.Key) || !yield(row, nil) {
						return
					}
				}
				if err != nil {
					yield(segment.Row{}, err)
					return
				}
				lower = next
			}
			before(nil)
		}
	}
}

// someRows are the rows of the next keys from lower on. The one behind them is
// next; nil: there is none.
func (t *table) someRows(lower []byte, from, to uint64, places map[record.ID]*ValuePlace) (list []segment.Row, next []byte, err error) {
	seen := 0
	var values []byte
	t.mu.RLock()
	defer t.mu.RUnlock()
	t.ascend(lower, nil, func(e *entry) bool {
		if seen++; seen > batch {
			next = e.key
			return false
		}
		for i := e.upTo(to-1) - 1; i >= e.below(from) && err == nil; i-- {
			start, v := len(values), e.versions[i]
			v.Place = places[v.Value]
			values, err = appendVersion(values, &v)
			list = append(list, segment.Row{Key: e.key, Seq: v.Seq, Value: values[start:len(values):len(values)]})
		}
		return err == nil
	})
	return list, next, err
}
