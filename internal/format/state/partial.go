package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"graven/internal/format/merkle"
)

// Partial is as much of a [Map] as updates of some keys need: the nodes on the ways to
// them. Who knows nothing but a state root computes the next one from it, by the same Edit
// that the owner of the whole Map uses. A Partial is a plain value, and worth nothing
// before [Partial.Open].
//
// An insert turns only nodes on the way to its key, and of what hangs beside the ways no
// more is asked than hash, live count and height. So the order of the updates does not
// matter here, and keys and state have one Partial.
type Partial struct {
	// Spaces are those with keys that none of the keys is of, in order.
	Spaces []SpaceLine
	// Tree has, for each space that a key is of, in order, its tree:
	//
	//	tree   = 00 | part                     00: the space has no keys
	//	part   = 01 word digest (32) seq (varint) n (varint) created (varint, not of version 1) live (1)
	//	         02 word below below           an inner node: its routing key, left and right child
	//	below  = part                          if a search for one of the keys goes there
	//	         hash (32) live (varint) height (1)    if none does
	//	word   = c (varint) s (varint) s bytes
	//
	// A word is the key of a leaf or a routing key: the first c bytes of the least of the
	// keys that lead here, and the s bytes. c is the length of their longest common prefix.
	Tree []byte
}

const (
	partialNone = iota
	partialLeaf
	partialInner
)

// Partial returns what updates of some stored keys need of the map, in any order and each
// once or more often; keys that are new to it may be among them. The caller owns it. The error
// is that of a page that could not be read, or wraps [ErrProof] for a key of a length that no
// stored key has.
func (m Map) Partial(keys [][]byte) (Partial, error) {
	keys, err := distinct(keys)
	if err != nil {
		return Partial{}, err
	}
	w := partialWriter{pages: m.pages()}
	p := Partial{Spaces: slices.DeleteFunc(m.Spaces(), func(s SpaceLine) bool { return len(ofSpace(keys, s.Space)) > 0 })}
	for len(keys) > 0 {
		space := keys[0][0]
		own := ofSpace(keys, space)
		keys = keys[len(own):]
		root := find(m.roots(), space)
		if root == nil {
			w.tree = append(w.tree, partialNone)
		} else if err := w.part(root, own); err != nil {
			return Partial{}, err
		}
	}
	p.Tree = w.tree
	return p, nil
}

// distinct returns the keys in order, each once.
func distinct(keys [][]byte) ([][]byte, error) {
	keys = slices.Clone(keys)
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	for _, key := range keys {
		if len(key) < MinKey || len(key) > MaxKey {
			return nil, fmt.Errorf("%w: stored key of %d bytes, expected %d to %d", ErrProof, len(key), MinKey, MaxKey)
		}
	}
	return keys, nil
}

// ofSpace returns those of some ordered keys that are of a space.
func ofSpace(keys [][]byte, space byte) [][]byte {
	_, keys = divide(keys, []byte{space})
	if space < 0xFF {
		keys, _ = divide(keys, []byte{space + 1})
	}
	return keys
}

// divide cuts ordered keys at a routing key.
func divide(keys [][]byte, route []byte) (left, right [][]byte) {
	i, _ := slices.BinarySearchFunc(keys, route, bytes.Compare)
	return keys[:i], keys[i:]
}

// partialWriter walks down the ways to some keys.
type partialWriter struct {
	pages *pages
	tree  []byte
}

// part appends what stands for c, to which the keys lead.
func (w *partialWriter) part(c *child, keys [][]byte) error {
	if len(keys) == 0 {
		w.tree = appendClosed(w.tree, c.side())
		return nil
	}
	n, err := w.pages.follow(c)
	if err != nil {
		return err
	}
	if n.height == 0 {
		w.leaf(n.leaf(), keys[0])
		w.tree = append(w.tree, byte(n.live))
		return nil
	}
	left, right, route := n.split()
	w.tree = appendCut(append(w.tree, partialInner), route, keys[0])
	before, after := divide(keys, route)
	if err := w.part(&left, before); err != nil {
		return err
	}
	return w.part(&right, after)
}

func (w *partialWriter) leaf(l Leaf, key []byte) {
	w.tree = appendCut(append(w.tree, partialLeaf), l.Key, key)
	w.tree = append(w.tree, l.Digest[:]...)
	w.tree = binary.AppendUvarint(w.tree, l.Seq)
	w.tree = binary.AppendUvarint(w.tree, l.N)
	if l.N > 1 {
		w.tree = binary.AppendUvarint(w.tree, l.Created)
	}
}

// Open returns the map with this state root, as far as it is there: for Get, and for an Edit
// that puts these keys, in any order and any number of times. Whatever else is asked of it is
// refused with an error that wraps [ErrProof]; its Len is 0, and it cannot be written to pages.
//
// Open trusts nothing in p. It refuses what is missing, surplus, out of place or in another
// spelling, with errors that wrap [ErrProof], [ErrSyntax] or [ErrLeaf]. Time and memory are
// proportional to p and the keys.
func (p Partial) Open(keys [][]byte, root merkle.Hash) (Map, error) {
	keys, err := distinct(keys)
	if err != nil {
		return Map{}, err
	}
	if err := checkSpaces(p.Spaces, -1); err != nil {
		return Map{}, err
	}
	r := partialReader{read: pathReader{what: "partial tree", rest: p.Tree, size: len(p.Tree)}}
	v := &r.edit
	for _, s := range p.Spaces {
		if len(ofSpace(keys, s.Space)) > 0 {
			return Map{}, fmt.Errorf("%w: unexpected line for space %02x, which contains one of the keys", ErrProof, s.Space)
		}
		v.roots = append(v.roots, spaceRoot{s.Space, filed(r.checked(side{s.Hash, s.Live, s.Height}), Place{})})
	}
	for len(keys) > 0 {
		space := keys[0][0]
		own := ofSpace(keys, space)
		keys = keys[len(own):]
		if len(r.read.rest) > 0 && r.read.rest[0] == partialNone {
			r.read.take("a space without keys", 1)
			continue
		}
		tree, err := r.part(own, least(space), nil, 0)
		if err != nil {
			return Map{}, err
		}
		v.roots = append(v.roots, spaceRoot{space, tree.child})
	}
	if n := len(r.read.rest); n > 0 {
		r.read.fail("%d unexpected bytes at the end", n)
	}
	if r.read.err != nil {
		return Map{}, r.read.err
	}
	slices.SortFunc(v.roots, func(a, b spaceRoot) int { return int(a.space) - int(b.space) })
	if got := StateRoot(spaceLines(v.roots, -1)); got != root {
		return Map{}, fmt.Errorf("%w: it leads to state root %s, expected %s", ErrProof, got, root)
	}
	return v.Map(), nil
}

// partialReader reads trees, and computes what their nodes' parents say of them.
type partialReader struct {
	read pathReader
	edit Edit // it holds the nodes, and packs them at the end
}

// opened is a subtree that was read, and the keys at its ends: nil where they are not there.
type opened struct {
	child
	says        side
	first, last []byte
}

func (r *partialReader) checked(s side) side {
	if s.live > maxLive || s.height > MaxHeight {
		r.read.fail("%d live keys at height %d, expected at most %d and %d", s.live, s.height, uint64(maxLive), MaxHeight)
	}
	return s
}

// part reads a subtree whose keys lie in [lo, hi), and to which the keys lead.
func (r *partialReader) part(keys [][]byte, lo, hi []byte, depth int) (opened, error) {
	if len(keys) == 0 {
		s := r.checked(r.read.side())
		return opened{child: r.edit.missing(s), says: s}, r.read.err
	}
	kind := r.read.take("a node", 1)
	switch {
	case r.read.err != nil:
	case kind[0] == partialLeaf:
		return r.leaf(keys[0], lo, hi)
	case kind[0] != partialInner:
		r.read.fail("a node of unknown kind %d", kind[0])
	case depth == MaxHeight:
		r.read.fail("more than %d nodes deep", MaxHeight)
	default:
		return r.inner(keys, lo, hi, depth)
	}
	return opened{}, r.read.err
}

func (r *partialReader) inner(keys [][]byte, lo, hi []byte, depth int) (opened, error) {
	route := r.read.route(keys[0])
	if r.read.err != nil {
		return opened{}, r.read.err
	}
	if err := checkBetween(route, lo, hi); err != nil {
		return opened{}, err
	}
	before, after := divide(keys, route)
	left, err := r.part(before, lo, route, depth+1)
	if err != nil {
		return opened{}, err
	}
	right, err := r.part(after, route, hi, depth+1)
	if err != nil {
		return opened{}, err
	}
	if err := checkGap(route, left.last, right.first); err != nil {
		return opened{}, err
	}
	s, err := join(left.says, right.says, route)
	if err != nil {
		return opened{}, err
	}
	c := over(r.edit.inner(left.child, right.child, route))
	c.open.hash, c.live, c.dirty = s.hash, s.live, false
	return opened{c, r.checked(s), left.first, right.last}, r.read.err
}

func (r *partialReader) leaf(key, lo, hi []byte) (opened, error) {
	l := Leaf{Key: r.read.route(key)}
	copy(l.Digest[:], r.read.take("the digest of an op", merkle.HashSize))
	l.Seq = r.read.varint("seq", MaxInt)
	l.N = r.read.varint("n", MaxInt)
	if l.Created = l.Seq; l.N > 1 {
		l.Created = r.read.varint("created", MaxInt)
	}
	live := r.read.take("the live flag", 1)
	if r.read.err == nil && live[0] > 1 {
		r.read.fail("live byte 0x%02x, expected 0 or 1", live[0])
	}
	if r.read.err != nil {
		return opened{}, r.read.err
	}
	l.Live = live[0] == 1
	if err := l.Check(); err != nil {
		return opened{}, err
	}
	if l.Key[0] != lo[0] || bytes.Compare(l.Key, lo) < 0 || hi != nil && bytes.Compare(l.Key, hi) >= 0 {
		return opened{}, fmt.Errorf("%w: leaf %x is not between %x and %x", ErrProof, l.Key, lo, hi)
	}
	c := r.edit.leaf(&l)
	return opened{c, c.side(), l.Key, l.Key}, r.read.err
}
