package state

// Routes returns the routing keys that the proof of a range spells out. Each is the beginning of a key of the tree, which may
// be outside the range. It verifies nothing, and returns none for a malformed tree.
func (p RangeProof) Routes(r Range, aim Aim) (routes [][]byte) {
	v := rangeVerifier{r: r, aim: aim, leaves: p.Leaves, read: pathReader{what: "tree", rest: p.Tree, size: len(p.Tree)}}
	var collect func(*rangePart)
	collect = func(part *rangePart) {
		if part == nil || part.leaf != nil {
			return
		}
		if part.before == nil || part.after == nil {
			routes = append(routes, v.route(part))
		}
		collect(part.left)
		collect(part.right)
	}
	if root := v.part(0); v.read.err == nil {
		collect(root)
	}
	return routes
}
