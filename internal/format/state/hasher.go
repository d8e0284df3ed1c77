package state

import (
	"sync"

	"graven/internal/format/merkle"
	"graven/internal/util/hashpair"
)

// hasher computes the hashes of inner nodes level by level. Those of one level do not depend on each other, so the
// processor can work on two at a time.
type hasher struct {
	levels [MaxHeight + 1][]child // by height
	top    uint8
	leaves []child // the children of a level that are leaves, in order
	beside []*page // those of the unchanged children
	sums   []merkle.Hash
	text   []byte
}

func (h *hasher) add(c *child) {
	h.levels[c.height], h.top = append(h.levels[c.height], *c), max(h.top, c.height)
}

// addDirty adds what an Edit has changed from c down, and gives those nodes their live counts.
func (h *hasher) addDirty(c *child) {
	if !c.dirty {
		if n := len(h.beside); !c.changed && (n == 0 || h.beside[n-1] != c.page) {
			h.beside = append(h.beside, c.page)
		}
		return
	}
	left, right := &c.open.child[0], &c.open.child[1]
	h.addDirty(left)
	h.addDirty(right)
	c.live, c.dirty = left.live+right.live, false
	h.add(c)
}

// addPacked adds the inner nodes of a page that was read, from c down.
func (h *hasher) addPacked(c child) {
	if c.kind != kindInner {
		return
	}
	if h.add(&c); c.height > 1 {
		left, right, _ := c.split()
		h.addPacked(left)
		h.addPacked(right)
	}
}

// run hashes all that was added.
func (h *hasher) run() {
	warmPages(h.beside)
	clear(h.beside)
	h.beside = h.beside[:0]
	for height := uint8(1); height <= h.top; height++ {
		level := h.levels[height]
		for i := 0; i < len(level) && height <= 2; i++ {
			left, right, _ := level[i].split()
			if left.kind == kindLeaf {
				h.leaves = append(h.leaves, left)
			}
			if right.kind == kindLeaf {
				h.leaves = append(h.leaves, right)
			}
		}
		h.level(level)
		clear(level)
		clear(h.leaves)
		h.levels[height], h.leaves = level[:0], h.leaves[:0]
	}
	h.top = 0
}

func (h *hasher) level(nodes []child) {
	h.sums = append(h.sums[:0], make([]merkle.Hash, len(h.leaves)+len(nodes))...)
	ofLeaves, ofNodes := h.sums[:len(h.leaves)], h.sums[len(h.leaves):]
	hashpair.Sums(ofLeaves, nil, func(i int) []byte {
		l := h.leaves[i].leaf()
		h.text = appendLeaf(h.text[:0], l.Key, &l.Digest, l.Seq, l.N, l.Created, l.Live)
		return h.text
	})
	sideOf := func(c *child) side {
		if c.kind == kindLeaf {
			return side{*first(&ofLeaves), c.live, 0}
		}
		return side{*c.hash(), c.live, c.height}
	}
	hashpair.Sums(ofNodes, nil, func(i int) []byte {
		left, right, route := nodes[i].split()
		l, r := sideOf(&left), sideOf(&right)
		h.text = appendInner(h.text[:0], &l, &r, route)
		return h.text
	})
	for i := range nodes {
		*nodes[i].hash() = ofNodes[i]
	}
}

// tools is the memory with which one goroutine reads, hashes and packs pages.
type tools struct {
	hasher
	builder
	file []byte // a page as it is in its file
}

var spareTools = sync.Pool{New: func() any { return new(tools) }}

func takeTools() *tools { return spareTools.Get().(*tools) }

func (t *tools) release() { spareTools.Put(t) }
