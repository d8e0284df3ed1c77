package base

import "strings"

// KeyFor returns the verifier key that a log with the given origin must have, or "". vkeys may have the keys of several
// logs, each on a line. If none is named after the origin, the first applies, unless otherOrigins is set.
func KeyFor(origin, vkeys string, otherOrigins bool) string {
	keys := strings.Split(strings.TrimSpace(vkeys), "\n")
	for _, key := range keys {
		if strings.HasPrefix(key, origin+"+") {
			return key
		}
	}
	if otherOrigins {
		return ""
	}
	return keys[0]
}
