// Package ctype has the rules for letter case and classes of characters, which PostgreSQL calls LC_CTYPE.
//
// Stored indexes depend on a rule, so a rule never changes. Its data is a file in this package, and nothing here uses
// the tables of package unicode, which follow the version of Go. A later version of Unicode is a new rule.
//
//	ctype.Unicode15.Upper("müller") // MÜLLER
//	ctype.C.Upper("müller")         // MüLLER
package ctype

import (
	"strings"
	"unicode/utf8"
)

// Rule is the name of a rule, as the catalogue stores it. Except for [Rule.Known], its methods require a known one.
type Rule string

// The rules.
const (
	// C knows only the letters of ASCII.
	C Rule = ""
	// Unicode15 is the locale C.UTF-8 of the GNU C library, over the characters of Unicode 15.0.
	Unicode15 Rule = "unicode-15.0"
)

// Known reports whether this program has the rule.
func (r Rule) Known() bool { return r == C || r == Unicode15 }

// Locale returns PostgreSQL's name for the rule.
func (r Rule) Locale() string {
	if r == C {
		return "C"
	}
	return "C.UTF-8"
}

// OfLocale returns the rule that a vault gets when it chooses a locale.
func OfLocale(name string) (r Rule, known bool) {
	switch C.Lower(name) {
	case "c", "posix":
		return C, true
	case "c.utf-8", "c.utf8":
		return Unicode15, true
	}
	return C, false
}

// LowerRune returns the small letter of a character, or the character itself.
func (r Rule) LowerRune(c rune) rune {
	switch {
	case 'A' <= c && c <= 'Z':
		return c + 'a' - 'A'
	case c <= lastASCII || r == C:
		return c
	}
	return unicode15().lower.of(c)
}

// UpperRune returns the capital of a character, or the character itself.
func (r Rule) UpperRune(c rune) rune {
	switch {
	case 'a' <= c && c <= 'z':
		return c + 'A' - 'a'
	case c <= lastASCII || r == C:
		return c
	}
	return unicode15().upper.of(c)
}

// Lower maps each character by itself, so the result has as many characters.
func (r Rule) Lower(text string) string { return mapRunes(r.LowerRune, text) }

// Upper maps each character by itself, so ß stays as it is.
func (r Rule) Upper(text string) string { return mapRunes(r.UpperRune, text) }

// Initcap gives each run of letters and digits a capital and then small letters.
func (r Rule) Initcap(text string) string {
	inWord := false
	return mapRunes(func(c rune) rune {
		if inWord {
			c = r.LowerRune(c)
		} else {
			c = r.UpperRune(c)
		}
		inWord = r.IsAlnum(c)
		return c
	}, text)
}

// mapRunes is [strings.Map], but keeps bytes that are not UTF-8.
func mapRunes(to func(rune) rune, text string) string {
	var b strings.Builder
	b.Grow(len(text))
	for text != "" {
		c, size := utf8.DecodeRuneInString(text)
		if mapped := to(c); mapped == utf8.RuneError {
			b.WriteString(text[:size])
		} else {
			b.WriteRune(mapped)
		}
		text = text[size:]
	}
	return b.String()
}

// IsAlnum reports whether a character is a letter or a digit.
func (r Rule) IsAlnum(c rune) bool {
	if c <= lastASCII || r == C {
		return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
	}
	return unicode15().classes["alpha"].Has(c)
}
