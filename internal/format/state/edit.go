package state

import (
	"slices"
	"strings"
)

// Edit is a group of updates on its way from one Map to the next. It is not
// safe for concurrent use. An Edit that is dropped leaves no trace.
type Edit struct {
	roots    []spaceRoot // owned
	size     uint64
	pages    *pages // as of the Map that it comes from
	puts     int    // see Map.Puts
	unhashed int    // puts that no Map has yet
	mark     uint64 // for the inner nodes that it hashes: private or 0
	open     openPages
	work     *scratch // nil unless the Edit has changed a page of leaves since it was last finished
	unpacker
}

// unpacker makes nodes out of pages, and counts their memory.
type unpacker struct {
	keys   keyRoom
	weight int64 // see Map.Weight
}

// load is what a Map has that is on no page yet.
type load struct {
	weight int64 // see Map.Weight
	puts   int   // see Map.Puts
}

// Edit begins a group of updates. The Map stays as it is. Several Edits of one
// Map do not see each other.
func (m Map) Edit() *Edit {
	return &Edit{roots: slices.Clone(m.roots()), size: m.Len(), pages: m.pages(), puts: m.Puts(), unpacker: unpacker{weight: m.Weight()}}
}

// Weight estimates that of the Map which the Edit would give now. Packing at its end usually lowers it.
func (e *Edit) Weight() int64 { return e.weight }

// Puts is that of the Map which the Edit would give now.
func (e *Edit) Puts() int { return e.puts }

// Put makes l the newest version of its key: an update replaces the key's
// leaf, an insert splits the leaf at which the search ends and rebalances
// upwards. It keeps no reference to l.Key. After an error, from [Leaf.Check] or
// because a page could not be read, all is as if Put had not been called. That
// the version follows the one before it is the caller's to know.
func (e *Edit) Put(l Leaf) error {
	if err := l.Check(); err != nil {
		return err
	}
	e.makeRoom(1)
	i, found := slices.BinarySearchFunc(e.roots, l.Key[0], func(r spaceRoot, s byte) int { return int(r.space) - int(s) })
	if found {
		if err := e.put(&e.roots[i].tree, &l); err != nil {
			return err
		}
	} else {
		e.roots = slices.Insert(e.roots, i, spaceRoot{l.Key[0], overLeaf(e.fresh(&l))})
	}
	e.puts++
	e.unhashed++
	return nil
}

// Map ends the group: it hashes every node made since the Edit began, or since
// the last Map, once, and returns the new version. It reads no page. The Edit
// may go on from there.
func (e *Edit) Map() Map {
	if len(e.roots) == 0 && e.pages == nil {
		return Map{}
	}
	e.share()
	e.finish()
	lines := spaceLines(e.roots, -1)
	return Map{&version{slices.Clone(e.roots), e.size, StateRoot(lines), e.pages, load{e.weight, e.puts}}}
}

// newLeaf returns l as the tree keeps it, with key in place of l.Key.
func newLeaf(key string, l *Leaf) leaf {
	return leaf{key: key, digest: l.Digest, seq: l.Seq, n: l.N, created: l.Created, alive: l.Live}
}

// dirty returns a child of which the Edit owns the node.
func dirty(n node, live uint64, height uint8) child {
	return child{node: n, meta: live<<liveShift | dirtyBit | uint64(height)}
}

func overLeaf(l leaf) child { return dirty(&l, l.live(), 0) }

func overPair(a, b leaf) child {
	if b.key < a.key {
		a, b = b, a
	}
	return dirty(&pair{a: a, b: b}, a.live()+b.live(), 1)
}

// over returns a dirty child over n, or over a pair if n has come to hold two
// leaves.
func over(n *inner) child {
	l, r := n.left.height(), n.right.height()
	if l == 0 && r == 0 {
		// No leaf beside a way is left on its page; but a [Partial] may not have it.
		a, there := n.left.node.(*leaf)
		b, both := n.right.node.(*leaf)
		if there && both {
			return overPair(*a, *b)
		}
	}
	return dirty(n, n.left.live()+n.right.live(), 1+max(l, r))
}

// own returns the node of c, which is no leaf, as an inner node that this Edit
// may change: itself if c is dirty, which only children of this Edit are, or
// private; otherwise a copy, put into c.
func own(c *child) *inner {
	switch t := c.node.(type) {
	case *pair:
		n := &inner{left: overLeaf(t.a), right: overLeaf(t.b), route: newRoute(t.route())}
		*c = dirty(n, c.live(), 1)
		return n
	case *inner:
		if c.dirty() || t.isPrivate() {
			c.meta |= dirtyBit
			return t
		}
		n := &inner{left: t.left, right: t.right, route: t.route}
		*c = dirty(n, c.live(), c.height())
		return n
	}
	panic("state: a leaf where an inner node was expected")
}

// put puts l into the tree at c, which the Edit owns. After an error the tree
// holds the same as before.
func (e *Edit) put(c *child, l *Leaf) error {
	switch t := c.node.(type) {
	case *inner:
		n := own(c)
		side := n.side(l.Key)
		height, live := side.height(), side.live()
		if err := e.put(side, l); err != nil {
			return err
		}
		if height > 0 && side.height() == height { // nearly always: only the count changes
			c.meta += (side.live() - live) << liveShift
		} else {
			balance(c, n)
		}
	case *pair:
		if c.dirty() && t.b.key < string(l.Key) {
			*c = e.appendToPair(t, l)
		} else {
			*c = e.putPair(t, l)
		}
	case *leaf:
		*c = e.putLeaf(t, l)
	case *page: // an open page of leaves
		return e.putOn(t, c.number(), c, t, l)
	case *stub, *held:
		return e.putPacked(c, l)
	}
	return nil
}

// putPacked is put for a node on a page.
func (e *Edit) putPacked(c *child, l *Leaf) error {
	id, leaves := leafPageAt(c)
	if !leaves {
		p, i, err := e.pages.load(c)
		if err != nil {
			return err
		}
		return e.putOn(p, i, c, c.node, l)
	}
	p, i, err := e.openLeaves(c, id)
	if err != nil {
		return err
	}
	if id.held != nil {
		e.weight -= id.held.weight()
	}
	return e.putOn(p, i, c, p, l)
}

// putOn is put for node i of the page p. It unpacks that one, and of its children the
// one on the way. The others stand on the node on: the stub of an upper page, or an open page
// of leaves itself.
func (e *Edit) putOn(p *page, i uint8, c *child, on node, l *Leaf) error {
	var work *scratch
	if p.floor == 0 {
		if e.work == nil {
			e.work = spareScratches.Get().(*scratch)
		}
		work = e.work
	}
	switch c.height() {
	case 0:
		t := p.leaf(i, &e.keys)
		e.weight += t.weight()
		*c = e.putLeaf(&t, l)
	case 1:
		t := p.pair(i, &e.keys)
		e.weight += t.weight()
		*c = e.putPair(&t, l)
	default:
		t := work.inner(p.child(i+1), p.child(p.spots[i].right), p.route(i, &e.keys))
		e.weight += t.weight()
		e.apart(&t.left, p, on, work)
		e.apart(&t.right, p, on, work)
		*c = dirty(t, c.live(), c.height())
		side := t.side(l.Key)
		var err error
		if side.node == on {
			err = e.putOn(p, side.number(), side, on, l)
		} else {
			err = e.put(side, l)
		}
		if err != nil {
			return err
		}
		balance(c, t)
	}
	return nil
}

// apart lets a child of the page p stand on the node on, or on a stub of its own if it lies
// below p. A leaf is unpacked, so that it can become part of a pair.
func (u *unpacker) apart(c *child, p *page, on node, work *scratch) {
	i := c.number()
	if at, below := p.place(i); below {
		u.weight += stubBytes
		*c = c.over(&stub{at}, 0)
	} else if c.height() == 0 {
		l := p.leaf(i, &u.keys)
		u.weight += l.weight()
		*c = c.over(work.leaf(l).node, 0)
	} else {
		c.node = on
	}
}

// putLeaf returns a leaf with l in its place, or the pair of both.
func (e *Edit) putLeaf(t *leaf, l *Leaf) child {
	if t.key == string(l.Key) {
		return e.work.leaf(newLeaf(t.key, l))
	}
	return e.work.pair(*t, e.fresh(l))
}

// putPair returns a pair with l in place of one of its leaves, or the node over
// its three leaves.
func (e *Edit) putPair(p *pair, l *Leaf) child {
	route, w := p.route(), e.work
	if string(l.Key) < route {
		if p.a.key == string(l.Key) {
			return w.pair(newLeaf(p.a.key, l), p.b)
		}
		return over(w.inner(w.pair(p.a, e.fresh(l)), w.leaf(p.b), newRoute(route)))
	}
	if p.b.key == string(l.Key) {
		return w.pair(p.a, newLeaf(p.b.key, l))
	}
	return over(w.inner(w.leaf(p.a), w.pair(p.b, e.fresh(l)), newRoute(route)))
}

// freshBytes is about what a new key adds to a tree, besides its own bytes: a
// leaf, and an inner node for most.
const freshBytes = leafBytes + innerBytes

// fresh returns the leaf of a key that is new to the map.
func (e *Edit) fresh(l *Leaf) leaf {
	e.size++
	e.weight += freshBytes + int64(len(l.Key))
	return newLeaf(e.keys.hold(l.Key, nil), l)
}

// balance restores the invariants of c, whose node n is this Edit's, after a
// change of one of n's children. One insert makes heights differ by 2 at most.
// The nodes that it turns are those that the insert made grow, so none is packed.
func balance(c *child, n *inner) {
	switch l, r := n.left.height(), n.right.height(); {
	case l > r+1:
		if heavy := own(&n.left); heavy.right.height() > heavy.left.height() {
			n.left = rotateLeft(heavy)
		}
		*c = rotateRight(n)
	case r > l+1:
		if heavy := own(&n.right); heavy.left.height() > heavy.right.height() {
			n.right = rotateRight(heavy)
		}
		*c = rotateLeft(n)
	default:
		*c = over(n)
	}
}

// rotateRight lifts the left child of a node of this Edit. Each routing key
// stays with the gap it describes:
//
//	      n │r                x │q
//	     /    \              /    \
//	  x │q     C    ──▶     A    n │r
//	 /    \                     /    \
//	A      B                   B      C
func rotateRight(n *inner) child {
	x := own(&n.left)
	n.left = x.right
	x.right = over(n)
	return over(x)
}

// rotateLeft is the mirror image of [rotateRight].
func rotateLeft(n *inner) child {
	x := own(&n.right)
	n.right = x.left
	x.left = over(n)
	return over(x)
}

// keyRoom packs the keys of an Edit into chunks: a key of 33 bytes alone takes
// 48 of memory. Keys are never removed, so sharing a chunk pins nothing that
// would otherwise be freed. Chunks grow with the Edit, so that one of a single
// key wastes nothing.
type keyRoom struct {
	chunk strings.Builder
	held  int // bytes held so far
}

const maxChunk = 8192

// hold returns a copy of a key in two pieces.
func (k *keyRoom) hold(key, rest []byte) string {
	size := len(key) + len(rest)
	if k.chunk.Cap()-k.chunk.Len() < size {
		k.chunk = strings.Builder{}
		k.chunk.Grow(max(size, min(k.held, maxChunk)))
	}
	k.held += size
	at := k.chunk.Len()
	k.chunk.Write(key) // never grows here, so earlier strings stay valid
	k.chunk.Write(rest)
	return k.chunk.String()[at:]
}
