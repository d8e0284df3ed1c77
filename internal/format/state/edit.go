package state

import (
	"bytes"
	"slices"

	"graven/internal/format/merkle"
)

// Edit is a group of updates on its way from one Map to the next. It is not
// safe for concurrent use. An Edit that is dropped leaves no trace.
type Edit struct {
	roots    []spaceRoot // owned
	size     uint64
	pages    *pages   // as of the Map that it comes from
	load              // its weight is that of the pages when it last packed
	unhashed int      // puts that no root has yet
	unpacked int      // puts that no page has yet
	expected []uint64 // the words of the keys that were fetched, from the next put on
	scratch
}

// load is what a Map has that is in no file yet.
type load struct {
	weight int64 // see Map.Weight
	puts   int   // see Map.Puts
}

// maxScratch is the size of the scratch at which an Edit packs its nodes, which bounds its memory.
const maxScratch = 24 << 20

// Edit begins a group of updates. The Map stays as it is. Several Edits of one
// Map do not see each other.
func (m Map) Edit() *Edit {
	return &Edit{roots: slices.Clone(m.roots()), size: m.Len(), pages: m.pages(), load: m.load()}
}

// Weight estimates that of the Map which the Edit would give now. Packing at its end usually lowers it.
func (e *Edit) Weight() int64 { return e.weight + e.scratch.bytes }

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
	e.makeRoom(0)
	if n := len(e.expected); n > 0 {
		if n%warmKeys == 0 {
			warmPaths(e.roots, e.expected[:warmKeys])
		}
		e.expected = e.expected[1:]
	}
	if tree := find(e.roots, l.Key[0]); tree == nil {
		i, _ := slices.BinarySearchFunc(e.roots, l.Key[0], func(r spaceRoot, s byte) int { return int(r.space) - int(s) })
		e.roots = slices.Insert(e.roots, i, spaceRoot{l.Key[0], e.leaf(&l)})
		e.size++
	} else if err := e.put(tree, &l); err != nil {
		return err
	}
	e.puts++
	e.unhashed++
	e.unpacked++
	return nil
}

// Get returns the newest version of a stored key as the Edit has it; false if
// it never had one. The caller owns the leaf. An error says that a page could
// not be read.
func (e *Edit) Get(key []byte) (Leaf, bool, error) {
	e.makeRoom(0)
	c := treeOf(e.roots, key)
	for word := wordOf(key); c != nil && c.height > 0; c = &c.open.child[c.open.sideOf(word, key)] {
		if err := e.openInner(c); err != nil { // a put usually follows
			return Leaf{}, false, err
		}
	}
	return e.pages.get(c, key)
}

// Map ends the group: it hashes every node made since the Edit began, or since
// the last Map, once, and returns the new version. It reads no page. The Edit
// may go on from there.
func (e *Edit) Map() Map {
	if len(e.roots) == 0 && e.pages == nil {
		return Map{}
	}
	e.finish(true)
	return Map{&version{slices.Clone(e.roots), e.size, StateRoot(spaceLines(e.roots, -1)), e.pages, e.load}}
}

// Root returns the root of the Map that the Edit would give now. It is for a caller that checks the root after each
// group and needs no versions in between: unlike [Edit.Map], it makes no pages.
func (e *Edit) Root() merkle.Hash {
	e.finish(false)
	return StateRoot(spaceLines(e.roots, -1))
}

// makeRoom packs the nodes if the scratch has no room for so many more bytes.
func (e *Edit) makeRoom(bytes int64) {
	if e.scratch.bytes+bytes > maxScratch {
		e.finish(true)
	}
}

func (e *Edit) openInner(c *child) error {
	if c.open != nil {
		return nil
	}
	n, err := e.pages.follow(c)
	if err == nil {
		e.open(c, &n)
	}
	return err
}

// change marks c, which is open or about to be replaced. If it leads to another page, that page will be replaced too.
func (e *Edit) change(c *child) {
	if c.kind == kindHeld && c.open == nil {
		e.opened += c.heldPage().weight()
	} else if c.kind == kindFiled && !c.uncached {
		e.pages.cache.remove(c.place().Ref)
	}
	c.kind, c.changed, c.dirty = kindInner, true, true
}

// put puts l into the tree at c. After an error the tree holds the same as before.
func (e *Edit) put(c *child, l *Leaf) error {
	path := make([]*child, 0, 40)
	for word := wordOf(l.Key); c.height > 0; c = &c.open.child[c.open.sideOf(word, l.Key)] {
		if !c.dirty {
			if err := e.openInner(c); err != nil {
				return err
			}
			e.change(c)
		}
		path = append(path, c)
	}
	old, err := e.pages.follow(c)
	if err != nil {
		return err
	}
	order := bytes.Compare(old.key(), l.Key)
	if order != 0 {
		if err := e.prepareRotation(append(path, c)); err != nil {
			return err
		}
	}
	e.change(c)
	if *c = e.leaf(l); order == 0 {
		return nil
	}
	left, right := old, *c
	if order > 0 {
		left, right = right, left
	}
	*c = over(e.inner(left, right, separator(left.key(), right.key())))
	e.size++
	for i := len(path) - 1; i >= 0 && balance(path[i]); i-- {
	}
	return nil
}

// prepareRotation reads the one page beside a path that an insert at its end may need. The insert rotates the lowest node
// whose children differ in height, if it goes to the higher one. That node then loses one height. If it so leaves its
// band, the page of its other child becomes part of its own.
func (e *Edit) prepareRotation(path []*child) error {
	for i := len(path) - 2; i >= 0; i-- {
		other := &path[i].open.child[0]
		if other == path[i+1] {
			other = &path[i].open.child[1]
		}
		if other.height == path[i+1].height {
			continue
		}
		isMissing := other.kind == kindFiled && e.pages == nil // from a Partial, which is never written
		if other.height > path[i+1].height || path[i].height%bandHeights != 0 || !other.isLink() || isMissing {
			return nil
		}
		err := e.openInner(other)
		if err == nil {
			e.change(other)
		}
		return err
	}
	return nil
}

// over returns the child for a node that the Edit has made or changed.
func over(n *inner) child {
	return child{open: n, height: 1 + max(n.child[0].height, n.child[1].height), changed: true, dirty: true}
}

// balance restores the invariants of c after one of its children has grown, and reports whether c has grown too. One
// insert makes heights differ by 2 at most. The nodes that it turns are on the way of the insert, so they are open.
func balance(c *child) (grown bool) {
	n, heavy := c.open, 0
	if n.child[1].height > n.child[0].height {
		heavy = 1
	}
	if n.child[heavy].height <= n.child[1-heavy].height+1 {
		grown = n.child[heavy].height == c.height
		c.height = n.child[heavy].height + 1
		return grown
	}
	if x := n.child[heavy].open; x.child[1-heavy].height > x.child[heavy].height {
		n.child[heavy] = rotate(x, 1-heavy)
	}
	*c = rotate(n, heavy)
	return false
}

// rotate lifts a child of n, here the left one. Each routing key stays with the gap it describes:
//
//	      n │r                x │q
//	     /    \              /    \
//	  x │q     C    ──▶     A    n │r
//	 /    \                     /    \
//	A      B                   B      C
func rotate(n *inner, side int) child {
	x := n.child[side].open
	n.child[side] = x.child[1-side]
	x.child[1-side] = over(n)
	return over(x)
}
