package regex

import "slices"

// divide finds the groups of a fragment that matches exactly the text from start to end.
func (m *matcher) divide(f *fragment, start, end int) {
	if !f.captures || m.err != nil {
		return
	}
	switch f.op {
	case group:
		m.found[2*f.number], m.found[2*f.number+1] = start, end
		m.divide(&f.inner[0], start, end)
	case choice:
		if i := slices.IndexFunc(f.inner, func(part fragment) bool { return m.matches(&part, start, end) }); i >= 0 {
			m.divide(&f.inner[i], start, end)
		}
	case sequence:
		for i := range f.inner {
			part, middle := &f.inner[i], end
			if i < len(f.inner)-1 {
				middle = m.take(part, start, m.leadingTo(f.exit, part.exit, part.exit, start, end))
			}
			m.divide(part, start, middle)
			start = middle
		}
	case repeat:
		switch once := &f.inner[0]; {
		case f.min > 0:
			m.divide(once, m.lastRequired(f, start, end), end)
		case start < end:
			m.divide(once, m.lastOptional(f, start, end), end)
		case once.prefers != shortest && m.matches(once, start, end):
			m.divide(once, start, end)
		}
	}
}

func (m *matcher) matches(f *fragment, start, end int) bool {
	m.run(forward, f.entry, f.exit, start, end, func() bool { return true })
	return m.at == end && m.isAt(f.exit)
}

// leadingTo reports, for each position from start to end, whether a path from a state there reaches exit at end. Only
// the part of the automaton between entry and exit counts.
func (m *matcher) leadingTo(exit, entry, state int32, start, end int) []bool {
	leads := make([]bool, end-start+1)
	m.run(backward, exit, entry, end, start, func() bool {
		leads[m.at-start] = m.isAt(state)
		return true
	})
	return leads
}

// take returns the end that a fragment prefers among the allowed ones, which are counted from start.
func (m *matcher) take(f *fragment, start int, allowed []bool) int {
	return m.choose(f, start, allowed, func() bool { return m.isAt(f.exit) })
}

// choose runs a fragment, and returns the position that it prefers among the allowed ones at which fits is true.
func (m *matcher) choose(f *fragment, start int, allowed []bool, fits func() bool) int {
	chosen := start + len(allowed) - 1
	m.run(forward, f.entry, f.exit, start, chosen, func() bool {
		if !allowed[m.at-start] || !fits() {
			return true
		}
		chosen = m.at
		return f.prefers != shortest
	})
	return chosen
}

// lastRequired returns the start of the last round of a repeat that needs at least one. The earlier rounds take
// together what the repeat prefers.
func (m *matcher) lastRequired(f *fragment, start, end int) int {
	once := &f.inner[0]
	return m.choose(f, start, m.leadingTo(once.exit, once.entry, once.entry, start, end), func() bool {
		return slices.ContainsFunc(f.inner[f.min-1:], func(last fragment) bool { return m.isAt(last.entry) })
	})
}

// lastOptional returns the start of the last round of a repeat that needs none. Each round takes what the repeated
// subexpression prefers, but not the empty text.
func (m *matcher) lastOptional(f *fragment, start, end int) int {
	var allowed []bool
	for i := 0; ; i++ {
		if i < len(f.inner) {
			allowed = m.leadingTo(f.exit, f.entry, f.inner[i].exit, start, end)
		}
		allowed[0] = false
		next := m.take(&f.inner[0], start, allowed)
		if next == end || m.err != nil {
			return start
		}
		allowed, start = allowed[next-start:], next
	}
}
