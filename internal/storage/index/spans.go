package index

import (
	"bytes"
	"slices"
	"sort"

	"graven/internal/format/record"
)

// A bulk load writes the first versions of many neighbouring keys. Memory keeps these in
// sorted arrays instead of in a generation, so they take half the memory and need neither a
// hash table nor sorting.

// minSpan is the least number of keys that is worth a span.
const minSpan = 32

// span is the first versions of some keys, all written by one record, in key order. Its
// arrays never change, so a copy of a span may be read without a lock. It is never empty.
type span struct {
	seq    uint64
	typ    string // media type of all its values
	keys   []byte // what the offsets in firsts refer to
	firsts []first
}

// first is one key of a span.
type first struct {
	value    record.ID
	size     uint64
	from, to uint32 // of the key in span.keys
	op       uint32
	live     bool
}

// fitsSpan reports whether a span can hold a version.
func fitsSpan(v *Version) bool {
	return v.N == 1 && v.Prev == 0 && v.Skip == 0 && v.Chunks == nil && v.Place == nil
}

func newSpan(items []Item) span {
	size := 0
	for i := range items {
		size += len(items[i].Key)
	}
	s := span{seq: items[0].Version.Seq, typ: items[0].Version.Type, keys: make([]byte, 0, size), firsts: make([]first, len(items))}
	for i := range items {
		v, from := &items[i].Version, len(s.keys)
		s.keys = append(s.keys, items[i].Key...)
		s.firsts[i] = first{value: v.Value, size: v.Size, from: uint32(from), to: uint32(len(s.keys)), op: v.Op, live: v.Live}
	}
	return s
}

func (s *span) key(i int) []byte {
	f := &s.firsts[i]
	return s.keys[f.from:f.to:f.to]
}

func (s *span) version(i int) Version {
	f := &s.firsts[i]
	return Version{Seq: s.seq, N: 1, Size: f.size, Value: f.value, Type: s.typ, Op: f.op, Live: f.live}
}

// part returns the keys from number i up to number j.
func (s span) part(i, j int) span {
	s.firsts = s.firsts[i:j]
	return s
}

// spans are in key order, and their ranges do not overlap.
type spans []span

// spot is the position of a key: key i of span at. The end is {len(spans), 0}.
type spot struct{ at, i int }

// seek returns the position of the least key at or after key.
func (list spans) seek(key []byte) spot {
	at := sort.Search(len(list), func(at int) bool {
		return bytes.Compare(list[at].key(len(list[at].firsts)-1), key) >= 0
	})
	if at == len(list) {
		return spot{at: at}
	}
	s := &list[at]
	return spot{at, sort.Search(len(s.firsts), func(i int) bool { return bytes.Compare(s.key(i), key) >= 0 })}
}

// key returns the key at a position, or nil at the end.
func (list spans) key(p spot) []byte {
	if p.at == len(list) {
		return nil
	}
	return list[p.at].key(p.i)
}

func (list spans) next(p spot) spot {
	if p.i+1 < len(list[p.at].firsts) {
		return spot{p.at, p.i + 1}
	}
	return spot{at: p.at + 1}
}

// prev returns the position before p, which is not the first.
func (list spans) prev(p spot) spot {
	if p.i > 0 {
		return spot{p.at, p.i - 1}
	}
	return spot{p.at - 1, len(list[p.at-1].firsts) - 1}
}

// find returns the position of a key, and whether it is there.
func (list spans) find(key []byte) (spot, bool) {
	p := list.seek(key)
	return p, p.at < len(list) && bytes.Equal(list.key(p), key)
}

// at returns the first version of a key, if it is here and at or before pos.
func (list spans) at(key []byte, pos uint64) (Version, bool) {
	p, ok := list.find(key)
	if !ok || list[p.at].seq > pos {
		return Version{}, false
	}
	return list[p.at].version(p.i), true
}

// insert adds a span whose keys all belong directly before a position.
func (list spans) insert(p spot, s span) spans {
	if p.i == 0 {
		return slices.Insert(list, p.at, s)
	}
	old := list[p.at]
	return slices.Replace(list, p.at, p.at+1, old.part(0, p.i), s, old.part(p.i, len(old.firsts)))
}

// remove takes out the key at a position.
func (list spans) remove(p spot) spans {
	old := list[p.at]
	parts := []span{old.part(0, p.i), old.part(p.i+1, len(old.firsts))}
	parts = slices.DeleteFunc(parts, func(s span) bool { return len(s.firsts) == 0 })
	return slices.Replace(list, p.at, p.at+1, parts...)
}

// between returns a copy of the spans of the records [from, to).
func (list spans) between(from, to uint64) spans {
	return slices.DeleteFunc(slices.Clone(list), func(s span) bool { return s.seq < from || s.seq >= to })
}

// scan is table.scan for the keys in spans.
func (list spans) scan(from, to []byte, pos uint64, reverse bool) (items []Item, last []byte) {
	low, high := list.seek(from), spot{at: len(list)}
	if to != nil {
		high = list.seek(to)
	}
	for seen := 0; low.at < high.at || low.at == high.at && low.i < high.i; {
		p := low
		if reverse {
			high = list.prev(high)
			p = high
		} else {
			low = list.next(low)
		}
		s := &list[p.at]
		if s.seq <= pos {
			if items == nil {
				items = make([]Item, 0, min(batch, len(s.firsts)))
			}
			items = append(items, Item{Key: s.key(p.i), Version: s.version(p.i)})
		}
		if seen++; seen == batch {
			return items, s.key(p.i)
		}
	}
	return items, nil
}

// addAll is add for each item in turn. It returns how many it added.
func (t *table) addAll(items []Item) (done int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for done < len(items) {
		p, n := t.spanOf(items[done:])
		if n >= minSpan {
			t.spans = t.spans.insert(p, newSpan(items[done:done+n]))
			done += n
			continue
		}
		for end := done + max(n, 1); done < end; done++ {
			if err := t.addLocked(items[done].Key, &items[done].Version); err != nil {
				return done, err
			}
		}
	}
	return done, nil
}

// spanOf returns how many items at the start could be one span, and where it would belong.
// The caller holds mu.
func (t *table) spanOf(items []Item) (p spot, n int) {
	start := &items[0]
	p = t.spans.seek(start.Key)
	limit := t.spans.key(p)
	for ; n < len(items); n++ {
		it := &items[n]
		if !fitsSpan(&it.Version) || it.Version.Seq != start.Version.Seq || it.Version.Type != start.Version.Type ||
			n > 0 && bytes.Compare(items[n-1].Key, it.Key) >= 0 ||
			limit != nil && bytes.Compare(it.Key, limit) >= 0 ||
			t.inGenerations(it.Key) {
			break
		}
	}
	return p, n
}

// mergeItems merges what a scan found in the generations and in the spans. Where both have a key,
// later has the newer version. Each list is complete only up to the last key that its
// scan looked at, so the result ends at the nearer of these.
func mergeItems(later []Item, laterLast []byte, firsts []Item, firstsLast []byte, reverse bool) (items []Item, last []byte) {
	compare := bytes.Compare
	if reverse {
		compare = func(a, b []byte) int { return bytes.Compare(b, a) }
	}
	if last = laterLast; last == nil || firstsLast != nil && compare(firstsLast, last) < 0 {
		last = firstsLast
	}
	if items = later; len(later) == 0 {
		items = firsts
	} else if len(firsts) > 0 {
		items = make([]Item, 0, len(later)+len(firsts))
		for _, it := range later {
			for ; len(firsts) > 0 && compare(firsts[0].Key, it.Key) <= 0; firsts = firsts[1:] {
				if !bytes.Equal(firsts[0].Key, it.Key) {
					items = append(items, firsts[0])
				}
			}
			items = append(items, it)
		}
		items = append(items, firsts...)
	}
	if last != nil {
		items = items[:sort.Search(len(items), func(i int) bool { return compare(items[i].Key, last) > 0 })]
	}
	return items, last
}
