// Package subjects says when two names mean the same data subject (docs/format.md §26.1).
package subjects

import (
	"math/big"
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"
)

var uuidText = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// Same reports whether two names have the same pseudonym.
func Same(a, b string) bool { return a == b || Canonical(a) == Canonical(b) }

// Canonical gives one spelling to the names that programs spell differently. SQL prints a UUID in lower case, and
// macOS decomposes accents. A hold in the other spelling would protect nothing.
func Canonical(subject string) string {
	if len(subject) == 36 && uuidText.MatchString(subject) {
		return strings.ToLower(subject)
	}
	return norm.NFC.String(subject)
}

// Number returns a JSON number without an exponent, and without zeros at the end of its fraction, so that 18.0 is 18.
// Any other text, and a number that is too large or small to name a person, stays as it is.
func Number(text string) string {
	if !decimalText.MatchString(text) {
		return text
	}
	n, _ := new(big.Rat).SetString(text)        // the pattern has checked it
	return WithoutScale(n.FloatString(40 + 99)) // the longest fraction, and the least exponent
}

// WithoutScale returns a decimal number without the zeros at the end of its fraction. It has no limit on the digits.
func WithoutScale(number string) string {
	if !strings.Contains(number, ".") {
		return number
	}
	return strings.TrimSuffix(strings.TrimRight(number, "0"), ".")
}

var decimalText = regexp.MustCompile(`^-?\d{1,40}(\.\d{1,40}|(\.\d{1,40})?[eE][-+]?\d{1,2})$`)
