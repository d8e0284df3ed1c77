package routes

import (
	"net/http"
	"strings"
)

// The preferences (RFC 7240) by which a client says what it understands. A server ignores unknown ones.
const (
	PreferBoundClass = "graven-bound-class" // a record whose class comes from bindings
	PreferPackage4   = "graven-package-4"   // version 4 of audit packages
	PreferPackage6   = "graven-package-6"   // and version 6
	PreferMoves      = "graven-moves"       // disposals of version 2
	PreferFreeing    = "graven-freeing"     // a class that frees expired clear text although the request does not say so
)

// PreferKnown has the client's newest checkpoint as its value: "VAULT SIZE ROOT".
const PreferKnown = "graven-known"

// Prefers reports whether a request has a preference that takes no value.
func Prefers(h http.Header, preference string) bool {
	value, given := Preference(h, preference)
	return given && value == ""
}

// Preference returns the value of a preference, without its quotes.
func Preference(h http.Header, preference string) (value string, given bool) {
	for token := range strings.SplitSeq(strings.Join(h.Values("Prefer"), ","), ",") {
		if name, value, _ := strings.Cut(token, "="); strings.EqualFold(strings.TrimSpace(name), preference) {
			return strings.Trim(value, ` "`), true
		}
	}
	return "", false
}
