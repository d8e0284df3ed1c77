package index

import (
	"bytes"
	"container/heap"
	"sync"

	"graven/internal/storage/segment"
)

// Scan calls fn for the keys of [from, to) that have a version at or before pos,
// with that version, in byte order or, if reverse, against it. A nil to means no
// upper end. It stops when fn returns false. No lock is held while fn runs: it may
// call the index.
func (x *Index) Scan(from, to []byte, pos uint64, reverse bool, fn func(Item) bool) error {
	if to != nil && bytes.Compare(from, to) >= 0 {
		return nil
	}
	s := scan{x: x, from: from, to: to, pos: pos, reverse: reverse}
	defer s.close()
	for more := true; more; {
		var items []Item
		var err error
		if items, more, err = s.batch(); x.again(err) {
			s.close()
			s.looked = false
			s.set = nil // where it stands is kept in from and to
			items, more, err = s.batch()
		}
		if err != nil {
			return err
		}
		for _, it := range items {
			if !fn(it) {
				return nil
			}
		}
	}
	return nil
}

// scan merges memory and segments. What is left to scan is [from, to).
type scan struct {
	x        *Index
	from, to []byte
	pos      uint64
	reverse  bool

	set     *set      // whose segments sources read; nil at first
	sources sources   // a heap; each stands on a key that is left to scan
	memory  *[]source // that sources point into; from spareSources

	// What the last look at memory found and is left to scan; see table.scan. Versions at or
	// before pos do not change, so it stays true when a Seal moves them to a segment.
	looked bool
	fresh  []Item
	last   []byte

	items []Item // of the batch before; their memory is reused
	room  itemRoom
}

// itemRoom allocates the keys and places of items many at a time. Its chunks grow with the
// scan, so a short scan wastes little.
type itemRoom struct {
	count  int // items so far
	keys   []byte
	places []ValuePlace
	class  string // of the last place
}

// item returns the item that a source stands on.
func (r *itemRoom) item(s *source) (Item, error) {
	r.count++
	chunk := min(r.count, batch)
	if len(r.places) == 0 {
		r.places = make([]ValuePlace, chunk)
	}
	if cap(r.keys)-len(r.keys) < len(s.key) {
		r.keys = make([]byte, 0, chunk*len(s.key))
	}
	r.places[0].Class = r.class
	v, err := s.f.versionIn(segment.Row{Key: s.key, Seq: s.row.Seq, Value: s.row.Value}, &r.places[0])
	if v.Place != nil {
		r.class, r.places = v.Place.Class, r.places[1:]
	}
	from := len(r.keys)
	r.keys = append(r.keys, s.key...)
	return Item{Key: r.keys[from:len(r.keys):len(r.keys)], Version: v}, err
}

func (s *scan) close() {
	if s.set != nil {
		s.set.release()
	}
	if s.memory != nil {
		spareSources.Put(s.memory)
		s.memory, s.sources = nil, s.sources[:0]
	}
}

// spareSources keeps sources with the memory of their iterators, which is most of what a short scan would allocate.
var spareSources = sync.Pool{New: func() any { return new([]source) }}

// batch returns the next items: all that are left up to the last key that memory
// had in one look, but no more than batch.
func (s *scan) batch() (items []Item, more bool, err error) {
	if !s.looked {
		s.fresh, s.last = s.x.memory.scan(s.from, s.to, s.pos, s.reverse)
	}
	fresh, last := s.fresh, s.last
	s.looked, items = false, s.items[:0]
	// Segments after memory: see At. They are mostly those of the batch before.
	if s.set == nil || s.set != s.x.set.Load() {
		if err := s.open(); err != nil {
			return nil, false, err
		}
	}
	// Batches begin small, because many callers take one key, and each key ahead may have pages of versions.
	for limit := min(batch, max(1, 4*len(s.items))); len(items) < limit; {
		var old *source
		if len(s.sources) > 0 {
			old = s.sources[0]
		}
		if last != nil && len(fresh) == 0 && (old == nil || s.compare(old.key, last) > 0) {
			s.leave(last)
			s.items = items
			return items, true, nil
		}
		if old == nil && len(fresh) == 0 {
			return items, false, nil
		}
		var item Item
		if old == nil || len(fresh) > 0 && s.compare(fresh[0].Key, old.key) <= 0 {
			item, fresh = fresh[0], fresh[1:]
		} else if item, err = s.room.item(old); err != nil {
			return nil, false, err
		}
		items = append(items, item)
		if err := s.pass(item.Key); err != nil {
			return nil, false, err
		}
	}
	s.leave(items[len(items)-1].Key)
	s.looked, s.fresh, s.items = true, fresh, items
	return items, true, nil
}

// leave makes a key the last that was scanned.
func (s *scan) leave(key []byte) {
	if s.reverse {
		s.to = key
	} else {
		s.from = after(key)
	}
}

// compare orders keys in the direction of the scan.
func (s *scan) compare(a, b []byte) int {
	if s.reverse {
		return bytes.Compare(b, a)
	}
	return bytes.Compare(a, b)
}

// pass moves the sources that stand on key to their next.
func (s *scan) pass(key []byte) error {
	for len(s.sources) > 0 && bytes.Equal(s.sources[0].key, key) {
		src := s.sources[0]
		switch {
		case src.next():
			heap.Fix(&s.sources, 0)
		case src.it.Err() != nil:
			return src.it.Err()
		default:
			heap.Remove(&s.sources, 0)
		}
	}
	return nil
}

// open begins to read the segments that are now in play.
func (s *scan) open() error {
	set, err := s.x.acquire()
	if err != nil {
		return err
	}
	s.close()
	s.set, s.memory = set, spareSources.Get().(*[]source)
	if len(*s.memory) < len(set.segs) {
		*s.memory = make([]source, len(set.segs))
	}
	for i, g := range set.segs {
		if g.from > s.pos {
			break
		}
		src := &(*s.memory)[i]
		*src = source{f: g.keys, it: g.keys.IterIn(src.it), from: s.from, to: s.to, pos: s.pos, reverse: s.reverse, rank: g.from, key: src.key}
		if src.start() {
			s.sources = append(s.sources, src)
		} else if src.it.Err() != nil {
			return src.it.Err()
		}
	}
	heap.Init(&s.sources)
	return nil
}

// source yields, of the rows of a segment, for each key of [from, to) the newest
// one at or before pos.
type source struct {
	f        *file
	it       *segment.Iter
	from, to []byte // to nil: no upper end
	pos      uint64
	reverse  bool
	rank     uint64 // of the segment: greater is newer

	key []byte      // that it stands on
	row segment.Row // the version of it; its Key may be another by now
	// Of a reverse source: the iterator has left the key, to the row before if more.
	left, more bool
}

func (s *source) start() bool {
	if s.reverse {
		if s.to == nil {
			return s.settleBack(s.it.Last())
		}
		return s.settleBack(s.it.SeekBefore(s.to, newestSeq))
	}
	return s.seek(s.from)
}

func (s *source) next() bool {
	if s.reverse {
		if s.left {
			return s.settleBack(s.more)
		}
		return s.settleBack(s.it.SeekBefore(s.key, newestSeq))
	}
	if ok := s.it.Next(); !ok || !bytes.Equal(s.it.Row().Key, s.key) { // most keys have one version
		return s.settle(ok)
	}
	return s.settle(s.it.Skip())
}

// seek goes to the first key at or behind lower.
func (s *source) seek(lower []byte) bool { return s.settle(s.it.Seek(lower, newestSeq)) }

// settle goes on from the newest row of a key until there is a version at pos.
func (s *source) settle(ok bool) bool {
	const seekEvery = 8 // most keys have few versions, and a step is much cheaper than a seek
	for steps := 1; ok; steps++ {
		s.row = s.it.Row()
		if s.to != nil && bytes.Compare(s.row.Key, s.to) >= 0 {
			return false
		}
		s.key = append(s.key[:0], s.row.Key...)
		if s.row.Seq <= s.pos {
			return true
		}
		if steps%seekEvery == 0 {
			ok = s.it.Seek(s.key, s.pos)
		} else if ok = s.it.Next(); ok && !bytes.Equal(s.it.Row().Key, s.key) {
			steps = 0
		}
	}
	return false
}

// settleBack goes back from the oldest row of a key until there is a version at pos.
func (s *source) settleBack(ok bool) bool {
	for ok {
		s.row = s.it.Row()
		if bytes.Compare(s.row.Key, s.from) < 0 {
			return false
		}
		s.key = append(s.key[:0], s.row.Key...)
		if s.row.Seq <= s.pos {
			return s.climb()
		}
		ok = s.it.SeekBefore(s.key, newestSeq)
	}
	return false
}

// climb goes from the oldest row of a key, which is visible, to the newest that
// is. Most keys have few versions, so it first tries a few steps.
func (s *source) climb() bool {
	const steps = 4
	s.left = false
	for range steps {
		if s.more = s.it.Prev(); !s.more {
			s.left = true
			return s.it.Err() == nil
		}
		row := s.it.Row()
		if !bytes.Equal(row.Key, s.key) {
			s.left = true
			return true
		}
		if row.Seq > s.pos {
			return true
		}
		s.row = row
	}
	if !s.it.Seek(s.key, s.pos) {
		return false
	}
	s.row = s.it.Row()
	return true
}

// sources is a heap: the next key in the direction of the scan first, and of a
// key its newest segment.
type sources []*source

func (h sources) Len() int      { return len(h) }
func (h sources) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h sources) Less(i, j int) bool {
	c := bytes.Compare(h[i].key, h[j].key)
	if c == 0 {
		return h[i].rank > h[j].rank
	}
	return (c < 0) != h[i].reverse
}
func (h *sources) Push(any) {} // never called

func (h *sources) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
