package idtoken

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	minLifetime     = time.Second     // even with no-store, so that not every request causes a fetch
	defaultLifetime = 5 * time.Minute // if the response states none
	maxLifetime     = time.Hour
)

// lifetime returns how long a response that arrived at now may be used, by the rules for a private
// cache in RFC 9111, section 4.2.
func lifetime(h http.Header, now time.Time) time.Duration {
	first, _, _ := strings.Cut(h.Get("Age"), ",")
	return min(max(freshness(h, now)-seconds(first), minLifetime), maxLifetime)
}

// freshness returns the lifetime that a response had when its origin server made it.
func freshness(h http.Header, now time.Time) time.Duration {
	var shortest time.Duration
	stated := false
	for directive := range strings.SplitSeq(strings.Join(h.Values("Cache-Control"), ","), ",") {
		name, value, _ := strings.Cut(strings.ToLower(strings.TrimSpace(directive)), "=")
		switch {
		case name == "no-store", name == "no-cache" && value == "": // with a value it is about header fields
			return 0
		case name == "max-age" && (!stated || seconds(value) < shortest):
			shortest, stated = seconds(value), true
		}
	}
	if stated {
		return shortest
	}
	if len(h.Values("Expires")) == 0 {
		return defaultLifetime
	}
	expires, err := http.ParseTime(h.Get("Expires"))
	if err != nil {
		return 0 // an invalid date, such as 0, means that it has expired
	}
	if date, err := http.ParseTime(h.Get("Date")); err == nil {
		now = date // the provider's clock may differ from ours
	}
	return max(expires.Sub(now), 0)
}

// seconds parses a number of seconds. It returns 0 for anything else.
func seconds(text string) time.Duration {
	n, err := strconv.ParseUint(strings.Trim(text, `" `), 10, 31)
	if err != nil && !errors.Is(err, strconv.ErrRange) { // n is the largest value then
		return 0
	}
	return time.Duration(n) * time.Second
}
