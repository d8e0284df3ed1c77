package state

// A large tree is not in the processor's cache, and a search waits for each miss before it knows the next address. The
// functions here read what several searches will need in an order in which the misses overlap. They change nothing.

// warmKeys is how many keys that is done for at a time.
const warmKeys = 16

// warmPages reads a byte of each cache line of some pages, which may be nil. Its result only keeps the reads from being dropped.
//
//go:noinline
func warmPages(pages []*page) (sum byte) {
	for _, p := range pages {
		if p != nil {
			sum += p.data[0]
		}
	}
	for _, p := range pages {
		for at := 64; p != nil && at < len(p.data); at += 64 {
			sum += p.data[at]
		}
	}
	return sum
}

// warmHeads is warmPages for the pages without their contents.
//
//go:noinline
func warmHeads(pages []*page) (sum int) {
	for _, p := range pages {
		sum += len(p.data)
	}
	return sum
}

// warmPaths follows the open nodes towards some keys, of which it has the words, one level at a time.
//
//go:noinline
func warmPaths(roots []spaceRoot, words []uint64) (sum byte) {
	var ends [warmKeys]*child
	for i, word := range words {
		ends[i] = find(roots, byte(word>>56))
	}
	for more := true; more; {
		more = false
		for i, word := range words {
			if c := ends[i]; c != nil && c.open != nil {
				side := 0
				if word >= c.open.word {
					side = 1
				}
				ends[i], more = &c.open.child[side], true
			}
		}
	}
	for _, c := range ends[:len(words)] {
		if c != nil {
			sum += c.page.data[c.at]
		}
	}
	return sum
}
