package routes

import (
	"net/http"
	"strings"
)

// The preferences (RFC 7240) by which a client says what it understands. Earlier servers ignore them.
const (
	PreferBoundClass = "graven-bound-class" // a record whose class comes from bindings
	PreferPackage2   = "graven-package-2"   // version 2 of audit packages
)

// Prefers reports whether a request has a preference that takes no value.
func Prefers(h http.Header, preference string) bool {
	for token := range strings.SplitSeq(strings.Join(h.Values("Prefer"), ","), ",") {
		if strings.EqualFold(strings.TrimSpace(token), preference) {
			return true
		}
	}
	return false
}
