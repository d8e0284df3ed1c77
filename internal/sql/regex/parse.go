// Package regex finds the matches and groups of a regular expression that PostgreSQL finds.
//
// Package regexp agrees with PostgreSQL on whether a text matches, but not on which part of it does. In PostgreSQL each
// subexpression prefers its longest or its shortest match. The whole match is fixed first. It is then divided among the
// subexpressions from the left, each taking what it prefers while the others can still match the rest.
//
// A pattern becomes one automaton, in which each subexpression has an entry and an exit. To divide a text, the left
// part runs forward and the right part backward, so nothing backtracks.
//
//	re, err := regex.Compile(`(Mr|Mrs) *(.*)`, false, ctype.C)
//	found, err := re.Find(ctx, "Mrs Example", 1) // [[0 11 0 3 4 11]]
package regex

import (
	"cmp"
	"errors"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"graven/internal/sql/ctype"
)

// preference says which of a subexpression's matches at one place wins. Zero means that they have one length.
type preference uint8

const (
	longest preference = 1 << iota
	shortest
)

type operator uint8

const (
	sequence operator = iota
	choice
	repeat
	group
	character
	assertion
)

const unbounded = -1

// node is a subexpression. Package syntax cannot supply the tree, because it merges alternatives and drops parentheses.
type node struct {
	op       operator
	parts    []*node
	min, max int            // of a repeat
	number   int            // of a group
	ranges   []rune         // of a character: pairs of the lowest and the highest
	asserts  syntax.EmptyOp // of an assertion

	prefers  preference
	within   preference // all preferences in it
	captures bool       // it has a group
}

func newNode(op operator, prefers preference, parts ...*node) *node {
	n := &node{op: op, prefers: prefers, within: prefers, captures: op == group}
	for _, part := range parts {
		n.add(part)
	}
	return n
}

func (n *node) add(part *node) {
	n.parts = append(n.parts, part)
	n.prefers, n.within, n.captures = cmp.Or(n.prefers, part.prefers), n.within|part.within, n.captures || part.captures
}

// bracketed matches a class in brackets.
const bracketed = `\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]])*\]`

var (
	classOrEscape = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`(?s)^(?:` + bracketed + `|\\x\{\w+\}|\\0[0-7]{0,2}|\\.)`)
	})
	bounds = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\{(0|[1-9]\d*)(,(0|[1-9]\d*)?)?\}`) })
)

type parser struct {
	rest   string
	fold   bool
	rule   ctype.Rule
	groups int
	lazy   bool
	err    error
}

func (p *parser) takes(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

func (p *parser) alternatives() *node {
	n := p.branch()
	if strings.HasPrefix(p.rest, "|") {
		for n = newNode(choice, longest, n); p.takes("|"); {
			n.add(p.branch())
		}
	}
	return n
}

// branch reads a sequence. Neighbours without groups and without opposite preferences take their text as one part.
func (p *parser) branch() *node {
	n, run := newNode(sequence, 0), newNode(sequence, 0)
	endRun := func() {
		if len(run.parts) > 0 {
			n.add(run)
			run = newNode(sequence, 0)
		}
	}
	more := func() bool { return p.rest != "" && p.rest[0] != '|' && p.rest[0] != ')' }
	for more() {
		if part := p.quantified(p.atom()); part.captures || run.within|part.within == longest|shortest {
			if len(run.parts) == 0 && !more() && part.op == repeat && part.min == 1 && part.max == 1 && part.parts[0].within == 0 {
				part = part.parts[0] // here PostgreSQL forgets the preference of {1,1}
			}
			endRun()
			n.add(part)
		} else {
			run.add(part)
		}
	}
	endRun()
	return n
}

func (p *parser) atom() *node {
	switch {
	case p.takes("(?:"):
		defer p.takes(")")
		return p.alternatives()
	case p.takes("(?"):
		p.err = errors.New("embedded option")
		return &node{}
	case p.takes("("):
		defer p.takes(")")
		p.groups++
		n := &node{op: group, number: p.groups, captures: true}
		n.add(p.alternatives())
		return n
	case p.takes("^"), p.takes(`\A`):
		return &node{op: assertion, asserts: syntax.EmptyBeginText}
	case p.takes("$"), p.takes(`\z`):
		return &node{op: assertion, asserts: syntax.EmptyEndText}
	case p.takes(`\b`):
		return &node{op: assertion, asserts: syntax.EmptyWordBoundary}
	case p.takes(`\B`):
		return &node{op: assertion, asserts: syntax.EmptyNoWordBoundary}
	}
	if p.rule != ctype.C {
		return &node{op: character, ranges: p.ruledRanges()}
	}
	class := &syntax.Regexp{Op: syntax.OpCharClass, Rune: p.ranges()}
	if p.fold {
		FoldASCII(class)
	}
	return &node{op: character, ranges: class.Rune}
}

// ranges reads an atom that matches one character.
func (p *parser) ranges() []rune {
	r, size := utf8.DecodeRuneInString(p.rest)
	if r == '[' || r == '\\' {
		size = max(size, len(classOrEscape().FindString(p.rest)))
	}
	text := p.rest[:size]
	if p.rest = p.rest[size:]; r == '.' {
		return []rune{0, utf8.MaxRune}
	} else if r != '[' && r != '\\' {
		return []rune{r, r}
	}
	re, err := syntax.Parse(text, syntax.Perl)
	switch {
	case err != nil:
		p.err = err
		return nil
	case re.Op == syntax.OpAnyChar:
		return []rune{0, utf8.MaxRune}
	case re.Op == syntax.OpAnyCharNotNL:
		return []rune{0, '\n' - 1, '\n' + 1, utf8.MaxRune}
	case re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase != 0: // [Aa]
		other := unicode.SimpleFold(re.Rune[0])
		return []rune{re.Rune[0], re.Rune[0], other, other}
	case re.Op == syntax.OpLiteral:
		return []rune{re.Rune[0], re.Rune[0]}
	}
	return re.Rune
}

// quantifier reads one. Without one, the bounds are 1.
func (p *parser) quantifier() (low, high int, prefers preference) {
	switch prefers = longest; {
	case p.takes("*"):
		high = unbounded
	case p.takes("+"):
		low, high = 1, unbounded
	case p.takes("?"):
		high = 1
	case strings.HasPrefix(p.rest, "{") && bounds().MatchString(p.rest):
		m := bounds().FindStringSubmatch(p.rest)
		p.takes(m[0])
		low, _ = strconv.Atoi(m[1])
		if high, _ = strconv.Atoi(m[3]); m[2] == "" {
			high, prefers = low, 0
		} else if m[3] == "" {
			high = unbounded
		}
	default:
		return 1, 1, 0
	}
	if p.takes("?") && prefers != 0 {
		prefers, p.lazy = shortest, true
	}
	return low, high, prefers
}

func (p *parser) quantified(atom *node) *node {
	low, high, prefers := p.quantifier()
	switch {
	case high == 0:
		return &node{}
	case low == 1 && high == 1 && prefers == 0:
		return atom
	}
	n := newNode(repeat, prefers, atom)
	n.min, n.max = low, high
	return n
}
