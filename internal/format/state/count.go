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
		return c.live(), nil
	}
	n, err := p.open(c, &room{keys: new(keyRoom)})
	if err != nil {
		return 0, err
	}
	within := func(l *leaf) uint64 {
		if r.Holds([]byte(l.key)) {
			return l.live()
		}
		return 0
	}
	switch t := n.(type) {
	case *leaf:
		return within(t), nil
	case *pair:
		return within(&t.a) + within(&t.b), nil
	}
	t := n.(*inner)
	route := t.route.appendTo(nil)
	left, err := p.count(&t.left, r, lo, route)
	if err != nil {
		return 0, err
	}
	right, err := p.count(&t.right, r, route, hi)
	return left + right, err
}
