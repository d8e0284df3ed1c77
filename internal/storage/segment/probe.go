package segment

import (
	"bytes"
	"math"
	"slices"

	"graven/internal/util/cache"
)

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

// Prober tells the false positives of filters from keys that are there, without the memory that a parsed page takes.
// The zero value is ready. It is for one goroutine.
type Prober struct {
	page, key []byte
}

// Lacks reports whether a file certainly has no row whose key begins with prefix. After any problem it returns false,
// and an iterator then reports the problem.
func (p *Prober) Lacks(r *Reader, prefix []byte) bool {
	at := r.foot.root
	for height := r.foot.height; height > 0; height-- {
		above, err := r.page(at, height)
		if err != nil {
			return false
		}
		i := max(above.search(prefix, math.MaxUint64).i-1, 0)
		_, _, _, value, _ := above.row(above.offset(i))
		if at, err = r.below(at, value); err != nil {
			return false
		}
	}
	p.page = slices.Grow(p.page[:0], at.size+sumSize)[:at.size+sumSize]
	if r.foot.rows == 0 || r.readChecked(at, p.page) != nil || at.size == 0 || p.page[0] != 0 {
		return false
	}
	data := p.page[:at.size]
	_, off, _ := number(data, 1)
	for p.key = p.key[:0]; off < len(data); {
		shared, rest, _, _, next, err := checkRow(data, off)
		if err != nil || shared > len(p.key) {
			return false
		}
		if p.key, off = append(p.key[:shared], rest...), next; bytes.Compare(p.key, prefix) >= 0 {
			return !bytes.HasPrefix(p.key, prefix)
		}
	}
	return false // the next page may begin with it
}
