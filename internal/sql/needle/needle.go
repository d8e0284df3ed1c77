// Package needle says which bytes a line of graven.events must have to meet a condition.
//
// Each function returns groups of needles. A line that meets the condition has one needle of each group, as it is written or with
// the escapes of JSON replaced. No groups say nothing. The functions allow for all that happens between a line and a value: a
// byte that is not UTF-8 becomes U+FFFD, jsonb spells numbers without an exponent, and it has its own white space and escapes.
package needle

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/ctype"
)

const (
	// A search takes needles of so many bytes.
	maxBytes = 1024
	// Each needle costs a pass over the batch, so more than these cost more than parsing.
	maxGroups, maxAlternatives = 4, 32
)

// Groups has groups of needles.
type Groups [][]string

// All returns the groups for conditions that all hold. It keeps those with the longest needles, which are the rarest.
func All(conditions ...Groups) Groups {
	all := slices.Concat(conditions...)
	slices.SortStableFunc(all, func(a, b []string) int { return shortest(b) - shortest(a) })
	return all[:min(len(all), maxGroups)]
}

// Any returns the groups for conditions of which one holds.
func Any(conditions ...Groups) Groups {
	var group []string
	for _, c := range conditions {
		if len(c) == 0 {
			return nil
		}
		group = append(group, All(c)[0]...)
	}
	if len(group) == 0 || len(group) > maxAlternatives {
		return nil
	}
	return Groups{group}
}

func shortest(group []string) int {
	return len(slices.MinFunc(group, func(a, b string) int { return len(a) - len(b) }))
}

// Line is for the column line, if it contains a text.
func Line(text string) (groups Groups) {
	for part := range strings.SplitSeq(strings.ToValidUTF8(text, "\uFFFD"), "\uFFFD") {
		if len(part) > maxBytes {
			part = strings.ToValidUTF8(part[:maxBytes], "")
		}
		if part != "" {
			groups = append(groups, []string{part})
		}
	}
	return All(groups)
}

var plainNumber = regexp.MustCompile(`^-?[0-9]+(?:\.[0-9]+)?$`)

// Field is for a part of the column event, if its text equals a text.
func Field(text string) Groups {
	switch {
	case plainNumber.MatchString(text):
		return number(text)
	case strings.HasPrefix(text, "{"), strings.HasPrefix(text, "["):
		return FieldContains(text)
	}
	return Line(text)
}

// number allows for every spelling of a number. Each has its significant digits, and at most one point among them.
func number(text string) Groups {
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	digits := strings.Trim(strings.ReplaceAll(mantissa, ".", ""), "-0")
	if len(digits) < 2 {
		return Line(digits)
	}
	return Any(Line(digits[:len(digits)/2]), Line(digits[len(digits)/2:]))
}

// FieldContains is for a part of the column event, if its text contains a text. That part may be an object or a number.
func FieldContains(text string) (groups Groups) {
	const longestEscape = len("u001f")
	isSyntax := func(r rune) bool { return r <= ' ' || strings.ContainsRune(`{}[],:"\`, r) }
	for _, word := range strings.FieldsFunc(text, isSyntax) {
		if strings.Trim(word, "0123456789.-") == "" {
			continue
		}
		mayEndEscape := len(word) - len(strings.TrimLeft(word, "0123456789abcdefnrtu"))
		groups = append(groups, Line(word[min(mayEndEscape, longestEscape):])...)
	}
	return All(groups)
}

// Document is for a part of the column event, if it equals or contains a jsonb value.
func Document(text string) Groups { return ofDocument(text, number) }

// ofDocument returns the needles of the strings and numbers in a JSON text. It takes those of the names only if there are no others,
// because a line that is not JSON may have a value without its name.
func ofDocument(text string, ofNumber func(string) Groups) Groups {
	var names, values Groups
	tokens := json.NewDecoder(strings.NewReader(text))
	tokens.UseNumber()
	for token, err := tokens.Token(); err == nil; token, err = tokens.Token() {
		switch token := token.(type) {
		case string:
			if strings.HasPrefix(strings.TrimLeft(text[tokens.InputOffset():], " \t\r\n"), ":") {
				names = append(names, Line(token)...)
			} else {
				values = append(values, Line(token)...)
			}
		case json.Number:
			values = append(values, ofNumber(string(token))...)
		}
	}
	if len(values) == 0 {
		return All(names)
	}
	return All(values)
}

// Like is for a text that matches a pattern of LIKE, whose escape character is the backslash. contains is [Line] or [FieldContains].
func Like(pattern string, contains func(string) Groups) (groups Groups) {
	var literal []byte
	for escaped := false; pattern != ""; {
		r, size := utf8.DecodeRuneInString(pattern)
		switch {
		case !escaped && r == '\\':
			escaped = true
		case !escaped && (r == '%' || r == '_'):
			groups, literal = append(groups, contains(string(literal))...), literal[:0]
		default:
			literal, escaped = append(literal, pattern[:size]...), false
		}
		pattern = pattern[size:]
	}
	return All(groups, contains(string(literal)))
}

// Caseless returns contains for ILIKE. Its needles are for a search that ignores the case of ASCII. They avoid other letters, and
// also i and k, which are the small letters of U+0130 and U+212A too.
func Caseless(contains func(string) Groups) func(string) Groups {
	return func(text string) (groups Groups) {
		for _, part := range strings.FieldsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf || strings.ContainsRune("iIkK", r) }) {
			groups = append(groups, contains(ctype.C.Lower(part))...)
		}
		return All(groups)
	}
}
