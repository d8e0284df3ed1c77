package state

import (
	"bytes"

	"graven/internal/format/merkle"
)

// usualPuts is roughly how many puts there are between two sets of pages.
const usualPuts = 1 << 15

// oftenUsed reports whether the upper page of a node of that height, in a map of so many keys, will
// probably be changed again before the next set of pages. Fetch unpacks all of such a page.
func oftenUsed(height uint8, size uint64) bool {
	keysBelow := uint64(6) << min(floorOf(height), 60) // roughly
	return keysBelow >= size/usualPuts
}

// worthKeeping reports whether such a page should stay in memory from one set to the next. The
// band right above the leaves does not. It has nine tenths of all upper pages, and they would enter
// the cache just when memory peaks.
func worthKeeping(height uint8, size uint64) bool {
	return height >= 2*bandHeights && oftenUsed(height, size)
}

// keep puts an upper page that was just written into the cache, so that it is neither read nor
// hashed again. It does nothing unless the hashes of all its nodes are given.
func (p *pages) keep(ref Ref, text []byte, hashes []merkle.Hash) {
	kept := new(page)
	if kept.parse(bytes.Clone(text), false) != nil || len(kept.sums) != len(hashes) {
		return
	}
	for i := range hashes {
		kept.sums[i].hash = hashes[i]
	}
	kept.hashed = true
	p.cache.put(ref, kept)
}
