package state

import (
	"math/bits"
	"runtime"
	"sync"

	"graven/internal/format/merkle"
)

const (
	manyPuts  = 64 // that are worth goroutines
	hashForks = 2  // levels of a tree whose left sides are hashed beside the right ones, at least
)

// finish hashes every dirty node of the Edit once. If the Edit stands on pages, it also packs
// the pages of leaves that it changed. Afterwards no node refers to an open page or the scratch.
func (e *Edit) finish() {
	forks := 0
	if e.unhashed >= manyPuts {
		forks = max(hashForks, forksFor(e.unhashed))
	}
	f := takeFinisher(e.pages != nil, e.mark)
	for i := range e.roots {
		f.below(&e.roots[i].tree, forks)
	}
	e.weight += f.release()
	e.unhashed = 0
	e.open.release()
	e.work.release()
	e.work = nil
}

// forksFor returns the levels of a tree at which to divide the work for so many puts: into several parts for each core,
// because subtrees differ in size, unless the parts would be small.
func forksFor(puts int) int {
	return bits.Len(uint(min(4*runtime.GOMAXPROCS(0), puts/manyPuts)))
}

// finisher hashes and packs nodes in one goroutine.
type finisher struct {
	packs  bool
	mark   uint64 // see Edit
	weight int64  // what packing has added to that of the Edit; mostly negative
	text   pageText
	hashes []byte // of the nodes in text
	room   leafPage
}

var spareFinishers = sync.Pool{New: func() any { return new(finisher) }}

func takeFinisher(packs bool, mark uint64) *finisher {
	f := spareFinishers.Get().(*finisher)
	f.packs, f.mark, f.weight = packs, mark, 0
	return f
}

// release gives the finisher back, and returns its weight.
func (f *finisher) release() int64 {
	defer spareFinishers.Put(f)
	return f.weight
}

// below finishes the root of a tree, or a child of a node above the pages of leaves. For
// so many levels, the left side gets a goroutine of its own.
func (f *finisher) below(c *child, forks int) {
	if c.height() < bandHeights {
		f.leaves(c)
		return
	}
	if !c.dirty() {
		return
	}
	n := c.node.(*inner)
	if n.written == inScratch { // it has grown out of its page of leaves
		n = &inner{left: n.left, right: n.right, route: n.route}
		c.node = n
	}
	if forks == 0 {
		f.below(&n.left, 0)
		f.below(&n.right, 0)
	} else {
		var left sync.WaitGroup
		other := takeFinisher(f.packs, f.mark)
		left.Go(func() { other.below(&n.left, forks-1) })
		f.below(&n.right, forks-1)
		left.Wait()
		f.weight += other.release()
	}
	clean(c, f.mark) // only the node itself is left
}

// leaves finishes the root of a page of leaves.
func (f *finisher) leaves(c *child) {
	if _, open := c.node.(*page); !open && !c.dirty() {
		return
	}
	clean(c, f.mark)
	switch {
	case !f.packs:
	case c.height() >= 2 && inMemory(c):
		f.pack(c)
	default: // a tiny tree; or a rotation has joined it with a page that was not read, which is left to Write
		f.detach(c, new(keyRoom))
	}
}

// clean hashes what is dirty from c down, children first, and marks the inner nodes.
func clean(c *child, mark uint64) {
	if !c.dirty() {
		return
	}
	switch t := c.node.(type) {
	case *inner:
		clean(&t.left, mark)
		clean(&t.right, mark)
		c.hash, t.written = t.hash(), mark
	case *pair:
		c.hash = t.hash()
	case *leaf:
		c.hash = t.hash()
	}
	c.meta &^= dirtyBit
}

// inMemory reports whether no part of a page of leaves is only in a file.
func inMemory(c *child) bool {
	if n, ok := c.node.(*inner); ok {
		return inMemory(&n.left) && inMemory(&n.right)
	}
	_, away := c.node.(*stub)
	return !away
}

// pack replaces the node of c, and everything below it, with a held page.
func (f *finisher) pack(c *child) {
	f.text.begin(c.height())
	f.hashes = f.hashes[:0]
	f.add(c)
	text, hashes := f.text.finish(), f.hashes[merkle.HashSize:] // the parent has the root's hash
	h := &held{data: append(append(make([]byte, 0, len(text)+len(hashes)), text...), hashes...), size: len(text)}
	f.weight += h.weight()
	*c = c.over(h, 0)
}

// add adds a node to the page that is being packed.
func (f *finisher) add(c *child) {
	switch n := c.node.(type) {
	case *page:
		f.copy(n, c.number())
		return
	case *held:
		f.weight -= n.weight()
		f.copy(f.room.open(n, &c.hash), 0)
		return
	}
	f.hashes = append(f.hashes, c.hash[:]...)
	switch n := c.node.(type) {
	case *leaf:
		f.weight -= n.weight()
		f.text.leaf(n)
	case *pair:
		f.weight -= n.weight()
		f.text.leaf(&n.a)
		f.text.leaf(&n.b)
	case *inner:
		f.weight -= n.weight()
		f.text.lean(n.left.height(), n.right.height())
		f.add(&n.left)
		f.add(&n.right)
	}
}

// copy adds node i of a page of leaves, with everything below it.
func (f *finisher) copy(p *page, i uint8) {
	before := f.text.nodes
	f.text.leaves(p, i)
	for _, s := range p.sums[i:][:f.text.nodes-before] {
		f.hashes = append(f.hashes, s.hash[:]...)
	}
}

// detach gives every node from c down ordinary memory: it copies those that may be in the scratch,
// and unpacks those on an open page. It writes to no node that a Map can reach.
func (f *finisher) detach(c *child, keys *keyRoom) {
	n := c.node
	p, open := n.(*page)
	if open {
		n = p.node(c.number(), &room{keys: keys})
	}
	var weight int64
	switch t := n.(type) {
	case *leaf:
		*c, weight = c.over(new(*t), 0), t.weight()
	case *pair:
		*c, weight = c.over(&pair{a: t.a, b: t.b}, 0), t.weight()
	case *inner:
		t = &inner{left: t.left, right: t.right, route: t.route}
		*c, weight = c.over(t, 0), t.weight()
		f.detach(&t.left, keys)
		f.detach(&t.right, keys)
	}
	if open {
		f.weight += weight
	}
}
