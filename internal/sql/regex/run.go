package regex

import (
	"context"
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

// matcher runs an automaton over one text.
type matcher struct {
	*Regexp
	ctx   context.Context
	err   error // of ctx; from then on no result counts
	steps int
	text  string
	found []int // the match that is being divided

	direction int
	goal      int32 // the state at which this run stops
	at        int   // in text
	arrived   int   // where the earliest thread began that is now at the goal; -1: none is
	threads   []thread
	spare     []thread
	stack     []int32
	round     int   // counts the positions of all runs
	seen      []int // by state: the last round that reached it
}

// thread waits for a character. Threads are in the order of their starts.
type thread struct {
	edge  int32
	start int
}

// Find returns up to limit matches. Each has the byte offsets of its start and end, and then those of each group, which
// are -1 for a group that took no part. An empty match can directly follow another match. The only error is that of ctx.
func (re *Regexp) Find(ctx context.Context, text string, limit int) (all [][]int, err error) {
	m := &matcher{Regexp: re, ctx: ctx, text: text, seen: make([]int, len(re.first))}
	for from := 0; from <= len(text) && len(all) < limit; {
		start, end := m.search(from)
		if start < 0 {
			break
		}
		m.found = slices.Repeat([]int{-1}, 2+2*re.Groups)
		m.found[0], m.found[1] = start, end
		m.divide(re.root, start, end)
		if all, from = append(all, m.found), end; start == end {
			_, size := utf8.DecodeRuneInString(text[end:])
			from += max(size, 1)
		}
	}
	return all, m.err
}

// Matches reports whether there is a match. The only error is that of ctx.
func (re *Regexp) Matches(ctx context.Context, text string) (bool, error) {
	m := &matcher{Regexp: re, ctx: ctx, text: text, seen: make([]int, len(re.first))}
	for m.begin(forward, m.root.exit, 0); m.err == nil; m.step() {
		if m.reach(m.root.entry, m.at); m.arrived >= 0 || m.at == len(text) {
			break
		}
	}
	return m.arrived >= 0, m.err
}

// search returns the preferred one of the matches that start first, or -1.
func (m *matcher) search(from int) (start, end int) {
	start = -1
	for m.begin(forward, m.root.exit, from); m.err == nil; m.step() {
		if start < 0 {
			m.reach(m.root.entry, m.at)
		}
		if m.arrived >= 0 {
			start, end = m.arrived, m.at
			m.threads = slices.DeleteFunc(m.threads, func(t thread) bool {
				return t.start > start || t.start == start && m.root.prefers == shortest
			})
		}
		if m.at == len(m.text) || start >= 0 && len(m.threads) == 0 {
			break
		}
	}
	return start, end
}

// run follows all paths from one state to another, from one position towards another. It calls visit at each position
// while a path is alive, until that returns false.
func (m *matcher) run(direction int, state, goal int32, from, to int, visit func() bool) {
	m.begin(direction, goal, from)
	for m.reach(state, from); visit() && m.at != to && len(m.threads) > 0 && m.err == nil; {
		m.step()
	}
}

func (m *matcher) begin(direction int, goal int32, at int) {
	m.direction, m.goal, m.at, m.arrived, m.threads = direction, goal, at, -1, m.threads[:0]
	m.round++
}

// isAt reports whether some path is at a state now.
func (m *matcher) isAt(state int32) bool { return m.seen[state] == m.round }

// step moves all threads over one character.
func (m *matcher) step() {
	r, size := utf8.DecodeRuneInString(m.text[m.at:])
	if m.direction == backward {
		r, size = utf8.DecodeLastRuneInString(m.text[:m.at])
		size = -size
	}
	m.threads, m.spare = m.spare, m.threads
	m.begin(m.direction, m.goal, m.at+size)
	for _, t := range m.spare {
		e := &m.edges[t.edge]
		if i, isBound := slices.BinarySearch(e.test.ranges, r); isBound || i%2 == 1 {
			m.reach(e.to[m.direction], t.start)
		}
	}
}

// reach follows the edges from a state that take no character.
func (m *matcher) reach(state int32, start int) {
	for m.stack = append(m.stack, state); len(m.stack) > 0; {
		state, m.stack = m.stack[len(m.stack)-1], m.stack[:len(m.stack)-1]
		if m.steps++; m.steps%(1<<16) == 0 {
			m.err = m.ctx.Err()
		}
		if m.isAt(state) {
			continue
		}
		if m.seen[state] = m.round; state == m.goal {
			m.arrived = start
			continue
		}
		for i := m.first[state][m.direction]; i != 0; i = m.edges[i].next[m.direction] {
			if e := &m.edges[i]; e.test != nil && e.test.op == character {
				m.threads = append(m.threads, thread{i, start})
			} else if e.test == nil || m.holds(e.test.asserts) {
				m.stack = append(m.stack, e.to[m.direction])
			}
		}
	}
}

func (m *matcher) holds(asserted syntax.EmptyOp) bool {
	before, after := m.wordOrNot(utf8.DecodeLastRuneInString(m.text[:m.at])), m.wordOrNot(utf8.DecodeRuneInString(m.text[m.at:]))
	return syntax.EmptyOpContext(before, after)&asserted != 0
}

// wordOrNot replaces a letter by one that package syntax knows as such. It returns -1 at either end of the text.
func (m *matcher) wordOrNot(c rune, size int) rune {
	switch {
	case size == 0:
		return -1
	case m.rule.IsAlnum(c):
		return 'a'
	}
	return c
}
