package state

import "sync"

// scratch holds the nodes that an Edit makes within pages of leaves. Finishing packs those pages
// again, so their nodes die young, and their memory is reused without the garbage collector.
// A nil scratch allocates ordinary nodes.
//
// Invariant: only dirty nodes refer to a node in a scratch, so no Map can reach one.
type scratch struct {
	inners slab[inner]
	pairs  slab[pair]
	leaves slab[leaf]
}

// inScratch marks an inner node in a scratch, in its field written. No Moves has the number 0.
const inScratch = 1

var spareScratches = sync.Pool{New: func() any { return new(scratch) }}

// release gives the memory back. Nothing may refer to its nodes any more.
func (s *scratch) release() {
	if s != nil {
		s.inners.reset()
		s.pairs.reset()
		s.leaves.reset()
		spareScratches.Put(s)
	}
}

func (s *scratch) inner(left, right child, r route) *inner {
	if s == nil {
		return &inner{left: left, right: right, route: r}
	}
	n := s.inners.next()
	n.written, n.left, n.right, n.route = inScratch, left, right, r
	return n
}

// leaf returns a dirty child over a copy of l.
func (s *scratch) leaf(l leaf) child {
	if s == nil {
		return overLeaf(l)
	}
	n := s.leaves.next()
	*n = l
	return dirty(n, l.live(), 0)
}

// pair returns a dirty child over the pair of two leaves, in any order.
func (s *scratch) pair(a, b leaf) child {
	if s == nil {
		return overPair(a, b)
	}
	if b.key < a.key {
		a, b = b, a
	}
	n := s.pairs.next()
	n.a, n.b = a, b
	return dirty(n, a.live()+b.live(), 1)
}

// slab hands out zero values from chunks that it keeps.
type slab[T any] struct {
	chunks []*[slabChunk]T
	used   int
}

const (
	slabChunk = 32
	// maxSlab bounds a slab. It is enough for the puts of a full group.
	maxSlab = 2 * maxOpen
)

func (s *slab[T]) next() *T {
	if s.used == maxSlab {
		return new(T)
	}
	if s.used == len(s.chunks)*slabChunk {
		s.chunks = append(s.chunks, new([slabChunk]T))
	}
	s.used++
	return &s.chunks[(s.used-1)/slabChunk][(s.used-1)%slabChunk]
}

func (s *slab[T]) reset() {
	for i := 0; s.used > 0; i++ {
		n := min(s.used, slabChunk)
		clear(s.chunks[i][:n])
		s.used -= n
	}
}
