package conditional

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"graven/internal/util/slicex"
)

// MaxRanges is the most ranges that one request may ask for.
const MaxRanges = 64

// Range is the bytes from First to Last, both included.
type Range struct{ First, Last int64 }

// Ranges returns the parts of a resource of size bytes that a request selects, after If-Range.
// Nil means all of it. An error means that the response is 416.
func Ranges(method string, h http.Header, s State, size int64) (ranges []Range, err error) {
	text := strings.Join(h["Range"], ", ")
	unit, set, _ := strings.Cut(text, "=")
	if method != http.MethodGet || !strings.EqualFold(unit, "bytes") || !unchanged(h["If-Range"], s) {
		return nil, nil
	}
	if strings.Count(set, ",") >= MaxRanges {
		return nil, fmt.Errorf("the Range header has more than %d ranges; ask for fewer in one request", MaxRanges)
	}
	for spec := range strings.SplitSeq(set, ",") {
		if spec = strings.TrimSpace(spec); spec == "" {
			continue
		}
		r, ok := parseRange(spec, size)
		if !ok {
			return nil, fmt.Errorf("the range %.100q is malformed; expected a header such as Range: bytes=0-99", spec)
		}
		if r.First <= r.Last {
			ranges = append(ranges, r)
		}
	}
	if ranges == nil && size > 0 { // an empty resource has no range, and is sent as it is
		return nil, fmt.Errorf("the range %.100q is outside the %d bytes of the content", text, size)
	}
	return ranges, nil
}

// unchanged evaluates If-Range.
func unchanged(lines []string, s State) bool {
	if lines == nil {
		return true
	}
	if date := parseDate(lines); !date.IsZero() {
		return date.Equal(s.Modified.Truncate(time.Second)) && s.OnlyChange != nil && s.OnlyChange()
	}
	return len(lines) == 1 && s.ETag != "" && lines[0] == s.ETag
}

// parseRange limits a range to size. First is above Last if nothing is left of it.
func parseRange(spec string, size int64) (r Range, ok bool) {
	from, to, dash := strings.Cut(spec, "-")
	first, hasFirst := position(from)
	last, hasLast := position(to)
	switch {
	case dash && from == "" && hasLast:
		return Range{max(0, size-last), size - 1}, true
	case dash && hasFirst && to == "":
		return Range{first, size - 1}, true
	}
	return Range{first, min(last, size-1)}, hasFirst && hasLast && first <= last
}

// position parses a decimal number of any length, and limits it to the largest int64.
func position(text string) (n int64, ok bool) {
	u, err := strconv.ParseUint(text, 10, 63)
	if errors.Is(err, strconv.ErrRange) && strings.Trim(text, "0123456789") == "" {
		return math.MaxInt64, true
	}
	return int64(u), err == nil
}

// Header formats ranges as the value of a Range header.
func Header(ranges []Range) string {
	specs := slicex.Map(ranges, func(r Range) string { return fmt.Sprintf("%d-%d", r.First, r.Last) })
	return "bytes=" + strings.Join(specs, ",")
}
