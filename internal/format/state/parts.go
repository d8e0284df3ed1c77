package state

import (
	"bytes"

	"graven/internal/format/merkle"
)

// Part is a closed subtree or an open leaf of a range proof. Two parts with the same hash have the same leaves.
type Part struct {
	// Range has all stored keys of the part, and no other key of its tree.
	Range
	Hash   merkle.Hash
	Height int
}

// Parts returns the parts of the proof's tree in key order, also those outside its range. The proof must be one of a
// count, and [RangeProof.Verify] must have accepted it for this range.
func (p RangeProof) Parts(r Range) (parts []Part) {
	if len(p.Tree) == 0 {
		return nil
	}
	v := rangeVerifier{r: r, aim: Count, leaves: p.Leaves, read: pathReader{what: "tree", rest: p.Tree, size: len(p.Tree)}}
	var walk func(node *rangePart, closed side, lo, hi []byte)
	walk = func(node *rangePart, closed side, lo, hi []byte) {
		switch {
		case node == nil:
			parts = append(parts, Part{Range{lo, hi}, closed.hash, int(closed.height)})
		case node.leaf != nil:
			parts = append(parts, Part{Range: Range{bytes.Clone(node.leaf.Key), hi}, Hash: node.leaf.Hash()})
		default:
			route := v.route(node)
			walk(node.left, node.sides[0], lo, route)
			walk(node.right, node.sides[1], route, hi)
		}
	}
	walk(v.part(0), side{}, least(r.From[0]), nil)
	return parts
}
