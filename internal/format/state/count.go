package state

// Count returns the number of live keys in a range. It reads the pages on the way to the two ends, and an error says
// that one could not be read.
func (m Map) Count(r Range) (uint64, error) {
	if len(r.From) == 0 {
		return 0, nil
	}
	root := find(m.roots(), r.From[0])
	if root == nil {
		return 0, nil
	}
	return m.pages().count(root, r, least(r.From[0]), nil)
}

// count counts below c, whose keys lie in [lo, hi).
func (p *pages) count(c *child, r Range, lo, hi []byte) (uint64, error) {
	switch {
	case r.outside(lo, hi):
		return 0, nil
	case r.covers(lo, hi):
		return c.live, nil
	}
	n, err := p.follow(c)
	if err != nil || n.height == 0 && !r.Holds(n.key()) {
		return 0, err
	}
	if n.height == 0 {
		return n.live, nil
	}
	left, right, route := n.split()
	before, err := p.count(&left, r, lo, route)
	if err != nil {
		return 0, err
	}
	after, err := p.count(&right, r, route, hi)
	return before + after, err
}
