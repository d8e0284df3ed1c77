package index

import (
	"bytes"
	"hash/maphash"
	"iter"
	"math"
	"slices"
	"sort"
	"sync"

	"graven/internal/format/record"
)

// generation holds the versions that were added during one run. Keys and versions are stored
// in arrays without pointers, in the order of their arrival. Adding one therefore allocates
// nothing, the garbage collector does not scan them, and a seal drops them all at once.
//
// The table's lock guards all fields. The elements of keys and pages are never overwritten,
// so a slice of them stays valid after the lock is released.
type generation struct {
	seed   maphash.Seed
	keys   keyList
	newest []ref     // for each key; none if all its versions were cut
	slots  []keySlot // open addressing with linear probing, at most half full; the length is a power of two

	pages  [][]stored
	extras []extra
	count  int // versions in pages
	dead   int // how many of them were cut

	firstSeq, lastSeq uint64 // all versions have a seq in this range

	// order has the numbers of the first len(order) keys, in byte order of the keys. Adding a
	// key does not extend it; see table.sorted. Changing it requires both sorting and the table's lock.
	order   []uint32
	sorting sync.Mutex // taken before the table's lock
}

// keyList is keys stored one after the other.
type keyList struct {
	bytes []byte
	ends  []int
}

func (l *keyList) key(i uint32) []byte {
	from, to := 0, l.ends[i]
	if i > 0 {
		from = l.ends[i-1]
	}
	return l.bytes[from:to:to]
}

// keySlot leads to a key. The zero keySlot is free.
type keySlot struct {
	hash uint32
	key  uint32 // its number plus 1
}

// ref is the number of a version in its generation, counted from 1.
type ref uint32

const none ref = 0

// stored is a Version without pointers.
type stored struct {
	seq, n, prev, skip, size uint64
	value                    record.ID
	op                       uint32
	extra                    uint32 // index in generation.extras plus 1; 0 if it has none
	// older is the key's previous version in this generation. jump is that version or an
	// earlier one, chosen so that a search takes a logarithmic number of steps (Myers,
	// "An applicative random-access stack", 1983). The oldest version jumps to itself.
	older, jump ref
	live        bool
}

// extra is the fields of a Version that have pointers. Consecutive versions share an equal one.
type extra struct {
	typ    string
	chunks *record.ID
	place  *ValuePlace
}

const (
	versionPage = 512 // versions in a page
	minSlots    = 16
)

// newGeneration returns an empty generation with memory for a number of keys and of their bytes.
func newGeneration(seed maphash.Seed, keys, size int) *generation {
	slots := minSlots
	for slots < 2*keys {
		slots *= 2
	}
	return &generation{
		seed:   seed,
		keys:   keyList{bytes: make([]byte, 0, size), ends: make([]int, 0, keys)},
		newest: make([]ref, 0, keys),
		slots:  make([]keySlot, slots),

		firstSeq: math.MaxUint64,
	}
}

// hashKey depends on a random seed because users choose the keys.
func hashKey(seed maphash.Seed, key []byte) uint32 { return uint32(maphash.Bytes(seed, key)) }

// slot returns the slot of a key, or the free slot where it belongs.
func (g *generation) slot(key []byte, hash uint32) *keySlot {
	mask := uint32(len(g.slots) - 1)
	for at := hash & mask; ; at = (at + 1) & mask {
		if s := &g.slots[at]; s.key == 0 || s.hash == hash && bytes.Equal(g.keys.key(s.key-1), key) {
			return s
		}
	}
}

// find returns the newest version of a key.
func (g *generation) find(key []byte, hash uint32) ref {
	if s := g.slot(key, hash); s.key != 0 {
		return g.newest[s.key-1]
	}
	return none
}

func (g *generation) growSlots() {
	old := g.slots
	g.slots = make([]keySlot, 2*len(old))
	mask := uint32(len(g.slots) - 1)
	for _, s := range old {
		if s.key == 0 {
			continue
		}
		at := s.hash & mask
		for g.slots[at].key != 0 {
			at = (at + 1) & mask
		}
		g.slots[at] = s
	}
}

func (g *generation) stored(r ref) *stored { return &g.pages[(r-1)/versionPage][(r-1)%versionPage] }

func (g *generation) version(r ref) Version {
	s := g.stored(r)
	v := Version{Seq: s.seq, N: s.n, Prev: s.prev, Skip: s.skip, Size: s.size, Value: s.value, Op: s.op, Live: s.live}
	if s.extra != 0 {
		e := &g.extras[s.extra-1]
		v.Type, v.Chunks, v.Place = e.typ, e.chunks, e.place
	}
	return v
}

// add appends a version, which must follow the key's newest one.
func (g *generation) add(key []byte, hash uint32, v *Version) {
	slot := g.slot(key, hash)
	if slot.key == 0 {
		if 2*len(g.newest) >= len(g.slots) {
			g.growSlots()
			slot = g.slot(key, hash)
		}
		g.keys.bytes = append(g.keys.bytes, key...)
		g.keys.ends = append(g.keys.ends, len(g.keys.bytes))
		g.newest = append(g.newest, none)
		*slot = keySlot{hash, uint32(len(g.newest))}
	}
	if g.count%versionPage == 0 {
		var page []stored // the first page grows, because many vaults are small
		if g.count > 0 {
			page = make([]stored, 0, versionPage)
		}
		g.pages = append(g.pages, page)
	}
	g.count++
	newest, page := &g.newest[slot.key-1], &g.pages[len(g.pages)-1]
	*page = append(*page, stored{
		seq: v.Seq, n: v.N, prev: v.Prev, skip: v.Skip, size: v.Size, value: v.Value, op: v.Op, live: v.Live,
		extra: g.extraOf(v), older: *newest, jump: g.jumpAfter(*newest, ref(g.count)),
	})
	*newest = ref(g.count)
	g.firstSeq, g.lastSeq = min(g.firstSeq, v.Seq), max(g.lastSeq, v.Seq)
}

func (g *generation) extraOf(v *Version) uint32 {
	e := extra{v.Type, v.Chunks, v.Place}
	if e == (extra{}) {
		return 0
	}
	if len(g.extras) == 0 || g.extras[len(g.extras)-1] != e {
		g.extras = append(g.extras, e)
	}
	return uint32(len(g.extras))
}

// jumpAfter returns the jump of the version self, which follows older.
func (g *generation) jumpAfter(older, self ref) ref {
	if older == none {
		return self
	}
	a := g.stored(older)
	b := g.stored(a.jump)
	if a.n-b.n == b.n-g.stored(b.jump).n {
		return b.jump
	}
	return older
}

// upTo returns the newest version at or before pos, among r and the versions before it.
func (g *generation) upTo(r ref, pos uint64) ref {
	for r != none {
		s := g.stored(r)
		switch {
		case s.seq <= pos:
			return r
		case s.older != none && g.stored(s.jump).seq > pos:
			r = s.jump
		default:
			r = s.older
		}
	}
	return none
}

// between yields the versions with a seq in [floor, pos], among r and the versions before it, newest first.
func (g *generation) between(r ref, floor, pos uint64) iter.Seq[ref] {
	return func(yield func(ref) bool) {
		for r := g.upTo(r, pos); r != none && g.stored(r).seq >= floor && yield(r); {
			r = g.stored(r).older
		}
	}
}

// cut takes back the versions of a key at or after seq, and returns how many.
func (g *generation) cut(key []byte, hash uint32, seq uint64) (n int) {
	slot := g.slot(key, hash)
	if slot.key == 0 {
		return 0
	}
	for r := &g.newest[slot.key-1]; *r != none && g.stored(*r).seq >= seq; n++ {
		*r = g.stored(*r).older
	}
	g.dead += n
	return n
}

// wasteful reports whether most of the generation's memory holds versions that were cut.
func (g *generation) wasteful() bool { return g.dead >= versionPage && 2*g.dead > g.count }

// compacted returns a copy without the versions that were cut, or are before floor.
func (g *generation) compacted(floor uint64) *generation {
	c := newGeneration(g.seed, 0, 0)
	var refs []ref
	for i, newest := range g.newest {
		key := g.keys.key(uint32(i))
		refs = slices.AppendSeq(refs[:0], g.between(newest, floor, math.MaxUint64))
		for _, r := range slices.Backward(refs) {
			v := g.version(r)
			c.add(key, hashKey(g.seed, key), &v)
		}
	}
	return c
}

// sort extends order to all keys that the generation has now. The caller does not hold the
// table's lock, mu. Keys are compared without it, so that the writer is not delayed.
func (g *generation) sort(mu *sync.RWMutex) {
	g.sorting.Lock()
	defer g.sorting.Unlock()
	mu.RLock()
	keys, order := g.keys, g.order
	mu.RUnlock()
	known := len(order)
	if known == len(keys.ends) {
		return
	}
	fresh := rankKeys(len(keys.ends)-known, func(i int) []byte { return keys.key(uint32(known + i)) })
	before := make([]int, len(fresh)) // for each new key, how many of the known keys are less
	for i, least := 0, 0; i < len(fresh) && known > 0; i++ {
		least += keys.search(order[least:], keys.key(uint32(known+fresh[i].at)))
		before[i] = least
	}
	order = slices.Grow(order, len(fresh))[:len(keys.ends)]
	mu.Lock()
	defer mu.Unlock()
	for i, end := len(fresh)-1, known; i >= 0; i-- {
		copy(order[before[i]+i+1:], order[before[i]:end])
		order[before[i]+i], end = uint32(known+fresh[i].at), before[i]
	}
	g.order = order
}

// search returns how many of the keys in order are less than key.
func (l *keyList) search(order []uint32, key []byte) int {
	return sort.Search(len(order), func(i int) bool { return bytes.Compare(l.key(order[i]), key) >= 0 })
}

// chain is the versions of one key in one generation.
type chain struct {
	g      *generation
	newest ref
}

// walk yields the keys of [from, to) in byte order or, if reverse, against it. Each comes with
// its chains, newest first. A nil to means no upper end. The generations are oldest first, and
// sorted. The caller holds the table's lock.
func walk(gens []*generation, from, to []byte, reverse bool) iter.Seq2[[]byte, []chain] {
	return func(yield func([]byte, []chain) bool) {
		cursors := make([]keyCursor, 0, len(gens))
		for _, g := range slices.Backward(gens) {
			c := keyCursor{g: g, rest: g.order[g.keys.search(g.order, from):], reverse: reverse}
			if to != nil {
				c.rest = c.rest[:g.keys.search(c.rest, to)]
			}
			if c.next() {
				cursors = append(cursors, c)
			}
		}
		chains := make([]chain, 0, len(cursors))
		for len(cursors) > 0 {
			first := 0
			for i := 1; i < len(cursors); i++ {
				if c := bytes.Compare(cursors[i].key, cursors[first].key); c != 0 && (c > 0) == reverse {
					first = i
				}
			}
			key := cursors[first].key
			chains = chains[:0]
			for i := first; i < len(cursors); i++ {
				c := &cursors[i]
				if len(chains) > 0 && !bytes.Equal(c.key, key) {
					continue
				}
				if chains = append(chains, chain{c.g, c.g.newest[c.number]}); !c.next() {
					cursors = slices.Delete(cursors, i, i+1)
					i--
				}
			}
			if !yield(key, chains) {
				return
			}
		}
	}
}

// keyCursor moves through a range of the sorted keys of a generation.
type keyCursor struct {
	g       *generation
	rest    []uint32 // the part of g.order that is left
	reverse bool

	number uint32 // of the current key
	key    []byte
}

func (c *keyCursor) next() bool {
	switch n := len(c.rest); {
	case n == 0:
		return false
	case c.reverse:
		c.number, c.rest = c.rest[n-1], c.rest[:n-1]
	default:
		c.number, c.rest = c.rest[0], c.rest[1:]
	}
	c.key = c.g.keys.key(c.number)
	return true
}
