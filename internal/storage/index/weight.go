package index

import "slices"

// The sizes of a stored, an extra and a first.
const storedBytes, extraBytes, firstBytes = 96, 32, 56

// Weight returns about how many bytes the versions in memory take.
func (x *Index) Weight() (bytes int64) {
	t := x.memory
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, g := range t.gens {
		bytes += int64(cap(g.keys.bytes) + 8*(cap(g.keys.ends)+len(g.slots)) + 4*(cap(g.newest)+cap(g.order)))
		bytes += int64(g.count*storedBytes + cap(g.extras)*extraBytes)
	}
	for i := range t.spans {
		firsts := t.spans[i].firsts
		bytes += int64(len(firsts)*firstBytes) + int64(firsts[len(firsts)-1].to-firsts[0].from)
	}
	return bytes
}

// compact frees the versions that purge had to leave, because their generation has later ones too.
func (t *table) compact() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.gens = slices.Clone(t.gens)
	for i, g := range t.gens {
		if g.firstSeq < t.floor {
			t.gens[i] = g.compacted(t.floor)
		}
	}
}
