package state

import "encoding/binary"

// A page holds what is connected of one tree within one band of heights: 0 to
// 3, 4 to 7, and so on. So where pages begin and end follows from the heights
// alone, and a rotation needs no care.
//
//	height 7 ─┐           ┌─ inner ─┐              one page: inner nodes, and at its
//	     ...  │     inner            inner         lower border places
//	height 4 ─┘    /     \          /     \
//	height 3 ─┐  ┌─────┐ ┌─────┐ ┌─────┐ ┌─────┐   a page each: inner nodes, pairs
//	     ...  │  │     │ │     │ │     │ │     │   and leaves
//	height 0 ─┘  └─────┘ └─────┘ └─────┘ └─────┘
//
// A child of a lower band than its parent, and the root of a space whatever its
// height, is the root of a page. The bytes of a page; varints are LEB128 in
// shortest form:
//
//	page  = 02 │ height of its root (1) │ lean… │ p (varint) │ p bytes │ word… │ part…
//	lean  = 00 both children are one lower  01 the left one is two lower  02 the right one is
//	word  = s (varint) │ s bytes
//	part  = of a leaf:        digest (32) │ seq (varint) │ 2n + live (varint) │ seq - created (varint, if n > 1)
//	        of a child below: hash (32) │ live (varint) │ file (varint) │ offset (varint) │ length (varint) │
//	                          file - oldest (varint) │ bytes (varint)
//
// A lean stands for each inner node of height 2 or more in the page, parents
// before their children, left before right. With the height of the root they
// say what nodes there are. The words are, in order, the stored keys of the
// leaves, or, in a page without leaves, the routing keys, each without the p
// bytes that all of them begin with; p is the greatest. The routing key between
// two leaves of a page follows from their keys.
//
// The parts are those at the lower end of the page, in order. All hashes and live
// counts of its nodes follow from them. Those of its root are known to the page
// above it, as is its height: so a page that was read is the one that was written.
const (
	pageVersion = 2
	bandHeights = 4
)

const (
	leanNone = iota
	leanRight
	leanLeft
)

// floorOf returns the least height of the band that a height belongs to.
func floorOf(height uint8) uint8 { return height / bandHeights * bandHeights }

// pageText is a page on its way to its bytes.
type pageText struct {
	head   []byte // version, height and leans
	words  [][]byte
	parts  []byte
	oldest uint32 // of the pages below
	bytes  uint64 // of the pages below
}

// begin makes t the empty page of a root of that height.
func (t *pageText) begin(height uint8) {
	*t = pageText{head: append(t.head[:0], pageVersion, height), words: t.words[:0], parts: t.parts[:0], oldest: NoFile}
}

// lean adds the lean of an inner node.
func (t *pageText) lean(left, right uint8) {
	switch {
	case left < right:
		t.head = append(t.head, leanRight)
	case left > right:
		t.head = append(t.head, leanLeft)
	default:
		t.head = append(t.head, leanNone)
	}
}

// leaf adds a leaf.
func (t *pageText) leaf(c *child) {
	key := c.key()
	t.words, t.parts = append(t.words, key), append(t.parts, c.bytes()[leafHeadBytes+len(key):]...)
}

// below adds a child below the page, and where it lies.
func (t *pageText) below(c *child, p Place) {
	t.parts = p.append(binary.AppendUvarint(append(t.parts, c.hash()[:]...), c.live))
	t.oldest = min(t.oldest, p.Oldest)
	t.bytes += p.Bytes
}

// finish returns the bytes, which stay t's. There is at least one word.
func (t *pageText) finish() []byte {
	prefix := t.words[0][:common(t.words[0], t.words[len(t.words)-1])]
	t.head = binary.AppendUvarint(t.head, uint64(len(prefix)))
	t.head = append(t.head, prefix...)
	for _, word := range t.words {
		t.head = binary.AppendUvarint(t.head, uint64(len(word)-len(prefix)))
		t.head = append(t.head, word[len(prefix):]...)
	}
	t.head = append(t.head, t.parts...)
	return t.head
}
