// Package subjects says when two names mean the same data subject (docs/format.md §26.1).
package subjects

import (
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
