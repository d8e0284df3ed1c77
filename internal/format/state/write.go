package state

import (
	"fmt"

	"graven/internal/format/merkle"
)

// PageWriter takes pages, one after another. It is declared here, by its
// consumer.
type PageWriter interface {
	// WritePage writes a page and says where it lies: in a file whose number is
	// greater than those of all files so far. It keeps no reference to payload.
	WritePage(payload []byte) (Ref, error)
}

// Root is a [Map] that stands on written pages: what a file says of it.
type Root struct {
	Spaces []SpacePlace // those that have keys, in order
	Keys   uint64       // as Map.Len
	Root   merkle.Hash  // as Map.Root
}

// SpacePlace is the tree of one space, and where its root page lies.
type SpacePlace struct {
	SpaceLine
	Place
}

// Bytes returns the bytes of all pages.
func (r Root) Bytes() uint64 {
	var n uint64
	for i := range r.Spaces {
		n += r.Spaces[i].Bytes
	}
	return n
}

// Oldest returns the least number of a file in which a page lies; false if
// there is no page.
func (r Root) Oldest() (uint32, bool) {
	oldest := uint32(NoFile)
	for i := range r.Spaces {
		oldest = min(oldest, r.Spaces[i].Oldest)
	}
	return oldest, len(r.Spaces) > 0
}

// Open returns the map that stands on written pages, in constant time: nothing
// is read. A nil cache gives it one of its own. The error wraps [ErrPage] if the
// lines are impossible or do not give the state root.
func Open(root Root, src Source, cache *Cache) (Map, error) {
	if cache == nil {
		cache = NewCache(0)
	}
	v := &version{size: root.Keys, root: root.Root, pages: &pages{src, cache}}
	lines := make([]SpaceLine, len(root.Spaces))
	for i, s := range root.Spaces {
		lines[i] = s.SpaceLine
		if s.Live > maxLive || s.Len == 0 || s.Len > MaxPage || s.Oldest > s.File || s.File == NoFile || s.Bytes < uint64(s.Len) {
			return Map{}, fmt.Errorf("%w: space %02x: %d live keys on a %v, %d bytes starting in file %d", ErrPage, s.Space, s.Live, s.Ref, s.Bytes, s.Oldest)
		}
		v.roots = append(v.roots, spaceRoot{s.Space, filed(side{s.Hash, s.Live, s.Height}, s.Place)})
	}
	if err := checkSpaces(lines, -1); err != nil {
		return Map{}, fmt.Errorf("%w: %w", ErrPage, err)
	}
	if got := StateRoot(lines); got != root.Root {
		return Map{}, fmt.Errorf("%w: the spaces give state root %s, expected %s", ErrPage, got, root.Root)
	}
	return Map{v}, nil
}

// Source returns what the map's pages are read from; nil if it was never opened
// on any. A map has the Source of the one that it was made from.
func (m Map) Source() Source {
	if p := m.pages(); p != nil {
		return p.src
	}
	return nil
}

// NoFile is greater than the number of any file.
const NoFile = 1<<32 - 1

// Again says which pages that lie in a file [Map.Write] writes again, so that the file
// can go.
type Again struct {
	Below uint32 // all in files with a lesser number
	Along uint32 // those of leaves in files with a lesser number, if the page right above is written
	From  uint32 // all in files with this number or a greater one; NoFile: none
}

// moves reports whether the page of that height at a place is written again, if the page above it is.
func (a Again) moves(at Place, height uint8) bool {
	return at.Oldest < a.Below || at.File >= a.From || height < bandHeights && at.File < a.Along
}

// Write writes all pages of the map that do not lie in a file, and others again. Of
// those that stay it reads only what lies above one that does not. The Root is for
// [Open], the Moves are for maps that were made from this one meanwhile.
//
// It may run beside readers and Edits of the map. After an error, that of w or
// of the Source, what was written is worth nothing.
func (m Map) Write(w PageWriter, again Again) (Root, *Moves, error) {
	root := Root{Keys: m.Len(), Root: m.Root()}
	mw := mapWriter{pages: m.pages(), to: w, moves: newMoves(m, again), tools: takeTools()}
	defer mw.tools.release()
	lines := m.Spaces()
	for i := range lines {
		place, err := mw.page(&m.v.roots[i].tree)
		if err != nil {
			return Root{}, nil, err
		}
		root.Spaces = append(root.Spaces, SpacePlace{lines[i], place})
	}
	return root, mw.moves, nil
}

// mapWriter is one run of Write.
type mapWriter struct {
	pages *pages // nil: the map has none
	to    PageWriter
	moves *Moves
	tools *tools
	texts [MaxHeight/bandHeights + 1]pageText // the page of each band that is under way
}

// page writes the page that a link leads to, after those below it, and says
// where it lies. A subtree that may stay where it is is not looked at; in any
// other, at least its root page is written: it lies in the newest file of the
// subtree, and says where what is below it lies.
func (w *mapWriter) page(c *child) (now Place, err error) {
	if c.kind == kindHeld {
		now, err = w.write(c.heldPage())
		w.moves.saved[c.heldPage()] = now
		return now, err
	}
	at, leaves := c.place(), c.height < bandHeights
	if at.Len == 0 {
		_, err := w.pages.follow(c)
		return Place{}, err
	}
	if !w.moves.again.moves(at, c.height) {
		return at, nil
	}
	if cached := w.pages.cache.get(at.Ref); leaves {
		now, err = w.moveLeaves(at.Ref, cached)
	} else {
		now, err = w.moveUpper(c, at.Ref, cached)
	}
	w.moves.moved[at.Ref] = now
	return now, err
}

// moveLeaves writes a page of leaves again: all is the same but its place. cached may be nil.
func (w *mapWriter) moveLeaves(old Ref, cached *page) (Place, error) {
	if cached != nil {
		now, err := w.write(cached)
		if err == nil {
			w.pages.cache.remove(old)
			w.pages.cache.put(now.Ref, cached)
		}
		return now, err
	}
	text, err := w.pages.src.ReadPage(old, w.tools.file[:0])
	if err != nil {
		return Place{}, fmt.Errorf("state: %v: %w", old, err)
	}
	w.tools.file = text
	ref, err := w.to.WritePage(text)
	return Place{ref, ref.File, uint64(ref.Len)}, err
}

// moveUpper writes another page again. It needs no hashes for that.
func (w *mapWriter) moveUpper(c *child, old Ref, cached *page) (Place, error) {
	if cached != nil {
		w.pages.cache.remove(old)
		now, err := w.write(cached)
		if err == nil && c.height >= keptHeight {
			moved, _ := w.moves.rebased(cached.root())
			w.pages.cache.put(now.Ref, moved)
		}
		return now, err
	}
	p, err := w.pages.read(w.tools, old, nil)
	if err != nil {
		return Place{}, err
	}
	if p.root().height != c.height {
		return Place{}, p.fits(c)
	}
	return w.write(p)
}

// write writes a page after those below it.
func (w *mapWriter) write(p *page) (Place, error) {
	warmPages(p.held)
	root := p.root()
	t := &w.texts[root.height/bandHeights]
	t.begin(root.height)
	if err := w.part(t, root); err != nil {
		return Place{}, err
	}
	ref, err := w.to.WritePage(t.finish())
	return Place{ref, min(ref.File, t.oldest), t.bytes + uint64(ref.Len)}, err
}

// part adds c to the page t: its node, or where that lies.
func (w *mapWriter) part(t *pageText, c child) error {
	switch {
	case c.isLink():
		at, err := w.page(&c)
		t.below(&c, at)
		return err
	case c.height == 0:
		t.leaf(&c)
		return nil
	}
	left, right, route := c.split()
	if c.height > 1 {
		t.lean(left.height, right.height)
	}
	if err := w.part(t, left); err != nil {
		return err
	}
	if c.height >= bandHeights {
		t.words = append(t.words, route)
	}
	return w.part(t, right)
}
