// Package csvcell writes the cells of CSV files so that a spreadsheet neither evaluates nor converts them. A cell that is
// at risk gets an apostrophe before it, and removing one apostrophe restores every cell.
//
// Audit packages and graven -o csv share it. Verifiers compare a package's bytes, so the rules are frozen (docs/format.md §31.11).
//
//	line = csvcell.OfColumn("text").Append(line, "007") // '007
package csvcell

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// A Kind says what a spreadsheet should make of a cell.
type Kind int

// The kinds of cells.
const (
	Typed  Kind = iota // whatever it looks like, except a formula; before version 4, every cell
	Text               // text
	Number             // a number
)

var (
	numberType = regexp.MustCompile(`^(?:smallint|integer|bigint|real|double precision|numeric(?:\([-0-9,]*\))?)$`)
	otherType  = regexp.MustCompile(`^(?:boolean|date|time|interval)[^\[]*$`)
	finite     = regexp.MustCompile(`^-?[0-9]+(?:\.[0-9]+)?(?:e[-+]?[0-9]+)?$`)
)

// OfColumn returns the kind of the values of an SQL type.
func OfColumn(sqlType string) Kind {
	switch {
	case numberType.MatchString(sqlType):
		return Number
	case otherType.MatchString(sqlType):
		return Typed
	}
	return Text
}

// Both patterns are for lower case.
var (
	constant = regexp.MustCompile(`^(?:true|false|#n/a|#[a-z/0]+[!?]|\\\.) *$`) // \. ends the input of psql's \copy
	quantity = regexp.MustCompile(`^(?:[ $%'()+,./:0-9\x{a0}\x{a2}-\x{a5}\x{202f}\x{20a0}-\x{20cf}\x{2212}\x{ff10}-\x{ff19}-]|[0-9.]e[-+]?[0-9]|[0-9]t[0-9]|[ap]m` +
		`|jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?` +
		`|(?:mon|fri|sun)(?:day)?|tue(?:sday)?|wed(?:nesday)?|thu(?:rsday)?|sat(?:urday)?)+$`)
)

// maxQuantity is the most characters of a text that counts as a value. A spreadsheet's largest number has 309 digits.
const maxQuantity = 400

// hasForeignLetter spares most texts the patterns: only the name of an error can have one of these letters.
func hasForeignLetter(s string) bool { return s[0] != '#' && strings.ContainsAny(s, "kqxzKQXZ_") }

// looksLikeValue reports whether a spreadsheet could turn a text into a number, a date, a time, a truth value or an error.
func looksLikeValue(s string) bool {
	if s == "" || len(s) > maxQuantity*utf8.UTFMax || hasForeignLetter(s) || utf8.RuneCountInString(s) > maxQuantity {
		return false
	}
	s = strings.Map(lowerASCII, s)
	return constant.MatchString(s) || strings.ContainsFunc(s, isDigit) && quantity.MatchString(s)
}

func isDigit(r rune) bool { return '0' <= r && r <= '9' || 0xff10 <= r && r <= 0xff19 }

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}

// mayBeginFormula reports whether a spreadsheet could take a cell that begins with r for a formula, at once or after it
// has dropped leading blanks. The apostrophe is among them, so that the guard can be removed again.
func mayBeginFormula(r rune) bool {
	return r <= ' ' || 0x2000 <= r && r <= 0x200f ||
		strings.ContainsRune("'=+-@\u0085\u00a0\u1680\u2028\u2029\u202f\u205f\u3000\ufeff\uff0b\uff0d\uff1d\uff20", r)
}

// guards reports whether a cell gets an apostrophe before it.
func (k Kind) guards(s string) bool {
	if first, _ := utf8.DecodeRuneInString(s); s != "" && mayBeginFormula(first) {
		return k != Number || !finite.MatchString(s)
	}
	return k == Text && looksLikeValue(s)
}

// Append appends a cell of a CSV file. An empty text is quoted, so it differs from an absent one.
func (k Kind) Append(dst []byte, s string) []byte {
	if k.guards(s) {
		s = "'" + s
	}
	if s != "" && !strings.ContainsAny(s, "\",;\t\r\n") {
		return append(dst, s...)
	}
	return append(append(append(dst, '"'), strings.ReplaceAll(s, `"`, `""`)...), '"')
}
