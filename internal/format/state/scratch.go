package state

import (
	"bytes"
	"encoding/binary"
	"sync"

	"graven/internal/format/merkle"
)

// inner is an inner node that an Edit has opened or made.
type inner struct {
	word  uint64 // of the routing key
	child [2]child
	route []byte
	hash  merkle.Hash // if it has changed
}

// wordOf returns the first eight bytes of a key, padded with zeros. If those of two keys differ, they give their order.
func wordOf(key []byte) uint64 {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)
	}
	var padded [8]byte
	copy(padded[:], key)
	return binary.BigEndian.Uint64(padded[:])
}

// sideOf returns the number of the child on the way to a key.
func (n *inner) sideOf(word uint64, key []byte) (side int) {
	if word == n.word {
		return (bytes.Compare(key, n.route) + 2) / 2
	}
	if word > n.word {
		side = 1
	}
	return side
}

// scratch holds the nodes of an Edit until it packs them into pages. The next Edit uses the same memory again, so a
// group of updates leaves only its pages to the garbage collector.
type scratch struct {
	chunks []*chunk
	last   *chunk       // of those, the one that is being filled
	read   []*pageChunk // the last one is being filled
	bytes  int64        // of the nodes, and of the pages that were read for them
	opened int64        // the weight of the held pages whose roots are among them
}

type chunk struct {
	inners [chunkInners]inner
	used   int
	leaves builder // it never grows, so keys and routing keys can point into it
}

const (
	openBytes   = 128 // of an inner
	chunkInners = 256
	chunkLeaves = 8 << 10
	// maxLeaf is more than a leaf takes on a page.
	maxLeaf = headBytes + MaxKey + leafTail
)

var spareChunks = sync.Pool{New: func() any { return &chunk{leaves: builder{page{data: make([]byte, 0, chunkLeaves)}}} }}

// room returns a chunk with room for a node of either kind.
func (s *scratch) room() *chunk {
	if c := s.last; c == nil || c.used == chunkInners || len(c.leaves.data) > chunkLeaves-maxLeaf {
		s.last = spareChunks.Get().(*chunk)
		s.chunks = append(s.chunks, s.last)
	}
	return s.last
}

// pageChunk holds pages that were read only to be changed.
type pageChunk struct {
	pages [64]page
	used  int
	data  []byte // it never grows
}

var sparePageChunks = sync.Pool{New: func() any { return &pageChunk{data: make([]byte, 0, MaxPage)} }}

// take is [builder.take] for a page without held links. The page lasts as long as the scratch, unless that is nil.
func (s *scratch) take(b *builder, m mark) *page {
	data := b.data[m.data:]
	if s == nil {
		return b.take(m)
	}
	n := len(s.read)
	if n == 0 || !s.read[n-1].fits(data) {
		s.read, n = append(s.read, sparePageChunks.Get().(*pageChunk)), n+1
	}
	c := s.read[n-1]
	p, from := &c.pages[c.used], len(c.data)
	c.data, b.data = append(c.data, data...), b.data[:m.data]
	p.data = c.data[from:len(c.data):len(c.data)]
	c.used++
	return p
}

func (c *pageChunk) fits(data []byte) bool {
	return c.used < len(c.pages) && len(data) <= cap(c.data)-len(c.data)
}

func (s *scratch) inner(left, right child, route []byte) *inner {
	c := s.room()
	n := &c.inners[c.used]
	n.word, n.child[0], n.child[1], n.route = wordOf(route), left, right, route
	c.used++
	s.bytes += openBytes
	return n
}

func (s *scratch) leaf(l *Leaf) child {
	b := &s.room().leaves
	at := len(b.data)
	b.addLeaf(nil, l)
	s.bytes += int64(len(b.data) - at)
	c := b.child(at, 0)
	c.changed = true
	return c
}

// missing returns a node of which a [Partial] knows no more than this.
func (s *scratch) missing(known side) child {
	b := &s.room().leaves
	at := len(b.data)
	b.addFiled(known, Place{})
	return b.child(at, 0)
}

// open opens c, which is or leads to the inner node n.
func (s *scratch) open(c, n *child) {
	if c.kind == kindFiled {
		s.bytes += n.page.weight()
	} else if c.kind == kindHeld {
		s.opened += n.page.weight()
	}
	c.open = s.inner(n.split())
}

// join takes over the nodes of another scratch.
func (s *scratch) join(other *scratch) {
	s.chunks, s.bytes, s.opened = append(s.chunks, other.chunks...), s.bytes+other.bytes, s.opened+other.opened
	s.read = append(s.read, other.read...)
}

// release gives the memory back. Nothing may refer to its nodes any more.
func (s *scratch) release() {
	for _, c := range s.chunks {
		clear(c.inners[:c.used])
		c.used, c.leaves.data = 0, c.leaves.data[:0]
		spareChunks.Put(c)
	}
	for _, c := range s.read {
		c.used, c.data = 0, c.data[:0]
		sparePageChunks.Put(c)
	}
	*s = scratch{}
}
