package state

import (
	"bytes"
	"cmp"
	"runtime"
	"slices"
	"sort"
)

const (
	// MinFetch is the least number of keys for which [Edit.Fetch] does anything, and MaxFetch the most that it takes.
	MinFetch, MaxFetch = 64, 8192

	// fetchedBytes is about what a key adds to the scratch.
	fetchedBytes = maxScratch / MaxFetch
	// fetchBatch is how many pages a goroutine gets at a time. Their cache misses overlap, and they are hashed together.
	fetchBatch = 16
	// readers is the least number of goroutines that read pages from files, which helps when those are not in the page cache.
	readers = 8
)

// Fetch prepares the Edit for puts of some keys, unless they are few. It opens the nodes on
// the way to them, and reads their pages, several at a time. Since it goes in key order, it
// visits each node once. A page that cannot be read is left to the puts. Nothing else may use
// the Edit meanwhile.
//
// It reports what it learned on the way: if unwritten has an element i, and that is true,
// then keys[i] has never had a version.
func (e *Edit) Fetch(keys [][]byte) (unwritten []bool) {
	if len(keys) < MinFetch {
		return nil
	}
	keys = keys[:min(len(keys), MaxFetch)]
	all := make([]wanted, 0, len(keys))
	for i, key := range keys {
		if len(key) > 0 {
			all = append(all, wanted{wordOf(key), i})
		}
	}
	e.expected = e.expected[:0]
	for _, k := range all {
		e.expected = append(e.expected, k.word)
	}
	slices.SortFunc(all, func(a, b wanted) int {
		if a.word != b.word {
			return cmp.Compare(a.word, b.word)
		}
		return bytes.Compare(keys[a.at], keys[b.at])
	})
	e.makeRoom(int64(len(all)) * fetchedBytes)
	f := fetcher{pages: e.pages, keys: keys, unwritten: make([]bool, len(keys))}
	for len(all) > 0 {
		space := keys[all[0].at][0]
		n := sort.Search(len(all), func(i int) bool { return keys[all[i].at][0] > space })
		if tree := find(e.roots, space); tree != nil {
			f.descend(tree, all[:n])
		}
		all = all[n:]
	}
	most := runtime.GOMAXPROCS(0)
	if e.pages != nil {
		most = max(most, readers)
	}
	t := takeTools()
	for len(f.todo) > 0 && len(f.todo) < 4*most { // the top of the tree has too little to divide
		ways := f.todo
		f.todo = nil
		for batch := range slices.Chunk(ways, fetchBatch) {
			f.enter(t, batch)
		}
	}
	t.release()
	workers := slices.Repeat([]fetcher{{pages: f.pages, keys: keys, unwritten: f.unwritten}}, most)
	batches := slices.Collect(slices.Chunk(f.todo, min(fetchBatch, len(f.todo)/(4*most)+1)))
	inParallel(most, batches, func(worker int, t *tools, batch []link) { workers[worker].fetch(t, batch) })
	for _, w := range append(workers, f) {
		e.join(&w.scratch)
	}
	return f.unwritten
}

// wanted is a key of a Fetch, by its index there.
type wanted struct {
	word uint64
	at   int
}

// link is one that leads to some keys, which are in order.
type link struct {
	*child
	keys []wanted
}

// fetcher does the work of Fetch for some subtrees, in one goroutine.
type fetcher struct {
	pages     *pages
	keys      [][]byte
	unwritten []bool // shared; each fetcher sets only the elements of its own keys
	todo      []link
	scratch
}

// fetch opens all nodes on the ways through some links.
func (f *fetcher) fetch(t *tools, batch []link) {
	from := len(f.todo)
	f.enter(t, batch)
	for batch := range slices.Chunk(f.todo[from:], fetchBatch) {
		f.fetch(t, batch)
	}
	f.todo = f.todo[:from]
}

// enter opens the ways through the pages of some links.
func (f *fetcher) enter(t *tools, batch []link) {
	var pages [fetchBatch]*page
	for i, l := range batch {
		if l.kind == kindHeld {
			pages[i] = l.heldPage()
		} else if at := l.place(); at.Len > 0 {
			// A page that is about to change will not be asked for again, so it leaves the cache, or bypasses it.
			if pages[i] = f.pages.cache.get(at.Ref); pages[i] != nil {
				f.pages.cache.remove(at.Ref)
			} else if pages[i], _ = f.pages.read(t, at.Ref, &f.scratch); pages[i] != nil {
				t.addPacked(pages[i].root())
			}
		}
	}
	t.run()
	warmPages(pages[:])
	for i, l := range batch {
		if p := pages[i]; p != nil && (l.kind == kindHeld || p.fits(l.child) == nil) {
			f.open(l.child, new(p.root()))
			l.uncached = true
			f.descend(l.child, l.keys)
		}
	}
}

// descend opens the ways to some keys from c down, up to the links to other pages, which it adds to todo.
func (f *fetcher) descend(c *child, keys []wanted) {
	for c.height > 0 {
		if c.open == nil {
			if c.isLink() {
				f.todo = append(f.todo, link{c, keys})
				return
			}
			f.open(c, c)
		}
		n := c.open
		left := sort.Search(len(keys), func(i int) bool { return n.sideOf(keys[i].word, f.keys[keys[i].at]) == 1 })
		if left == len(keys) {
			c = &n.child[0]
			continue
		}
		if left > 0 {
			f.descend(&n.child[0], keys[:left])
		}
		c, keys = &n.child[1], keys[left:]
	}
	for i := 0; i < len(keys) && c.kind == kindLeaf; i++ {
		f.unwritten[keys[i].at] = !bytes.Equal(c.key(), f.keys[keys[i].at])
	}
}
