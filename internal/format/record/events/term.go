package events

// This file decides whether a term holds for an event, or that the line does not tell (docs/format.md §54.4).

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"graven/internal/util/lazy"
)

// ErrUndecided means that a search cannot tell whether it has left out a match. The stream is not damaged.
var ErrUndecided = errors.New("the search cannot be decided")

// outcome is ordered, so that "and" is the minimum and "or" the maximum.
type outcome uint8

const (
	fails outcome = iota
	undecided
	holds
)

// term is a condition, or a text if it has no field.
type term struct {
	field   *watchedField
	value   []byte
	negated bool

	written string
	isASCII bool // written is
	// met is nil unless the condition looks like an expression. It is set once the condition has held for a match.
	met *atomic.Bool
}

var (
	// malformed has blanks or quotation marks around the field or the value, or another operator.
	malformed = lazy.Regexp(`(?s)^[ \t\r\n"']|^[^=]*[ \t\r\n"'<>~:]!?=|^[^=]*=(?:[ \t\r\n=]|".*"$|'.*'$|“.*”$)|[ \t\r\n]$`)
	// likeExpression has a path, a wildcard, an operator, a list or a further condition. Real fields and values have those too.
	likeExpression = lazy.Regexp(`(?s)^\$?\.|\*|^[^=]*(?:\[|=(?:[~<>]|.*(?:\w[,|]\w| OR | \|\|? )|[^=]*[ ,;&][\w.]+ ?!?=))`)
)

func checkCondition(text string) error {
	if malformed().MatchString(text) {
		return fmt.Errorf("condition %.80q: expected FIELD=VALUE or FIELD!=VALUE, without blanks or quotation marks around either, and no other operator; "+
			"if the value itself has those, search for it as a text", text)
	}
	return nil
}

// CheckMet returns an error that matches [ErrUndecided] if a condition looks like an expression, such as user=a*, and has held for
// no match. Call it after the last batch, with the tally of all.
func (s *Search) CheckMet(t *Tally) error {
	for _, c := range s.expressions {
		if !c.met.Load() && t.Events > 0 {
			return fmt.Errorf("%w: no match has exactly %.80q, and a condition has no wildcards, lists or operators; "+
				"give each condition or alternative by itself, or search for a text", ErrUndecided, c.written)
		}
	}
	return nil
}

func (t *term) undecidedError(e *Event) error {
	if t.field != nil && utf8.Valid(e.Line) {
		return fmt.Errorf("%w: the line has the value of %.80q, but not in a field of JSON or logfmt; search for the value as a text, with --text", ErrUndecided, t.written)
	}
	return fmt.Errorf("%w: the line may match %.80q, but is not UTF-8; search for a part in ASCII as a text, with --text", ErrUndecided, t.written)
}

// savedHolds applies the rules of a saved proof, which never change.
func (t *term) savedHolds(e *Event) bool {
	if t.field == nil {
		return e.contains(t.value)
	}
	return t.field.visit(e, t.equals) != t.negated
}

func (t *term) equals(value []byte) bool { return string(textOf(value)) == string(t.value) }

func (t *term) judge(e *Event) outcome {
	o := t.lookIn(e)
	if o != holds && !t.isASCII && !utf8.Valid(e.Line) {
		if o = max(o, t.lookIn(&Event{Line: fromLatin1(e.Line)})); o == fails && t.mayHaveEncoded(e) {
			o = undecided
		}
	}
	if t.negated {
		return holds - o
	}
	return o
}

func (t *term) lookIn(e *Event) outcome {
	switch {
	case (t.field == nil || !e.IsJSON()) && !hasText(e.Line, t.value):
		return fails
	case t.field == nil || t.field.visit(e, t.equals):
		return holds
	case e.IsJSON() || len(t.value) == 0 || e.converted().complete || !mayHide(e.Line, t.field.name, t.value):
		return fails
	}
	return undecided
}

// mayHaveEncoded reports whether a line that is not UTF-8 may have the value in an encoding other than Latin-1.
func (t *term) mayHaveEncoded(e *Event) bool {
	isC1 := func(c byte) bool { return c >= 0x80 && c < 0xa0 } // Latin-1 has no letters there
	if !bytes.ContainsFunc(t.value, func(r rune) bool { return r > 0xff }) && !slices.ContainsFunc(e.Line, isC1) {
		return false
	}
	wanted := outline(t.value, true)
	if t.field == nil || !e.IsJSON() {
		return bytes.Contains(outline(e.Line, false), wanted)
	}
	return t.field.visit(e, func(value []byte) bool { return bytes.Equal(outline(textOf(value), false), wanted) })
}

// outline replaces each run of bytes outside ASCII by one. That byte tells whether the run may be in another encoding: any run of
// a term, and one of a line that does not begin with a character of UTF-8.
func outline(text []byte, isTerm bool) (out []byte) {
	for i, c := range text {
		if c < utf8.RuneSelf {
			out = append(out, c)
		} else if i == 0 || text[i-1] < utf8.RuneSelf {
			mark := byte(0x81)
			if _, size := utf8.DecodeRune(text[i:]); isTerm || size == 1 {
				mark = 0x80
			}
			out = append(out, mark)
		}
	}
	return out
}

func fromLatin1(line []byte) (text []byte) {
	for _, c := range line {
		text = utf8.AppendRune(text, rune(c))
	}
	return text
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}
