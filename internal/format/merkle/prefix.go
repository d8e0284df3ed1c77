package merkle

import "slices"

// MultiPrefixRoots returns, for each leaf of a [MultiProof], the root of the tree of all leaves before it. It takes the
// arguments of [MultiRoot] and has its errors. The results are proven only if MultiRoot returns a trusted root.
func MultiPrefixRoots(indices []uint64, size uint64, leaves, path []Hash) ([]Hash, error) {
	if _, _, err := MultiRoot(indices, size, leaves, path); err != nil {
		return nil, err
	}
	roots, started := slices.Repeat([]Hash{EmptyRoot()}, len(indices)), make([]bool, len(indices))
	f := multiFold{path: path}
	// walk returns the root of [lo, hi), which holds indices[from:to].
	var walk func(from, to int, lo, hi uint64) Hash
	walk = func(from, to int, lo, hi uint64) (root Hash) {
		if hi-lo == 1 {
			return leaves[from]
		}
		mid := split(lo, hi)
		inLeft, _ := divide(indices[from:to], mid)
		cut := from + len(inLeft)
		var left, right Hash
		switch cut {
		case from:
			right, left = walk(cut, to, mid, hi), f.next()
		case to:
			left, right = walk(from, cut, lo, mid), f.next()
		default:
			left, right = walk(from, cut, lo, mid), walk(cut, to, mid, hi)
		}
		for i := cut; i < to; i++ {
			if started[i] {
				roots[i] = NodeHash(left, roots[i])
			} else {
				roots[i], started[i] = left, true
			}
		}
		return NodeHash(left, right)
	}
	walk(0, len(indices), 0, size)
	return roots, nil
}
