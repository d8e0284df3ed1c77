package state

import (
	"cmp"
	"slices"
	"sync"
)

// openPages are the pages of leaves that an Edit has parsed since it was last finished. They
// bypass the cache, because a page that is about to change will not be asked for again.
type openPages struct {
	pages map[pageID]*leafPage
}

// pageID names a page of leaves, which is either in a file or held.
type pageID struct {
	ref  Ref
	held *held
}

// maxOpen is the number of open pages at which an Edit finishes itself, which bounds its memory.
const maxOpen = 8192

func (o *openPages) add(id pageID, p *leafPage) {
	if o.pages == nil {
		o.pages = map[pageID]*leafPage{}
	}
	o.pages[id] = p
}

func (o *openPages) release() {
	for _, p := range o.pages {
		p.release()
	}
	o.pages = nil
}

// leafPageAt returns the page of leaves that c stands for, if that is held or in a file.
func leafPageAt(c *child) (id pageID, ok bool) {
	if h, is := c.node.(*held); is {
		return pageID{held: h}, true
	}
	at, _, away := c.place()
	return pageID{ref: at.Ref}, away && c.height() < bandHeights && at.Len > 0
}

// openLeaves returns the page id, on which the node of c lies, and the node's number there.
func (e *Edit) openLeaves(c *child, id pageID) (*page, uint8, error) {
	var p *page
	if open := e.open.pages[id]; open != nil {
		p = &open.page
	} else if p = e.pages.cached(id); p == nil {
		open, err := e.pages.parseLeaves(c, id)
		if err != nil {
			return nil, 0, err
		}
		e.open.add(id, open)
		p = &open.page
	}
	if id.held != nil {
		return p, 0, nil
	}
	_, i, _ := c.place()
	return p, i, p.fits(c, i, id.ref)
}

// cached returns a page that a reader has left in the cache, or nil.
func (p *pages) cached(id pageID) *page {
	if id.held != nil {
		return nil
	}
	return p.cache.get(id.ref)
}

// parseLeaves parses the page id, which c stands for. The caller releases it.
func (p *pages) parseLeaves(c *child, id pageID) (*leafPage, error) {
	open := takeLeafPage()
	if id.held != nil {
		open.open(id.held, &c.hash)
	} else if err := open.read(p, id.ref); err != nil {
		open.release()
		return nil, err
	}
	return open, nil
}

// search is the position of a search for a key.
type search struct {
	key   []byte
	at    *child
	below child // where at points while the search is on a page
}

// step goes down by one node in memory or by one page, as far as the root of a page of leaves.
// It returns false if the search was there already.
func (s *search) step(p *pages) (bool, error) {
	c := s.at
	if n, ok := c.node.(*inner); ok {
		s.at = n.side(s.key)
		return true, nil
	}
	if c.height() < bandHeights {
		return false, nil
	}
	upper, i, err := p.load(c)
	if err != nil {
		return false, err
	}
	s.below = upper.child(upper.search(i, s.key))
	s.at = &s.below
	return true, nil
}

// Get returns the newest version of a stored key as the Edit has it; false if
// it never had one. The caller owns the leaf. An error says that a page could
// not be read.
func (e *Edit) Get(key []byte) (Leaf, bool, error) {
	if e.pages == nil || len(key) == 0 {
		return e.pages.find(e.roots, key)
	}
	e.makeRoom(1)
	s := &e.search
	if *s = (search{key: key, at: find(e.roots, key[0])}); s.at == nil {
		return Leaf{}, false, nil
	}
	for more := true; more; {
		var err error
		if more, err = s.step(e.pages); err != nil {
			return Leaf{}, false, err
		}
	}
	id, ok := leafPageAt(s.at)
	if !ok {
		return e.pages.get(s.at, key)
	}
	p, i, err := e.openLeaves(s.at, id)
	if err != nil {
		return Leaf{}, false, err
	}
	l, ok := p.get(p.search(i, key), key)
	return l, ok, nil
}

// makeRoom finishes the Edit if so many more open pages would be too many.
func (e *Edit) makeRoom(pages int) {
	if len(e.open.pages)+pages > maxOpen {
		e.finish()
	}
}

// Fetch reads and parses the pages on the way to some keys, several at a time, for
// the puts that follow, unless they are few. A page that cannot be read is left to them.
// Nothing else may use the Edit meanwhile.
func (e *Edit) Fetch(keys [][]byte) {
	const least = MinFetch / 2 // keys that are worth a goroutine
	if len(keys) < MinFetch || e.pages == nil {
		return
	}
	keys = keys[:min(len(keys), maxOpen-1)]
	e.makeRoom(len(keys))
	var readers sync.WaitGroup
	var parts [fetchers][]fetched
	size := max(least, (len(keys)+fetchers-1)/fetchers)
	for i := 0; i*size < len(keys); i++ {
		readers.Go(func() { parts[i] = e.fetch(keys[i*size : min(len(keys), (i+1)*size)]) })
	}
	readers.Wait()
	for _, part := range parts {
		for _, f := range part {
			switch {
			case f.page == nil:
			case e.open.pages[f.id] != nil: // two goroutines have read it
				f.page.release()
			default:
				e.open.add(f.id, f.page)
			}
		}
	}
}

// MinFetch is the least number of keys for which [Edit.Fetch] does anything.
const MinFetch = 64

// fetchers is how many pages are read at a time: some wait for the disk.
const fetchers = 8

// fetched is a page of leaves that a key leads to.
type fetched struct {
	id   pageID
	at   *child
	page *leafPage // nil if it could not be read
}

// fetch parses the pages of leaves that some keys lead to, in the order of their files. It changes
// nothing in the Edit.
func (e *Edit) fetch(keys [][]byte) []fetched {
	list := make([]fetched, 0, len(keys))
	for _, c := range e.searchAll(keys) {
		if id, ok := leafPageAt(c); ok && e.open.pages[id] == nil && e.pages.cached(id) == nil {
			list = append(list, fetched{id: id, at: c})
		}
	}
	slices.SortStableFunc(list, func(a, b fetched) int {
		return cmp.Or(cmp.Compare(a.id.ref.File, b.id.ref.File), cmp.Compare(a.id.ref.Off, b.id.ref.Off))
	})
	list = slices.CompactFunc(list, func(a, b fetched) bool { return a.id == b.id })
	for i := range list {
		list[i].page, _ = e.pages.parseLeaves(list[i].at, list[i].id)
	}
	return list
}

// searchAll returns where the searches for some keys end, leaving out those that fail. The searches
// take their steps in turn, so that the processor can wait for the nodes of several at once.
func (e *Edit) searchAll(keys [][]byte) []*child {
	searches, going := make([]search, len(keys)), make([]*search, 0, len(keys))
	for i, key := range keys {
		if len(key) > 0 {
			if searches[i] = (search{key: key, at: find(e.roots, key[0])}); searches[i].at != nil {
				going = append(going, &searches[i])
			}
		}
	}
	ends := make([]*child, 0, len(going))
	for len(going) > 0 {
		next := going[:0]
		for _, s := range going {
			if more, err := s.step(e.pages); more {
				next = append(next, s)
			} else if err == nil {
				ends = append(ends, s.at)
			}
		}
		going = next
	}
	return ends
}
