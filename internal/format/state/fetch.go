package state

import (
	"bytes"
	"slices"
	"sort"
	"sync"
)

const (
	// MinFetch is the least number of keys for which [Edit.Fetch] does anything.
	MinFetch = 64

	// fetchForks is the least number of levels at which Fetch starts a goroutine for the left side.
	// So 8 pages can be read at a time, which helps when they are not in the page cache.
	fetchForks = 3
)

// Fetch prepares the Edit for puts of some keys, unless they are few. It reads the pages on
// the way to them, several at a time, and copies the nodes that the puts will change. Since it
// goes in key order, it visits each node once, and the copies lie close together in memory.
// A page that cannot be read is left to the puts. Nothing else may use the Edit meanwhile.
func (e *Edit) Fetch(keys [][]byte) { e.FetchUnwritten(keys) }

// FetchUnwritten is [Edit.Fetch], and also reports what it learned on the way: if unwritten has
// an element i, and that is true, then keys[i] has never had a version.
func (e *Edit) FetchUnwritten(keys [][]byte) (unwritten []bool) {
	worthwhile := e.pages != nil || e.mark == private
	if len(keys) < MinFetch || !worthwhile {
		return nil
	}
	all := make([]wanted, 0, min(len(keys), maxOpen/2))
	for i, key := range keys[:cap(all)] {
		if len(key) > 0 {
			all = append(all, wanted{key, i})
		}
	}
	slices.SortFunc(all, func(a, b wanted) int { return bytes.Compare(a.key, b.key) })
	e.makeRoom(len(all))
	f := fetcher{pages: e.pages, size: e.size, unwritten: make([]bool, cap(all))}
	for len(all) > 0 {
		space := all[0].key[0]
		n := sort.Search(len(all), func(i int) bool { return all[i].key[0] > space })
		if tree := find(e.roots, space); tree != nil {
			f.fetch(tree, all[:n], max(fetchForks, forksFor(n)))
		}
		all = all[n:]
	}
	e.weight += f.weight
	e.open.fetched = append(e.open.fetched, f.opened...)
	return f.unwritten
}

// wanted is a key of a Fetch, and its index there.
type wanted struct {
	key []byte
	at  int
}

// fetcher does the work of Fetch for some subtrees, in one goroutine.
type fetcher struct {
	pages     *pages
	size      uint64 // keys of the map
	unwritten []bool // shared; each fetcher sets only the elements of its own keys
	unpacker
	opened []*leafPage
}

// fetch prepares the subtree of c for some keys, which are in order.
func (f *fetcher) fetch(c *child, keys []wanted, forks int) {
	if len(keys) == 0 {
		return
	}
	if _, ok := c.node.(*inner); !ok {
		if c.height() < bandHeights {
			f.leaves(c)
			f.markUnwritten(c, keys)
			return
		}
		if !f.upper(c, keys) {
			return
		}
	}
	n := own(c)
	left, right := n.route.divide(keys)
	if forks == 0 || min(len(left), len(right)) < MinFetch/4 {
		f.fetch(&n.left, left, forks)
		f.fetch(&n.right, right, forks)
		return
	}
	var wg sync.WaitGroup
	other := fetcher{pages: f.pages, size: f.size, unwritten: f.unwritten}
	wg.Go(func() { other.fetch(&n.left, left, forks-1) })
	f.fetch(&n.right, right, forks-1)
	wg.Wait()
	f.weight += other.weight
	f.opened = append(f.opened, other.opened...)
}

// markUnwritten notes which keys are not below c, unless its page is still on disk.
func (f *fetcher) markUnwritten(c *child, keys []wanted) {
	if _, away := c.node.(*stub); away {
		return
	}
	for _, k := range keys {
		_, there, err := f.pages.get(c, k.key)
		f.unwritten[k.at] = !there && err == nil
	}
}

// divide cuts ordered keys into those that go left and those that go right.
func (r *route) divide(keys []wanted) (left, right []wanted) {
	i := sort.Search(len(keys), func(i int) bool { return !r.above(keys[i].key) })
	return keys[:i], keys[i:]
}

// leaves puts the parsed page of leaves in the place of its stub or its held page.
func (f *fetcher) leaves(c *child) {
	id, ok := leafPageAt(c)
	if !ok || c.height() < 2 {
		return
	}
	open, err := f.pages.parseLeaves(c, id)
	if err != nil {
		return
	}
	f.opened = append(f.opened, open)
	if id.held != nil {
		f.weight -= id.held.weight()
	} else if open.fits(c, c.number(), id.ref) != nil {
		return
	}
	c.node = &open.page
}

// upper unpacks the nodes of an upper page that lead to some keys, and reports whether it could
// be read. The nodes below the page remain stubs.
func (f *fetcher) upper(c *child, keys []wanted) bool {
	on, load := c.node, f.pages.load
	if oftenUsed(c.height(), f.size) {
		on, load = nil, f.pages.loadOnce
	}
	p, i, err := load(c)
	if err == nil {
		f.unpack(p, i, c, on, keys)
	}
	return err == nil
}

// unpack replaces c with node i of an upper page, which is dirty if there are keys. Nodes that lead
// to no key stay on the stub on. If that is nil, they are unpacked too.
func (f *fetcher) unpack(p *page, i uint8, c *child, on node, keys []wanted) {
	if len(keys) == 0 && on != nil || c.height() < p.floor {
		f.apart(c, p, on, nil)
		return
	}
	n := new(p.inner(i, &f.keys))
	f.weight += n.weight()
	if *c = c.over(n, 0); len(keys) > 0 {
		c.meta |= dirtyBit
	}
	left, right := n.route.divide(keys)
	f.unpack(p, n.left.number(), &n.left, on, left)
	f.unpack(p, n.right.number(), &n.right, on, right)
}
