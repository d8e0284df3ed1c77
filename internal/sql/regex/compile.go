package regex

import (
	"slices"

	"graven/internal/sql/ctype"
)

// Regexp is a compiled pattern. It is safe for concurrent use.
type Regexp struct {
	Groups int

	lazy  bool // it has a non-greedy quantifier
	rule  ctype.Rule
	root  *fragment
	edges []edge
	first [][2]int32 // by state and direction: its first edge, or 0
}

const (
	forward = iota
	backward
)

type edge struct {
	test *node    // a character or an assertion; nil: the edge is always open
	to   [2]int32 // by direction
	next [2]int32 // by direction: another edge from the same state, or 0
}

// fragment is one copy of a subexpression in the automaton. None of its edges leads to its entry or leaves its exit.
type fragment struct {
	*node
	entry, exit int32
	inner       []fragment // its parts, or the copies that a repeat needs; nil if it has no group
}

// Compile takes a pattern that package regexp has accepted, which limits its size and depth. The pattern has no flags,
// and its dot matches every character. With fold, letter case is ignored.
func Compile(pattern string, fold bool, rule ctype.Rule) (*Regexp, error) {
	p := &parser{rest: pattern, fold: fold, rule: rule}
	tree := p.alternatives()
	if p.err != nil {
		return nil, p.err
	}
	re := &Regexp{Groups: p.groups, lazy: p.lazy, rule: rule, edges: make([]edge, 1, 2*len(pattern)+2)}
	root := re.build(tree, re.newState())
	re.root = &root
	return re, nil
}

func (re *Regexp) newState() int32 {
	re.first = append(re.first, [2]int32{})
	return int32(len(re.first) - 1)
}

func (re *Regexp) connect(from, to int32, test *node) int32 {
	number := int32(len(re.edges))
	re.edges = append(re.edges, edge{test, [2]int32{to, from}, [2]int32{re.first[from][forward], re.first[to][backward]}})
	re.first[from][forward], re.first[to][backward] = number, number
	return to
}

// build adds a subexpression after a state from which no other edge leaves.
func (re *Regexp) build(n *node, entry int32) fragment {
	f := fragment{node: n, entry: entry, exit: entry}
	add := func(part *node, entry int32) (exit int32) {
		inner := re.build(part, entry)
		if n.captures {
			f.inner = append(f.inner, inner)
		}
		return inner.exit
	}
	after := func(state int32) int32 { return re.connect(state, re.newState(), nil) }
	switch n.op {
	case character, assertion:
		f.exit = re.connect(entry, re.newState(), n)
	case sequence, group:
		for _, part := range n.parts {
			f.exit = add(part, f.exit)
		}
	case choice:
		f.exit = re.newState()
		for _, part := range n.parts {
			re.connect(add(part, after(entry)), f.exit, nil)
		}
	case repeat:
		f.exit = re.newState()
		at, last := entry, entry
		for i := range max(n.min, n.max, 1) {
			if i >= n.min {
				re.connect(at, f.exit, nil)
			}
			last = after(at)
			at = add(n.parts[0], last)
		}
		if re.connect(at, f.exit, nil); n.max == unbounded {
			re.connect(at, last, nil)
		}
	}
	return f
}

// AgreesWithRegexp reports whether package regexp is certain to find the same matches and groups, in its
// leftmost-longest mode. Stored indexes depend on this answer, so it must not change for any pattern.
func (re *Regexp) AgreesWithRegexp() bool {
	return !re.lazy && !re.root.canBeEmpty() && (re.Groups == 0 || !re.root.branches())
}

func (n *node) canBeEmpty() bool {
	switch {
	case n.op == character:
		return false
	case n.op == choice:
		return slices.ContainsFunc(n.parts, (*node).canBeEmpty)
	}
	return n.op == repeat && n.min == 0 || !slices.ContainsFunc(n.parts, func(part *node) bool { return !part.canBeEmpty() })
}

// branches reports whether a subexpression has alternatives, or repeats more than a character.
func (n *node) branches() bool {
	return n.op == choice || n.op == repeat && n.parts[0].op != character || slices.ContainsFunc(n.parts, (*node).branches)
}
