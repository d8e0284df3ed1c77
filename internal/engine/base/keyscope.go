package base

import "strings"

// KeyFor returns the verifier key that a log with the given origin must have, or "". With otherOrigins, a key binds
// only the log that it is named after.
func KeyFor(origin, vkey string, otherOrigins bool) string {
	vkey = strings.TrimSpace(vkey)
	if otherOrigins && !strings.HasPrefix(vkey, origin+"+") {
		return ""
	}
	return vkey
}
