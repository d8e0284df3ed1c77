package segment

import "graven/internal/cache"

// Probe returns an iterator for a key that is probably absent although the filter passed it.
// Pages of rows that it reads enter the cache only through [Iter.Keep], so that the false
// positives of many writes do not displace the pages that readers need.
func (r *Reader) Probe() *Iter { return &Iter{r: r, probing: true} }

// Keep puts the page of the current row into the cache.
func (it *Iter) Keep() {
	c := &it.path[len(it.path)-1]
	it.r.pages.Put(cache.Page{File: it.r.number, Off: uint64(c.at.off)}, c.p, c.p.cost())
}

// peek returns a checked page of rows without putting it into the cache.
func (r *Reader) peek(at place) (*page, error) {
	if p, ok := r.pages.Get(cache.Page{File: r.number, Off: uint64(at.off)}); ok {
		return p.(*page), nil
	}
	return r.load(at, 0)
}
