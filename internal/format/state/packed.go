package state

import (
	"bytes"
	"encoding/binary"

	"graven/internal/format/merkle"
)

// page is a page in memory. It has the nodes that it has in a file (see page.go), in a form that a search needs no
// table for. It never changes once a Map can reach it. Integers are little-endian:
//
//	node = head │ hash (32) │ routing key │ node │ node     an inner node
//	       head │ key │ digest (32) │ version               a leaf; the varints of its version are those of a file
//	       head │ hash (32)                                 a link to the root of another page in memory
//	       head │ hash (32) │ place                         a link to the root of a page in a file; varints as there
//	head = bytes of the node (2) │ bytes of its key or routing key (2) │ meta (8, but of a leaf only the first 2)
//	meta = from the lowest bit: height (7), kind (2), held links at or below it (5), live count (50)
//
// A routing key is left out if the leaf that begins with it is on the same page, and its length then has the bit implied.
// No part of a node depends on where it stands, so a subtree moves to another page with one copy.
type page struct {
	data []byte
	held []*page // the pages in memory that its nodes lead to, in order
}

// kind says which of those four forms a node has.
type kind uint8

const (
	kindInner kind = iota
	kindLeaf
	kindHeld
	kindFiled // without a place, it is a node that a [Partial] does not have
)

const (
	headBytes, leafHeadBytes = 12, 6
	innerBytes               = headBytes + merkle.HashSize // before its routing key
	implied                  = 1 << 15

	kindShift, heldShift, liveShift = 7, 9, 14

	// pageBytes is the memory that a page takes besides its contents.
	pageBytes = 48
)

// weight is what the page adds to [Map.Weight].
func (p *page) weight() int64 { return pageBytes + int64(cap(p.data)+8*cap(p.held)) }

// child is a node on a page, or one that an Edit has opened or made.
type child struct {
	page   *page
	open   *inner // its children, if an Edit has opened it
	live   uint64 // not yet known if it is dirty
	at     uint16 // its offset in the page
	held   uint8  // the pages that are held before it there
	height uint8
	kind   kind
	// changed says that an Edit has made it, or has changed something below it. It is then open, or a leaf in the Edit's
	// scratch. dirty says that its hash is not computed yet. All above a changed or a dirty child are so too.
	changed, dirty bool
	uncached       bool // it is a link whose page is known not to be in the cache
}

func (p *page) root() child { return p.child(0, 0) }

func (p *page) child(at int, held uint8) child {
	meta := binary.LittleEndian.Uint64(p.data[at+4:])
	k := kind(meta>>kindShift) & 3
	if k == kindLeaf {
		meta = uint64(uint16(meta))
	}
	return child{page: p, live: meta >> liveShift, at: uint16(at), held: held, height: uint8(meta) % (1 << kindShift), kind: k}
}

func sizeOf(node []byte) int      { return int(binary.LittleEndian.Uint16(node)) }
func wordSize(node []byte) int    { return int(binary.LittleEndian.Uint16(node[2:])) }
func kindOf(node []byte) kind     { return kind(binary.LittleEndian.Uint16(node[4:])>>kindShift) & 3 }
func heldBelow(node []byte) uint8 { return uint8(binary.LittleEndian.Uint16(node[4:])>>heldShift) & 31 }

// partsOf returns the offsets of the children of the inner node at an offset, and its routing key.
func partsOf(data []byte, at int) (left, right int, route []byte) {
	word := wordSize(data[at:])
	if left = at + innerBytes; word < implied {
		return left + word, left + word + sizeOf(data[left+word:]), data[left : left+word : left+word]
	}
	right = left + sizeOf(data[left:])
	key := firstOf(data, right) + leafHeadBytes
	return left, right, data[key : key+word-implied : key+word-implied]
}

// firstOf returns the offset of the first leaf or link of the node at an offset.
func firstOf(data []byte, at int) int {
	for kindOf(data[at:]) == kindInner {
		if word := wordSize(data[at:]); word < implied {
			at += word
		}
		at += innerBytes
	}
	return at
}

// bytes returns the node with all below it in its page.
func (c *child) bytes() []byte {
	node := c.page.data[c.at:]
	return node[:sizeOf(node)]
}

// isLink reports whether c only stands for the root of another page.
func (c *child) isLink() bool { return c.kind >= kindHeld }

// split returns the children and the routing key of an inner node.
func (c *child) split() (left, right child, route []byte) {
	if n := c.open; n != nil {
		return n.child[0], n.child[1], n.route
	}
	first, second, route := partsOf(c.page.data, int(c.at))
	return c.page.child(first, c.held), c.page.child(second, c.held+heldBelow(c.page.data[first:])), route
}

// search goes from an inner node that is not open towards a key, and returns the leaf or the link at which its page ends.
func (c *child) search(key []byte) child {
	data, at, held := c.page.data, int(c.at), c.held
	for kindOf(data[at:]) == kindInner {
		left, right, route := partsOf(data, at)
		if at = left; bytes.Compare(key, route) >= 0 {
			at, held = right, held+heldBelow(data[left:])
		}
	}
	return c.page.child(at, held)
}

// beginsWithLeaf reports whether the first thing below c, which is in the band of the leaves, is not missing.
func (c *child) beginsWithLeaf() bool {
	for c.open != nil {
		c = &c.open.child[0]
	}
	return kindOf(c.page.data[firstOf(c.page.data, int(c.at)):]) == kindLeaf
}

// hash returns where the hash of c is kept. That of a leaf is not kept.
func (c *child) hash() *merkle.Hash {
	if c.changed {
		return &c.open.hash
	}
	return (*merkle.Hash)(c.page.data[int(c.at)+headBytes:])
}

func (c *child) side() side {
	if c.kind == kindLeaf {
		return side{c.leaf().Hash(), c.live, 0}
	}
	return side{*c.hash(), c.live, c.height}
}

// key returns that of a leaf, in the page's memory.
func (c *child) key() []byte {
	node := c.page.data[c.at:]
	end := leafHeadBytes + wordSize(node)
	return node[leafHeadBytes:end:end]
}

// leaf returns a leaf whose key is in the page's memory.
func (c *child) leaf() Leaf {
	l := Leaf{Key: c.key()}
	rest := c.page.data[int(c.at)+leafHeadBytes+len(l.Key):]
	l.Digest, rest = merkle.Hash(rest), rest[merkle.HashSize:]
	l.Seq = takeVarint(&rest)
	n := takeVarint(&rest)
	l.N, l.Live, l.Created = n>>1, n&1 == 1, l.Seq
	if l.N > 1 {
		l.Created -= takeVarint(&rest)
	}
	return l
}

// export returns a leaf with a key of its own.
func (c *child) export() Leaf {
	l := c.leaf()
	l.Key = append([]byte(nil), l.Key...)
	return l
}

// place returns where the page of a filed link lies.
func (c *child) place() (at Place) {
	rest := c.page.data[int(c.at)+innerBytes:]
	at.File, at.Off, at.Len = uint32(takeVarint(&rest)), takeVarint(&rest), uint32(takeVarint(&rest))
	at.Oldest, at.Bytes = at.File-uint32(takeVarint(&rest)), takeVarint(&rest)
	return at
}

// heldPage returns the page of a held link.
func (c *child) heldPage() *page { return c.page.held[c.held] }

func takeVarint(b *[]byte) uint64 {
	v, n := binary.Uvarint(*b)
	*b = (*b)[n:]
	return v
}

// builder puts pages together. One that is begun while another is under way must be taken first.
type builder struct{ page }

// mark is where a node or a page begins in a builder.
type mark struct{ data, held int }

func (b *builder) mark() mark { return mark{len(b.data), len(b.held)} }

// begin starts a node that is no leaf.
func (b *builder) begin(hash *merkle.Hash) mark {
	m := b.mark()
	b.data = append(append(b.data, make([]byte, headBytes)...), hash[:]...)
	return m
}

// end completes the node that begins at m. word is the length of its routing key, with the bit implied if that is left out.
func (b *builder) end(m mark, k kind, live uint64, height uint8, word int) {
	node := b.data[m.data:]
	binary.LittleEndian.PutUint32(node, uint32(len(node))|uint32(word)<<16)
	binary.LittleEndian.PutUint64(node[4:], live<<liveShift|uint64(len(b.held)-m.held)<<heldShift|uint64(k)<<kindShift|uint64(height))
}

// addLeaf adds a leaf whose key is a prefix followed by l.Key.
func (b *builder) addLeaf(prefix []byte, l *Leaf) {
	var live uint64
	if l.Live {
		live = 1
	}
	data := binary.LittleEndian.AppendUint32(b.data, uint32(len(prefix)+len(l.Key))<<16)
	data = binary.LittleEndian.AppendUint16(data, uint16(live)<<liveShift|uint16(kindLeaf)<<kindShift)
	data = append(append(append(data, prefix...), l.Key...), l.Digest[:]...)
	if data = binary.AppendUvarint(binary.AppendUvarint(data, l.Seq), l.N<<1|live); l.N > 1 {
		data = binary.AppendUvarint(data, l.Seq-l.Created)
	}
	binary.LittleEndian.PutUint16(data[len(b.data):], uint16(len(data)-len(b.data)))
	b.data = data
}

func (b *builder) addHeld(s side, p *page) {
	m := b.begin(&s.hash)
	b.held = append(b.held, p)
	b.end(m, kindHeld, s.live, s.height, 0)
}

func (b *builder) addFiled(s side, at Place) {
	m := b.begin(&s.hash)
	b.data = at.append(b.data)
	b.end(m, kindFiled, s.live, s.height, 0)
}

// addCopy adds a node of another page, with all below it there.
func (b *builder) addCopy(c *child) {
	node := c.bytes()
	b.data = append(b.data, node...)
	if n := heldBelow(node); n > 0 {
		b.held = append(b.held, c.page.held[c.held:][:n]...)
	}
}

// take makes a page of what was added since m, and removes that.
func (b *builder) take(m mark) *page {
	p := &page{data: append([]byte(nil), b.data[m.data:]...)}
	if held := b.held[m.held:]; len(held) > 0 {
		p.held = append(p.held, held...)
		clear(held)
	}
	b.data, b.held = b.data[:m.data], b.held[:m.held]
	return p
}

// filed returns a link to a page in a file.
func filed(s side, at Place) child {
	var b builder
	b.addFiled(s, at)
	return b.root()
}
