package regex

import (
	"errors"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/ctype"
)

// Package syntax knows only the classes of ASCII, and folds case by Go's own tables. So under any rule but [ctype.C],
// this file reads the atoms that match one character.

// ruledRanges is [parser.ranges] under such a rule, and also applies the case flag.
func (p *parser) ruledRanges() ctype.Set {
	if p.takes(".") {
		return ctype.Set{0, utf8.MaxRune}
	}
	if !p.takes("[") {
		if class, is := p.classEscape(); is {
			return class
		}
		return p.casesOf(p.character())
	}
	negated := p.takes("^")
	var members [][]rune
	seen := map[string]bool{} // a class has a thousand bounds, and a pattern may repeat it as often
	for first := true; p.rest != "" && (first || !p.takes("]")); first = false {
		before := p.rest
		member := p.member()
		if text := before[:len(before)-len(p.rest)]; !seen[text] {
			seen[text], members = true, append(members, member)
		}
	}
	if negated {
		return ctype.Union(members...).Complement()
	}
	return ctype.Union(members...)
}

// member reads a class, a range or a character in brackets.
func (p *parser) member() ctype.Set {
	if name, rest, closed := strings.Cut(p.rest, ":]"); closed && strings.HasPrefix(name, "[:") {
		p.rest = rest
		return p.class(strings.CutPrefix(name[len("[:"):], "^"))
	}
	if class, is := p.classEscape(); is {
		return class
	}
	low := p.character()
	if strings.HasPrefix(p.rest, "-]") || !p.takes("-") {
		return p.casesOf(low)
	}
	high := p.character()
	if p.fold {
		return ctype.Union(ctype.Set{low, high}, p.rule.OtherCases(low, high))
	}
	return ctype.Set{low, high}
}

func (p *parser) class(name string, negated bool) ctype.Set {
	if p.fold && (name == "lower" || name == "upper") {
		name = "alpha"
	}
	class := p.rule.Class(name)
	if class == nil {
		p.err = errors.New("invalid character class")
	}
	if negated {
		return class.Complement()
	}
	return class
}

// classEscape reads \d, \s, \w or one of their complements.
func (p *parser) classEscape() (class ctype.Set, is bool) {
	for _, e := range [...]struct{ escape, complement, name string }{{`\d`, `\D`, "digit"}, {`\s`, `\S`, "space"}, {`\w`, `\W`, "word"}} {
		if negated := p.takes(e.complement); negated || p.takes(e.escape) {
			return p.class(e.name, negated), true
		}
	}
	return nil, false
}

// character reads one character, which may be written as an escape.
func (p *parser) character() rune {
	c, size := utf8.DecodeRuneInString(p.rest)
	if c == '\\' {
		size = max(size, len(classOrEscape().FindString(p.rest)))
		if re, err := syntax.Parse(p.rest[:size], syntax.Perl); err == nil && re.Op == syntax.OpLiteral {
			c = re.Rune[0]
		} else {
			p.err = errors.New(`invalid escape \ sequence`)
		}
	}
	p.rest = p.rest[size:]
	return c
}

// casesOf returns what a single character matches. If case is ignored, that is its small letter and its capital. As in
// PostgreSQL, a letter in title case, such as ǅ, then does not match itself.
func (p *parser) casesOf(c rune) ctype.Set {
	if !p.fold {
		return ctype.Set{c, c}
	}
	lower, upper := p.rule.LowerRune(c), p.rule.UpperRune(c)
	return ctype.Union(ctype.Set{lower, lower}, ctype.Set{upper, upper})
}
