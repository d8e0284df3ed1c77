// Package conditional evaluates the preconditions and byte ranges of an HTTP request, as sections
// 13 and 14 of RFC 9110 define them.
//
// [Parse] reads the headers, and [Conditions.Evaluate] compares them with the [State] of a
// resource. Call it only if the request would succeed without its preconditions. It has no side
// effects, so a caller that writes must make sure that the state is unchanged when it commits.
//
//	c, err := conditional.Parse(r.Header)
//	status, header := c.Evaluate(r.Method, conditional.State{Exists: true, ETag: `"v1"`})
//
// [Select] and [Selection.Respond] answer a GET or HEAD by those rules.
//
// Where the RFC requires a header to be ignored, it is. That applies to a date that is not valid,
// a date next to the corresponding entity tag header, and If-Modified-Since on a write.
package conditional

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// State is the current state of a resource.
type State struct {
	Exists bool
	// ETag is a strong entity tag with its quotes, or empty if the resource has none.
	ETag string
	// Modified is the time of the last change, or zero if that is not known.
	Modified time.Time
	// OnlyChange reports whether the resource changed only once in the second of Modified. Only
	// then does the date identify its bytes, as If-Range requires. Nil means no.
	OnlyChange func() bool
}

// Tags is the value of If-Match or If-None-Match. It is nil if the header is absent, and holds
// either a single "*" or entity tags as they were sent.
type Tags []string

// Any reports whether the value is "*".
func (t Tags) Any() bool { return len(t) == 1 && t[0] == "*" }

func (t Tags) match(s State, weak bool) bool {
	return s.Exists && (t.Any() || s.ETag != "" && (slices.Contains(t, s.ETag) || weak && slices.Contains(t, "W/"+s.ETag)))
}

// Conditions are the preconditions of a request. A zero time stands for an absent header.
type Conditions struct {
	Match, NoneMatch               Tags
	ModifiedSince, UnmodifiedSince time.Time
}

// Parse reads the preconditions of a request. It refuses a malformed list of entity tags.
func Parse(h http.Header) (c Conditions, err error) {
	if c.Match, err = parseTags(h, "If-Match"); err != nil {
		return c, err
	}
	if c.NoneMatch, err = parseTags(h, "If-None-Match"); err != nil {
		return c, err
	}
	if c.Match == nil {
		c.UnmodifiedSince = parseDate(h["If-Unmodified-Since"])
	}
	if c.NoneMatch == nil {
		c.ModifiedSince = parseDate(h["If-Modified-Since"])
	}
	return c, nil
}

func parseDate(lines []string) time.Time {
	if len(lines) != 1 {
		return time.Time{}
	}
	t, _ := http.ParseTime(lines[0]) // zero if it is not valid
	return t
}

func parseTags(h http.Header, name string) (tags Tags, err error) {
	if h[name] == nil {
		return nil, nil
	}
	text := strings.Join(h[name], ", ")
	if text == "*" {
		return Tags{"*"}, nil
	}
	malformed := fmt.Errorf("%s %.200q: expected * or a list of entity tags, each in double quotes as in the ETag header", name, text)
	// A tag may contain commas, so the list cannot be split at them.
	for rest := strings.TrimLeft(text, ", \t"); rest != ""; rest = strings.TrimLeft(rest, ", \t") {
		quoted, opened := strings.CutPrefix(strings.TrimPrefix(rest, "W/"), `"`)
		opaque, after, closed := strings.Cut(quoted, `"`)
		if !opened || !closed || strings.ContainsAny(opaque, " \t") {
			return nil, malformed
		}
		tags = append(tags, rest[:len(rest)-len(after)])
		if rest = strings.TrimLeft(after, " \t"); rest != "" && rest[0] != ',' {
			return nil, malformed
		}
	}
	if tags == nil {
		return nil, malformed
	}
	return tags, nil
}

// Evaluate returns 0 if the request may proceed. Otherwise it returns the status of the response,
// 304 or 412, and the header whose condition is false.
func (c Conditions) Evaluate(method string, s State) (status int, header string) {
	reads := method == http.MethodGet || method == http.MethodHead
	modified, dated := s.Modified.Truncate(time.Second), s.Exists && !s.Modified.IsZero()
	switch {
	case c.Match != nil && !c.Match.match(s, false):
		return http.StatusPreconditionFailed, "If-Match"
	case dated && !c.UnmodifiedSince.IsZero() && modified.After(c.UnmodifiedSince):
		return http.StatusPreconditionFailed, "If-Unmodified-Since"
	case c.NoneMatch.match(s, true) && reads:
		return http.StatusNotModified, "If-None-Match"
	case c.NoneMatch.match(s, true):
		return http.StatusPreconditionFailed, "If-None-Match"
	case reads && dated && !c.ModifiedSince.IsZero() && !modified.After(c.ModifiedSince):
		return http.StatusNotModified, "If-Modified-Since"
	}
	return 0, ""
}
