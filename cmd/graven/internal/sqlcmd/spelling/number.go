// Package spelling reads numbers and dates as people and spreadsheets write them, and returns them
// as SQL reads them in every locale.
//
// One text can have several readings: 1,234 depends on the decimal mark, and 03/04/2021 on the order
// of day and month. Each function here takes the convention as an argument and never guesses.
// [Evidence] collects which conventions fit all values of a column.
//
//	text, traits := spelling.Number("1.234,50", spelling.Comma) // "1234.50", Fraction|Grouped
package spelling

import (
	"strings"
	"unicode/utf8"
)

// Traits are the properties of a spelling that affect which SQL type can hold it.
type Traits uint16

// The traits of numbers and dates.
const (
	// Doubtful: a number or date only if its column is known to be one, such as 007, +49 or (12).
	Doubtful  Traits = 1 << iota
	Fraction         // has a decimal mark or an exponent
	Grouped          // has thousands separators other than commas, as addresses and phone numbers do
	Long             // has more digits than a bigint always holds
	Timed            // has a time of day
	Daytime          // has a time other than midnight
	Offset           // has a UTC offset
	Shifted          // has a UTC offset other than zero
	Local            // has no UTC offset
	ShortYear        // has a year of two digits
	Parts            // has commas, points or spaces between thousands and no decimal mark, so it may be a list or an address
	Padded           // has a leading zero, as codes do
	Marked           // has a decimal mark
	Negative         // begins with a minus sign
	Money            // has a currency
	Percent          // has a percent sign
)

// The decimal marks.
const (
	Point = iota
	Comma
)

// Number returns the number that text spells with this decimal mark, or "" if it spells none.
// The number is without its unit; see [CutUnit].
func Number(text string, mark int) (number string, traits Traits) {
	text, unit := CutUnit(text)
	if whole := strings.TrimRight(text, "-–—"); whole != text && len(whole) > 1 && strings.HasSuffix(whole, ".,"[mark:mark+1]) { // the price 9,- has no cents
		text = whole + "00"
	}
	text, sign, traits := cutSign(text)
	if unit == "%" {
		traits |= Percent
	} else if unit != "" {
		traits |= Money
	}
	if text == "" || text[0] > '9' {
		if word := strings.ToLower(text); word == "nan" || word == "inf" || word == "infinity" {
			return sign + text, Doubtful | Fraction
		}
		return "", 0
	}
	exponent := ""
	if i := strings.IndexAny(text, "eE"); i > 0 {
		text, exponent = text[:i], text[i:]
		digits := strings.TrimPrefix(strings.TrimPrefix(exponent[1:], "+"), "-")
		if !allDigits(digits) || len(exponent)-len(digits) > 2 {
			return "", 0
		}
		if traits |= Fraction; len(exponent)-len(digits) == 1 && allDigits(text) {
			traits |= Doubtful // 12E3 is as likely a code
		}
	}
	whole, fraction, marked := strings.Cut(text, ".,"[mark:mark+1])
	if marked && fraction == "" {
		traits |= Doubtful
	} else if marked && !allDigits(fraction) {
		return "", 0
	}
	if !allDigits(whole) && (whole != "" || fraction == "") {
		var separator rune
		if whole, separator = ungroup(whole, rune(",."[mark])); whole == "" || exponent != "" {
			return "", 0
		} else if separator != ',' {
			traits |= Grouped
		}
		if !marked && strings.ContainsRune(",. ", separator) {
			traits |= Parts
		}
	}
	if len(whole) > 1 && whole[0] == '0' {
		traits |= Doubtful | Padded
	}
	if len(whole) > 18 {
		traits |= Long
	}
	if fraction != "" {
		return sign + whole + "." + fraction + exponent, traits | Fraction | Marked
	}
	return sign + whole + exponent, traits
}

// cutSign removes a sign, also in the forms that accountants use.
func cutSign(text string) (rest, sign string, traits Traits) {
	for _, minus := range [...]string{"-", "−", "'-"} { // -o csv writes the last
		if rest, found := strings.CutPrefix(text, minus); found {
			return rest, "-", Negative
		}
	}
	if rest, found := strings.CutPrefix(text, "+"); found {
		return rest, "", Doubtful
	}
	if rest, found := strings.CutSuffix(text, "-"); found {
		return rest, "-", Doubtful
	}
	if len(text) > 2 && text[0] == '(' && text[len(text)-1] == ')' {
		return text[1 : len(text)-1], "-", Doubtful
	}
	return text, "", 0
}

// ungroup removes thousands separators: the given one, a space or an apostrophe. It returns "" unless
// they separate groups of three digits.
func ungroup(text string, usual rune) (digits string, separator rune) {
	first := len(text) - len(strings.TrimLeft(text, "0123456789"))
	separator, _ = utf8.DecodeRuneInString(text[first:])
	if first == 0 || first > 3 || text[0] == '0' || separator != usual && !strings.ContainsRune(" \u00a0\u202f\u2009'’", separator) {
		return "", 0
	}
	groups := strings.Split(text, string(separator))
	for _, group := range groups[1:] {
		if len(group) != 3 || !allDigits(group) {
			return "", 0
		}
	}
	return strings.Join(groups, ""), separator
}

func allDigits(text string) bool {
	for i := range len(text) {
		if text[i] < '0' || text[i] > '9' {
			return false
		}
	}
	return text != ""
}
