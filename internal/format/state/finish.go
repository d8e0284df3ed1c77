package state

import (
	"math/bits"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// partPuts is about the least number of puts in a subtree that is finished apart from the nodes above it.
	partPuts = 4
	// taskPuts is about how many puts one goroutine finishes at a time. Their nodes stay in the processor's cache
	// between hashing and packing.
	taskPuts = 32
)

// finish hashes every dirty node of the Edit once. With pack it also makes pages of the changed nodes, and empties the scratch.
func (e *Edit) finish(pack bool) {
	puts := e.unhashed
	if pack {
		puts = e.unpacked
	}
	var parts []*child
	for i := 0; i < len(e.roots) && puts >= 2*taskPuts; i++ {
		tree := &e.roots[i].tree
		levels := uint8(bits.Len(uint(puts / partPuts)))
		parts = appendParts(parts, tree, floorOf(max(tree.height, levels)-levels+bandHeights-1), pack)
	}
	var made atomic.Int64
	each := func(_ int, t *tools, some []*child) {
		for _, c := range some {
			t.addDirty(c)
		}
		t.run()
		for i := 0; i < len(some) && pack; i++ {
			made.Add(t.close(some[i]))
		}
	}
	if len(parts) > 0 {
		inParallel(runtime.GOMAXPROCS(0), slices.Collect(slices.Chunk(parts, 1+len(parts)*taskPuts/puts)), each)
	}
	parts = parts[:0]
	for i := range e.roots {
		if tree := &e.roots[i].tree; tree.changed || tree.open != nil {
			parts = append(parts, tree)
		}
	}
	t := takeTools()
	each(0, t, parts)
	t.release()
	if e.unhashed = 0; pack {
		e.weight, e.unpacked = e.weight+made.Load()-e.opened, 0
		e.scratch.release()
	}
}

// appendParts appends the unfinished subtrees right below the floor of a band. Each is the root of a page.
func appendParts(parts []*child, c *child, floor uint8, pack bool) []*child {
	switch {
	case c.open == nil || !c.dirty && !(pack && c.changed):
		return parts
	case c.height < floor:
		return append(parts, c)
	}
	return appendParts(appendParts(parts, &c.open.child[0], floor, pack), &c.open.child[1], floor, pack)
}

// inParallel calls do for each part, in at most so many goroutines, which it numbers. The caller's is one of them.
func inParallel[T any](most int, parts []T, do func(worker int, t *tools, part T)) {
	var next atomic.Int64
	work := func(worker int) {
		t := takeTools()
		defer t.release()
		for i := next.Add(1) - 1; i < int64(len(parts)); i = next.Add(1) - 1 {
			do(worker, t, parts[i])
		}
	}
	var others sync.WaitGroup
	for worker := 1; worker < min(most, len(parts)); worker++ {
		others.Go(func() { work(worker) })
	}
	work(0)
	others.Wait()
}

// close replaces c, the hashed root of a page, with a link to that page. It returns the weight of the pages that it has made or kept.
func (b *builder) close(c *child) (weight int64) {
	if !c.changed {
		weight, c.open, c.uncached = keptWeight(c), nil, false
		return weight
	}
	m := b.mark()
	weight = b.pack(c, MaxHeight+1)
	*c = b.take(m).root()
	return weight
}

// pack adds c to a page that begins at the height floor, and returns the weight of the pages that it has made below it.
func (b *builder) pack(c *child, floor uint8) (weight int64) {
	switch {
	case c.height < floor && !c.isLink():
		m := b.mark()
		weight = b.pack(c, floorOf(c.height))
		p := b.take(m)
		b.addHeld(c.side(), p)
		return weight + p.weight()
	case c.changed && c.open != nil:
		n := c.open
		m, word := b.begin(&n.hash), len(n.route)
		if floor == 0 && n.child[1].beginsWithLeaf() {
			word += implied
		} else {
			b.data = append(b.data, n.route...)
		}
		weight = b.pack(&n.child[0], floor) + b.pack(&n.child[1], floor)
		b.end(m, kindInner, c.live, c.height, word)
		return weight
	}
	b.addCopy(c)
	return keptWeight(c)
}

// keptWeight returns the weight of the held pages that were opened from c down, and have not changed.
func keptWeight(c *child) (weight int64) {
	if c.open == nil {
		return 0
	}
	if c.kind == kindHeld {
		weight = c.heldPage().weight()
	}
	return weight + keptWeight(&c.open.child[0]) + keptWeight(&c.open.child[1])
}
