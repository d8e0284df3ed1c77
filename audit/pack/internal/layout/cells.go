package layout

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// A cellKind says what a spreadsheet should make of a cell (docs/format.md §31.11).
type cellKind int

const (
	typedCell  cellKind = iota // whatever it looks like, except a formula; before version 4, every cell
	textCell                   // text
	numberCell                 // a number
)

var (
	numberType = regexp.MustCompile(`^(?:smallint|integer|bigint|real|double precision|numeric(?:\([-0-9,]*\))?)$`)
	otherType  = regexp.MustCompile(`^(?:boolean|date|time|interval)[^\[]*$`)
	finite     = regexp.MustCompile(`^-?[0-9]+(?:\.[0-9]+)?(?:e[-+]?[0-9]+)?$`)
)

func kindOfColumn(sqlType string) cellKind {
	switch {
	case numberType.MatchString(sqlType):
		return numberCell
	case otherType.MatchString(sqlType):
		return typedCell
	}
	return textCell
}

// textIn returns the kind of a text in a version of the format.
func textIn(version int) cellKind {
	if version > 3 {
		return textCell
	}
	return typedCell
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

// LooksLikeValue reports whether a spreadsheet could turn a text into a number, a date, a time, a truth value or an error.
func LooksLikeValue(s string) bool {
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
func (k cellKind) guards(s string) bool {
	if first, _ := utf8.DecodeRuneInString(s); s != "" && mayBeginFormula(first) {
		return k != numberCell || !finite.MatchString(s)
	}
	return k == textCell && LooksLikeValue(s)
}

// isMisread reports whether a cell of this kind is spelled differently before version 4.
func (k cellKind) isMisread(s string) bool { return k.guards(s) != typedCell.guards(s) }

// IsMisread reports whether a spreadsheet would take a text for a value, as versions before 4 spell it.
func IsMisread(s string) bool { return textCell.isMisread(s) }

// appendCell appends a cell of a CSV file. An empty text is quoted, so it differs from an absent one.
func (k cellKind) appendCell(dst []byte, s string) []byte {
	if k.guards(s) {
		s = "'" + s
	}
	if s != "" && !strings.ContainsAny(s, "\",;\t\r\n") {
		return append(dst, s...)
	}
	return append(append(append(dst, '"'), strings.ReplaceAll(s, `"`, `""`)...), '"')
}
