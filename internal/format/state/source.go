package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// ErrPage says that a page is not what the tree above it says of it, or no
// page at all. The error names the page, what was wanted and what was found.
var ErrPage = errors.New("state: bad page")

// MaxPage is more than the longest page has, in bytes.
const MaxPage = 1 << 16

// Ref says where a page lies.
type Ref struct {
	File uint32 // number of its file
	Len  uint32 // its length in bytes, 1 to MaxPage
	Off  uint64 // of its first byte in the file
}

// String returns the reference for people.
func (r Ref) String() string {
	return fmt.Sprintf("page of %d bytes at offset %d of file %d", r.Len, r.Off, r.File)
}

// Source reads pages. It is declared here, by its consumer. A Source can be
// compared with ==, and is safe for concurrent use.
type Source interface {
	// ReadPage returns the bytes that [PageWriter.WritePage] was given, verified
	// against a checksum. They stand in buf, whatever its length, if it has room, or in
	// new memory. Both are the caller's.
	ReadPage(ref Ref, buf []byte) ([]byte, error)
}

// Place is where the root page of a subtree lies, and what all its pages are
// together. Ref.File is the greatest number of a file in the subtree, since a
// page is written after those below it.
type Place struct {
	Ref
	Oldest uint32 // the least number of a file that a page of the subtree lies in
	Bytes  uint64 // of all pages of the subtree
}

// append appends the place as a page has it.
func (p Place) append(b []byte) []byte {
	for _, v := range [...]uint64{uint64(p.File), p.Off, uint64(p.Len), uint64(p.File - p.Oldest), p.Bytes} {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

// pages is what the pages of a Map are read through.
type pages struct {
	src   Source
	cache *Cache
}

// follow returns the node of c: c itself, or the root of the page that it leads to.
func (p *pages) follow(c *child) (child, error) {
	switch {
	case c.open != nil || !c.isLink():
		return *c, nil
	case c.kind == kindHeld:
		return c.heldPage().root(), nil
	}
	at := c.place()
	if at.Len == 0 {
		return child{}, fmt.Errorf("%w: the required node of height %d with hash %v is missing", ErrProof, c.height, c.hash())
	}
	got := p.cache.get(at.Ref)
	if got == nil {
		var err error
		if got, err = p.readHashed(at.Ref); err != nil {
			return child{}, err
		}
		p.cache.put(at.Ref, got)
	}
	return got.root(), got.fits(c)
}

// read reads and parses a page, whose inner nodes then lack their hashes. in is as for parse.
func (p *pages) read(t *tools, ref Ref, in *scratch) (*page, error) {
	data, err := p.src.ReadPage(ref, t.file[:0])
	if err != nil {
		return nil, fmt.Errorf("state: %v: %w", ref, err)
	}
	t.file = data
	got, err := t.parse(data, in)
	if err != nil {
		return nil, fmt.Errorf("%w: %v: %w", ErrPage, ref, err)
	}
	return got, nil
}

func (p *pages) readHashed(ref Ref) (*page, error) {
	t := takeTools()
	defer t.release()
	got, err := p.read(t, ref, nil)
	if err == nil {
		t.addPacked(got.root())
		t.run()
	}
	return got, err
}

// fits refuses a page whose root is not the one that the link to it describes.
func (p *page) fits(link *child) error {
	root := p.root()
	if got, want := root.side(), link.side(); got != want {
		return fmt.Errorf("%w: %v: height %d, %d live keys and hash %v, expected %d, %d and %v",
			ErrPage, link.place().Ref, got.height, got.live, got.hash, want.height, want.live, want.hash)
	}
	return nil
}

// get returns the newest version of a key from c down, which may be nil.
func (p *pages) get(c *child, key []byte) (Leaf, bool, error) {
	if c == nil {
		return Leaf{}, false, nil
	}
	for next := *c; ; {
		n, err := p.follow(&next)
		if err != nil || n.height == 0 && !bytes.Equal(n.key(), key) {
			return Leaf{}, false, err
		}
		if n.height == 0 {
			return n.export(), true, nil
		}
		next = n.search(key)
	}
}
