package merkle

import (
	"fmt"
	"math/bits"
)

// A subtree is the tree over the leaves [start, end) of a log, where start is a multiple of the
// smallest power of two that is not below end-start: so it lies in the log's tree as a tree of its
// own does. That the log has it is proven like a smaller size of the log, which is the case of
// start 0. From draft-ietf-plants-merkle-tree-certs, "Subtrees" and "Subtree Consistency Proofs".

// checkSubtree refuses leaves that are no subtree of a tree of the given size.
func checkSubtree(start, end, size uint64) error {
	if start >= end || end > size || bits.Len64(end-start-1) > bits.TrailingZeros64(start) {
		return fmt.Errorf("%w: [%d, %d) is not a subtree of a tree of size %d", ErrRange, start, end, size)
	}
	return nil
}

// SubtreeProof returns the hashes that prove the subtree over the leaves [start, end) to be in the
// tree of the first size leaves. It asks r once, for perfect subtrees inside size only. The error
// is [ErrRange] if there is no such subtree, or r's.
func SubtreeProof(start, end, size uint64, r HashReader) ([]Hash, error) {
	if err := checkSubtree(start, end, size); err != nil {
		return nil, err
	}
	var buf [65]span
	spans := buf[:0]
	lo, hi := uint64(0), size
	known := start // where what the verifier has the hash of would begin
	for lo != known || hi != end {
		switch mid := split(lo, hi); {
		case end <= mid:
			spans = append(spans, span{mid, hi})
			hi = mid
		case known >= mid:
			spans = append(spans, span{lo, mid})
			lo = mid
		default: // it reaches over both: it begins at lo
			spans = append(spans, span{lo, mid})
			lo, known = mid, mid
		}
	}
	if known != start { // otherwise it is this whole node, and its root is known
		spans = append(spans, span{lo, hi})
	}
	return readSpans(spans, r)
}

// VerifySubtree checks that the tree with that size and root has the subtree over the leaves
// [start, end) with the hash sub. Errors are [ErrRange], [ErrPathLength] and [ErrRoot].
func VerifySubtree(start, end, size uint64, sub, root Hash, path []Hash) error {
	if err := checkSubtree(start, end, size); err != nil {
		return err
	}
	if want := subtreeLen(start, end, size); len(path) != want {
		return fmt.Errorf("%w: subtree [%d, %d) of size %d has %d hashes, expected %d", ErrPathLength, start, end, size, len(path), want)
	}
	gotSub, gotRoot := subtreeRoots(start, end, size, sub, path)
	if gotSub != sub || gotRoot != root {
		return fmt.Errorf("%w: subtree [%d, %d) of size %d: got %v in %v, expected %v in %v", ErrRoot, start, end, size, gotSub, gotRoot, sub, root)
	}
	return nil
}

// lastNode returns the level of the last node of a subtree that is a node of the whole tree too,
// and whether that is all of the subtree.
func lastNode(start, end, size uint64) (level int, whole bool) {
	if n := end - start; n&(n-1) == 0 || end == size {
		return bits.Len64(start ^ (end - 1)), true
	}
	return bits.TrailingZeros64(end), false
}

// subtreeLen returns the number of hashes that prove a subtree: at most 65.
func subtreeLen(start, end, size uint64) int {
	l, whole := lastNode(start, end, size)
	n := InclusionLen((end-1)>>l, (size-1)>>l+1)
	if !whole {
		n++ // that node's own hash
	}
	return n
}

// subtreeRoots folds a path of the right length into the hash of the subtree and the root.
func subtreeRoots(start, end, size uint64, sub Hash, path []Hash) (gotSub, gotRoot Hash) {
	l, whole := lastNode(start, end, size)
	first, at, last := start>>l, (end-1)>>l, (size-1)>>l
	if !whole {
		sub, path = path[0], path[1:]
	}
	gotSub, gotRoot = sub, sub
	for _, sibling := range path {
		if at&1 == 0 && at == last { // climb the right edge to the next left sibling
			l := bits.TrailingZeros64(at)
			first, at, last = first>>l, at>>l, last>>l
		}
		if at&1 == 1 {
			if at > first { // a left sibling that lies in the subtree too
				gotSub = NodeHash(sibling, gotSub)
			}
			gotRoot = NodeHash(sibling, gotRoot)
		} else {
			gotRoot = NodeHash(gotRoot, sibling)
		}
		first, at, last = first>>1, at>>1, last>>1
	}
	return gotSub, gotRoot
}
