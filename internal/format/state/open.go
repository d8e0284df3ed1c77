package state

// openPages are the pages of leaves that an Edit has parsed since it was last finished. They
// bypass the cache, because a page that is about to change will not be asked for again.
type openPages struct {
	pages   map[pageID]*leafPage // those that Get and Put have met
	fetched []*leafPage          // those that Fetch has hung into the tree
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
	for _, p := range o.fetched {
		p.release()
	}
	*o = openPages{}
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

// Get returns the newest version of a stored key as the Edit has it; false if
// it never had one. The caller owns the leaf. An error says that a page could
// not be read.
func (e *Edit) Get(key []byte) (Leaf, bool, error) {
	if e.pages == nil || len(key) == 0 {
		return e.pages.find(e.roots, key)
	}
	e.makeRoom(1)
	c := find(e.roots, key[0])
	if c == nil {
		return Leaf{}, false, nil
	}
	var below child
	for {
		if n, ok := c.node.(*inner); ok {
			c = n.side(key)
			continue
		}
		if c.height() < bandHeights {
			break
		}
		upper, i, err := e.pages.load(c)
		if err != nil {
			return Leaf{}, false, err
		}
		below = upper.child(upper.search(i, key))
		c = &below
	}
	id, ok := leafPageAt(c)
	if !ok {
		return e.pages.get(c, key)
	}
	p, i, err := e.openLeaves(c, id)
	if err != nil {
		return Leaf{}, false, err
	}
	l, ok := p.get(p.search(i, key), key)
	return l, ok, nil
}

// makeRoom finishes the Edit if so many more open pages would be too many.
func (e *Edit) makeRoom(pages int) {
	if len(e.open.pages)+len(e.open.fetched)+pages > maxOpen {
		e.finish()
	}
}
