package state

import (
	"sync"

	"graven/internal/format/merkle"
)

// held is a page of leaves that an Edit has changed and that is in no file yet. It has the
// bytes that [Map.Write] will write. Compared with separate nodes, it takes less
// memory, and contains no pointers for the garbage collector to follow.
//
// It stands for the root of that page, which has a height of 2 or 3. It never changes,
// apart from written.
type held struct {
	written uint64 // see Moves
	data    []byte // the page, followed by the hashes of its nodes after the root, in preorder
	size    int    // of the page
}

func (*held) isNode() {}

// heldBytes is the memory of a held page without its data, including what the allocator adds.
const heldBytes = 80

func (h *held) weight() int64 { return heldBytes + int64(len(h.data)) }

// leafPageNodes is the greatest number of nodes in a page of leaves: 4 pairs and 3 inner nodes.
const leafPageNodes = 1<<(bandHeights-1) - 1

// leafPage is a parsed page of leaves together with the memory for its tables, so that it
// can be used for one page after another.
type leafPage struct {
	page
	spotRoom [leafPageNodes]spot
	sumRoom  [leafPageNodes]sum
	fileRoom []byte // for the bytes of a page that is read from a file
}

var spareLeafPages = sync.Pool{New: func() any { return new(leafPage) }}

func takeLeafPage() *leafPage { return spareLeafPages.Get().(*leafPage) }

// release gives the memory back. Nothing may refer to the page any more.
func (p *leafPage) release() {
	p.data = nil
	spareLeafPages.Put(p)
}

// open parses a held page, whose root has the given hash. It computes no hashes.
func (p *leafPage) open(h *held, root *merkle.Hash) *page {
	p.spots, p.sums = p.spotRoom[:0], p.sumRoom[:0]
	if err := p.parse(h.data[:h.size:h.size], false); err != nil {
		panic("state: a page that was packed in memory does not parse: " + err.Error())
	}
	p.sums[0].hash = *root
	for i, rest := 1, h.data[h.size:]; i < len(p.sums); i, rest = i+1, rest[merkle.HashSize:] {
		p.sums[i].hash = merkle.Hash(rest)
	}
	return &p.page
}

// read reads a page of leaves from its file, and computes its hashes.
func (p *leafPage) read(from *pages, ref Ref) error {
	p.data, p.spots, p.sums = p.fileRoom, p.spotRoom[:0], p.sumRoom[:0]
	err := from.read(&p.page, ref, true)
	p.fileRoom = p.data
	return err
}

// get returns the newest version of a key from the held page of c.
func (h *held) get(c *child, key []byte) (Leaf, bool) {
	room := takeLeafPage()
	defer room.release()
	p := room.open(h, &c.hash)
	return p.get(p.search(0, key), key)
}

// leaves adds node i of a page of leaves, with everything below it.
func (t *pageText) leaves(p *page, i uint8) {
	s := &p.spots[i]
	t.nodes++
	if s.height < 2 {
		t.packed(p, i)
		return
	}
	t.lean(p.spots[i+1].height, p.spots[s.right].height)
	t.leaves(p, i+1)
	t.leaves(p, s.right)
}
