package index

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"iter"
	"slices"
	"sync"

	"graven/internal/format/record"
	"graven/internal/storage/segment"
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

// table is the versions that no segment has yet.
//
// Invariant: from a key's span through the generations, the seqs of its versions rise, and
// their N follow one another.
type table struct {
	seed maphash.Seed

	mu    sync.RWMutex  // guards what follows, and every generation; never held over I/O
	gens  []*generation // oldest first; the slice is replaced, never changed
	open  bool          // the last generation takes new versions
	floor uint64        // versions before this seq are in segments, and are ignored here
	spans spans         // first versions of keys; later versions of these keys are in generations
}

const (
	// maxGenerations bounds the cost of a lookup in an index that does not seal.
	maxGenerations = 10
	// A generation starts with memory for as many keys as the one before it, up to these limits.
	maxPresetKeys  = 1 << 15
	maxPresetBytes = 2 << 20
)

func newTable() *table { return &table{seed: maphash.MakeSeed()} }

// endRun makes the next version start a new generation.
func (t *table) endRun() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open = false
}

// add appends the next version of key. The table keeps its own copy of key.
func (t *table) add(key []byte, v *Version) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.addLocked(key, v)
}

// addLocked is add for a caller that holds mu.
func (t *table) addLocked(key []byte, v *Version) error {
	hash := hashKey(t.seed, key)
	if g, r := t.find(key, hash, newestSeq); r != none {
		if err := follows(key, g.stored(r).seq, g.stored(r).n, v); err != nil {
			return err
		}
	} else if p, ok := t.spans.find(key); ok {
		if err := follows(key, t.spans[p.at].seq, 1, v); err != nil {
			return err
		}
	}
	if n := len(t.gens); n == 0 || !t.open && n < maxGenerations {
		keys, size := 0, 0
		if n > 0 {
			last := &t.gens[n-1].keys
			keys, size = min(len(last.ends), maxPresetKeys), min(len(last.bytes), maxPresetBytes)
		}
		t.gens = append(t.gens[:n:n], newGeneration(t.seed, keys, size))
	}
	t.open = true
	t.gens[len(t.gens)-1].add(key, hash, v)
	return nil
}

// follows refuses a version that cannot be the next one after version n at seq.
func follows(key []byte, seq, n uint64, v *Version) error {
	if v.Seq <= seq {
		return fmt.Errorf("index: key %q has a version at seq %d; another at seq %d cannot follow", key, seq, v.Seq)
	}
	if want := n + 1; v.N != want {
		return fmt.Errorf("index: key %q at seq %d: version number %d, expected %d", key, v.Seq, v.N, want)
	}
	return nil
}

// find returns the newest version of key at or before pos that a generation has. The caller holds mu.
func (t *table) find(key []byte, hash uint32, pos uint64) (*generation, ref) {
	for _, g := range slices.Backward(t.gens) {
		if r := g.upTo(g.find(key, hash), pos); r != none && g.stored(r).seq >= t.floor {
			return g, r
		}
	}
	return nil, none
}

// inGenerations reports whether a generation has a version of key. The caller holds mu.
func (t *table) inGenerations(key []byte) bool {
	if len(t.gens) == 0 {
		return false
	}
	_, r := t.find(key, hashKey(t.seed, key), newestSeq)
	return r != none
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
	hash := hashKey(t.seed, key)
	for i, g := range t.gens {
		// While the disk is full, any number of groups may be refused before a run ends.
		if n += g.cut(key, hash, max(seq, t.floor)); g.wasteful() {
			t.gens = slices.Clone(t.gens)
			t.gens[i] = g.compacted(t.floor)
		}
	}
	return n
}

// at returns the newest version of key with a seq at or below pos.
func (t *table) at(key []byte, pos uint64) (Version, bool) {
	hash := hashKey(t.seed, key)
	t.mu.RLock()
	defer t.mu.RUnlock()
	if g, r := t.find(key, hash, pos); r != none {
		return g.version(r), true
	}
	return t.spans.at(key, pos)
}

// history returns the versions of key at or before pos, the newest first, at most max.
func (t *table) history(key []byte, pos uint64, max int) []Version {
	hash := hashKey(t.seed, key)
	t.mu.RLock()
	defer t.mu.RUnlock()
	var list []Version
	for _, g := range slices.Backward(t.gens) {
		for r := range g.between(g.find(key, hash), t.floor, pos) {
			if list = append(list, g.version(r)); len(list) == max {
				return list
			}
		}
	}
	if v, ok := t.spans.at(key, pos); ok {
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

// sorted returns the generations, with all keys that they had at the time of the call in order.
// Keys are sorted only when a scan or a seal needs them, so the writer does not pay for it.
func (t *table) sorted() []*generation {
	var unsorted []*generation
	t.mu.RLock()
	gens := t.gens
	for _, g := range gens {
		if len(g.order) < len(g.newest) {
			unsorted = append(unsorted, g)
		}
	}
	t.mu.RUnlock()
	for _, g := range unsorted {
		g.sort(&t.mu)
	}
	return gens
}

// scan returns items of the first keys of [from, to), or, if reverse, of the
// last ones, that have a version at or before pos. It looks at up to batch keys of
// the generations and of the spans: if there may be more, the items are complete up to last.
func (t *table) scan(from, to []byte, pos uint64, reverse bool) (items []Item, last []byte) {
	gens := t.sorted()
	t.mu.RLock()
	defer t.mu.RUnlock()
	seen := 0
	for key, chains := range walk(gens, from, to, reverse) {
		for _, c := range chains {
			if r := c.g.upTo(c.newest, pos); r != none && c.g.stored(r).seq >= t.floor {
				if len(items) == batch/8 { // a range that is not short is likely to fill the batch
					items = slices.Grow(items, batch-len(items))
				}
				items = append(items, Item{Key: key, Version: c.g.version(r)})
				break
			}
		}
		if seen++; seen == batch {
			last = key
			break
		}
	}
	firsts, firstsLast := t.spans.scan(from, to, pos, reverse)
	return mergeItems(items, last, firsts, firstsLast, reverse)
}

// after is the least key behind key.
func after(key []byte) []byte { return append(append(make([]byte, 0, len(key)+1), key...), 0) }

// purge lets go of the versions below to, which a segment has now.
func (t *table) purge(to uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.floor = to
	t.spans = slices.DeleteFunc(t.spans, func(s span) bool { return s.seq < to })
	var kept []*generation
	for _, g := range t.gens {
		if g.lastSeq >= to {
			kept = append(kept, g)
		}
	}
	// A generation that also has later versions stays until a later purge, so it must stop growing.
	if n := len(kept); n == 0 || kept[n-1] != t.gens[len(t.gens)-1] || kept[n-1].firstSeq < to {
		t.open = false
	}
	t.gens = kept
}

// unsealed is the versions of the records [from, to), which must not change any more.
type unsealed struct {
	t        *table
	from, to uint64
	gens     []*generation // sorted
	firsts   spans
}

func (t *table) between(from, to uint64) *unsealed {
	u := &unsealed{t: t, from: from, to: to}
	t.mu.RLock()
	for _, g := range t.gens {
		if g.firstSeq < to && g.lastSeq >= from {
			u.gens = append(u.gens, g)
		}
	}
	u.firsts = t.spans.between(from, to)
	t.mu.RUnlock()
	for _, g := range u.gens {
		g.sort(&t.mu)
	}
	return u
}

// batches yields the versions that are in generations, in the order of rows. A batch is valid
// until the next. No lock is held while one is yielded.
//
// Key order is random order in memory. The work is therefore split into short loops over a
// batch, in which the processor can wait for several cache misses at once.
func (u *unsealed) batches(yield func([]Item) bool) {
	type keyChain struct {
		key []byte
		chain
	}
	var found []keyChain
	var items []Item
	for lower := []byte{}; lower != nil; {
		found, items = found[:0], items[:0]
		var next []byte
		u.t.mu.RLock()
		for key, chains := range walk(u.gens, lower, nil, false) {
			if len(found) >= batch {
				next = key
				break
			}
			for _, c := range chains {
				found = append(found, keyChain{key, c})
			}
		}
		for i := range found {
			found[i].newest = found[i].g.upTo(found[i].newest, u.to-1)
		}
		for _, c := range found {
			for r := range c.g.between(c.newest, u.from, u.to-1) {
				items = append(items, Item{Key: c.key, Version: c.g.version(r)})
			}
		}
		u.t.mu.RUnlock()
		if !yield(items) {
			return
		}
		lower = next
	}
}

// count returns how many versions there are, and of how many keys.
func (u *unsealed) count() (keys, versions uint64) {
	for i := range u.firsts {
		keys += uint64(len(u.firsts[i].firsts))
	}
	versions = keys
	u.t.mu.RLock()
	defer u.t.mu.RUnlock()
	for at, g := range u.gens {
		for i := range len(g.newest) {
			if i%batch == batch-1 { // let the writer in
				u.t.mu.RUnlock()
				u.t.mu.RLock()
			}
			before := versions
			for range g.between(g.newest[i], u.from, u.to-1) {
				versions++
			}
			if versions > before && !u.hasBefore(at, g.keys.key(uint32(i))) {
				keys++
			}
		}
	}
	return keys, versions
}

// hasBefore reports whether the spans or the first n generations have a version of key. The
// caller holds the table's lock.
func (u *unsealed) hasBefore(n int, key []byte) bool {
	for _, g := range u.gens[:n] {
		for range g.between(g.find(key, hashKey(g.seed, key)), u.from, u.to-1) {
			return true
		}
	}
	_, found := u.firsts.find(key)
	return found
}

// rows are the rows of `keys`, with the places of those values that have one.
func (u *unsealed) rows(places *places) segment.Rows {
	return func() iter.Seq2[segment.Row, error] {
		return func(yield func(segment.Row, error) bool) {
			var value []byte
			var place ValuePlace
			row := func(key []byte, v *Version, a *Place) bool {
				if v.Place = nil; a != nil {
					place = ValuePlace{a.Class, a.Number, a.Offset}
					v.Place = &place
				}
				var err error
				value, err = appendVersion(value[:0], v)
				return yield(segment.Row{Key: key, Seq: v.Seq, Value: value}, err) && err == nil
			}
			firsts, p := u.firsts, spot{}
			// before yields the rows of spans whose keys are less than key; nil: all that are left.
			before := func(key []byte) bool {
				for ; p.at < len(firsts) && (key == nil || bytes.Compare(firsts.key(p), key) < 0); p = firsts.next(p) {
					if v := firsts[p.at].version(p.i); !row(firsts.key(p), &v, places.find(&v.Value)) {
						return false
					}
				}
				return true
			}
			var found []*Place
			for items := range u.batches {
				found = places.findAll(found[:0], items)
				for i := range items {
					if it := &items[i]; !before(it.Key) || !row(it.Key, &it.Version, found[i]) {
						return
					}
				}
			}
			before(nil)
		}
	}
}
