package state

import (
	"bytes"
	"iter"
)

// Ascend yields the leaves whose key is at least from, in order, over all
// spaces; from nil or empty: all. Deleted keys are yielded too. The consumer
// owns each leaf. An error says that a page could not be read, and is the last
// that is yielded.
func (m Map) Ascend(from []byte) iter.Seq2[Leaf, error] {
	return func(yield func(Leaf, error) bool) {
		w := walk{pages: m.pages(), yield: yield}
		roots := m.roots()
		for i := range roots {
			r := &roots[i]
			if len(from) == 0 || r.space > from[0] {
				if !w.up(&r.tree, nil) {
					return
				}
			} else if r.space == from[0] && !w.up(&r.tree, from) {
				return
			}
		}
	}
}

// Descend yields the leaves whose key is less than before, in reverse order,
// over all spaces; before nil or empty: all. So Ascend(from) up to to and Descend(to)
// down to from walk the same interval [from, to). The consumer owns each leaf.
// An error says that a page could not be read, and is the last that is yielded.
func (m Map) Descend(before []byte) iter.Seq2[Leaf, error] {
	return func(yield func(Leaf, error) bool) {
		w := walk{pages: m.pages(), yield: yield}
		roots := m.roots()
		for i := len(roots) - 1; i >= 0; i-- {
			r := &roots[i]
			if len(before) == 0 || r.space < before[0] {
				if !w.down(&r.tree, nil) {
					return
				}
			} else if r.space == before[0] && !w.down(&r.tree, before) {
				return
			}
		}
	}
}

// Next returns the least stored key at or after from that ever had a version, or nil if
// there is none. The caller owns the key. An error says that a page could not be read.
func (m Map) Next(from []byte) ([]byte, error) {
	for l, err := range m.Ascend(from) {
		return l.Key, err
	}
	return nil, nil
}

// Next is [Map.Next] for the keys that the Edit has now.
func (e *Edit) Next(from []byte) ([]byte, error) {
	return Map{&version{roots: e.roots, pages: e.pages}}.Next(from) // a walk reads no hash of a dirty node
}

// walk yields leaves until the consumer or an error ends it. Its methods say
// whether it goes on.
type walk struct {
	pages *pages
	yield func(Leaf, error) bool
}

// up yields the leaves from c down whose key is at least from.
func (w *walk) up(c *child, from []byte) bool {
	n, err := w.pages.follow(c)
	if err != nil {
		w.yield(Leaf{}, err)
		return false
	}
	if n.height == 0 {
		return bytes.Compare(n.key(), from) < 0 || w.yield(n.export(), nil)
	}
	left, right, route := n.split()
	if bytes.Compare(from, route) >= 0 {
		return w.up(&right, from)
	}
	return w.up(&left, from) && w.up(&right, nil)
}

// down yields the leaves from c down whose key is less than before; nil: all.
func (w *walk) down(c *child, before []byte) bool {
	n, err := w.pages.follow(c)
	if err != nil {
		w.yield(Leaf{}, err)
		return false
	}
	if n.height == 0 {
		return before != nil && bytes.Compare(n.key(), before) >= 0 || w.yield(n.export(), nil)
	}
	left, right, route := n.split()
	if before != nil && bytes.Compare(before, route) < 0 {
		return w.down(&left, before)
	}
	return w.down(&right, before) && w.down(&left, nil)
}

// LiveRange returns the number of live keys in [from, to), in time logarithmic
// in the number of keys. No from: from the first key. No to: to the last. An
// error says that a page could not be read.
func (m Map) LiveRange(from, to []byte) (uint64, error) {
	low, err := m.liveBelow(from)
	high := m.Live()
	if err == nil && len(to) > 0 {
		high, err = m.liveBelow(to)
	}
	if err != nil || high < low { // from > to
		return 0, err
	}
	return high - low, nil
}

// LivePrefix returns the number of live keys that begin with prefix, in time
// logarithmic in the number of keys. An error says that a page could not be
// read.
func (m Map) LivePrefix(prefix []byte) (uint64, error) {
	return m.LiveRange(prefix, prefixEnd(prefix))
}

// prefixEnd returns the least key that is greater than all that begin with
// prefix; nil if there is none.
func prefixEnd(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xFF {
			end := append([]byte(nil), prefix[:i+1]...)
			end[i]++
			return end
		}
	}
	return nil
}

// liveBelow returns the number of live keys less than key.
func (m Map) liveBelow(key []byte) (uint64, error) {
	if len(key) == 0 {
		return 0, nil
	}
	var below uint64
	roots := m.roots()
	for i := range roots {
		r := &roots[i]
		if r.space < key[0] {
			below += r.tree.live
		} else if r.space == key[0] {
			n, err := m.pages().liveBelow(&r.tree, key)
			if err != nil {
				return 0, err
			}
			below += n
		}
	}
	return below, nil
}

// liveBelow returns the number of live keys less than key from c down.
func (p *pages) liveBelow(c *child, key []byte) (below uint64, _ error) {
	for next := *c; ; {
		n, err := p.follow(&next)
		if err != nil {
			return 0, err
		}
		if n.height == 0 {
			if bytes.Compare(n.key(), key) < 0 {
				below += n.live
			}
			return below, nil
		}
		left, right, route := n.split()
		if next = left; bytes.Compare(key, route) >= 0 {
			next, below = right, below+left.live
		}
	}
}
