package events

// A guess is not a fact. An event has a span of times that it may have, and a selection by dates takes it if it touches that
// (docs/format.md §54.8).

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"time"

	"graven/internal/format/record/retention"
)

// Span is the times that an event, or the events of a batch, may have.
type Span []retention.Dates

// maxRanges is how many a stored span has at most.
const maxRanges = 4

// Touches reports whether the span has a time of some dates.
func (s Span) Touches(d retention.Dates) bool { return slices.ContainsFunc(s, d.Overlaps) }

// Covers reports whether each range of another span is within one of its own.
func (s Span) Covers(other Span) bool {
	for _, inner := range other {
		if !slices.ContainsFunc(s, func(outer retention.Dates) bool { return isWithin(inner, outer) }) {
			return false
		}
	}
	return true
}

func isWithin(inner, outer retention.Dates) bool {
	return outer.Contains(inner.From) && (outer.Before.IsZero() || !inner.Before.IsZero() && !inner.Before.After(outer.Before))
}

// Hull returns the smallest range that has the whole span, which must not be empty.
func (s Span) Hull() retention.Dates {
	hull := s[0]
	for _, d := range s[1:] {
		hull = hull.Union(d)
	}
	return hull
}

// merged returns the same times in order, in ranges that do not meet.
func (s Span) merged() (merged Span) {
	for _, d := range slices.SortedFunc(slices.Values(s), func(a, b retention.Dates) int { return a.From.Compare(b.From) }) {
		if last := len(merged) - 1; last >= 0 && (merged[last].Overlaps(d) || merged[last].Before.Equal(d.From)) {
			merged[last] = merged[last].Union(d)
		} else {
			merged = append(merged, d)
		}
	}
	return merged
}

func roundedOut(d retention.Dates, unit time.Duration) retention.Dates {
	if d.From = d.From.Truncate(unit); !d.Before.IsZero() {
		d.Before = d.Before.Add(unit - 1).Truncate(unit)
	}
	return d
}

// Rounded returns a span that covers s, can be stored, and has whole seconds or hours.
func (s Span) Rounded(unit time.Duration) (rounded Span) {
	for _, d := range s {
		rounded = append(rounded, roundedOut(d, unit))
	}
	rounded = rounded.merged()
	for len(rounded) > maxRanges {
		gap, closest := func(i int) int64 { return rounded[i+1].From.Unix() - rounded[i].Before.Unix() }, 0
		for i := range len(rounded) - 1 {
			if gap(i) < gap(closest) {
				closest = i
			}
		}
		rounded = slices.Replace(rounded, closest, closest+2, rounded[closest].Union(rounded[closest+1]))
	}
	return rounded
}

// scale says what the numbers of stored ranges count.
type scale struct {
	seconds int64 // of a unit
	to      byte  // between the two numbers of a range
	syntax  *regexp.Regexp
}

func newScale(seconds int64, digits int, to byte) scale {
	number := `(?:0|-?[1-9]\d{0,` + strconv.Itoa(digits-1) + `})?`
	one := number + string(to) + number
	return scale{seconds, to, regexp.MustCompile("^" + one + "(?:," + one + "){0," + strconv.Itoa(maxRanges-1) + "}$")}
}

// Hours are spelled in keys. An export names files after keys, and Windows allows no colon there.
var inSeconds, inHours = newScale(1, 10, ':'), newScale(3600, 7, '~')

// append spells a span that is rounded to the unit.
func (c scale) append(dst []byte, s Span, origin time.Time) []byte {
	for i, d := range s {
		if i > 0 {
			dst = append(dst, ',')
		}
		if !d.From.IsZero() {
			dst = strconv.AppendInt(dst, (d.From.Unix()-origin.Unix())/c.seconds, 10)
		}
		if dst = append(dst, c.to); !d.Before.IsZero() {
			dst = strconv.AppendInt(dst, (d.Before.Unix()-origin.Unix())/c.seconds-1, 10)
		}
	}
	return dst
}

// parse appends the ranges that [scale.append] has spelled.
func (c scale) parse(dst Span, text []byte, origin time.Time) (_ Span, valid bool) {
	if !c.syntax.Match(text) {
		return dst, false
	}
	bound := func(number []byte, more int64) (t time.Time) {
		if n, err := strconv.ParseInt(string(number), 10, 64); err == nil { // otherwise it is empty
			t = time.Unix(origin.Unix()+(n+more)*c.seconds, 0).UTC()
		}
		return t
	}
	for one := range bytes.SplitSeq(text, []byte(",")) {
		first, last, _ := bytes.Cut(one, []byte{c.to})
		d := retention.Dates{From: bound(first, 0), Before: bound(last, 1)}
		if !d.Contains(d.From) {
			return dst, false
		}
		dst = append(dst, d)
	}
	return dst, true
}

// Doubtful reports whether the event may have another time than its Time.
func (e *Event) Doubtful() bool { return e.Untimed || e.Unsure || e.Zoneless || len(e.Others) > 0 }

// Span returns the times that the event may have.
func (e *Event) Span() Span {
	return append(Span{guessed(retention.Instant(e.Time), e.Untimed || e.Unsure, e.Zoneless)}, e.Others...)
}

// Within reports whether the event may have happened within some dates, and whether it certainly did.
func (e *Event) Within(d retention.Dates) (may, must bool) {
	if !e.Doubtful() {
		may = d.Contains(e.Time)
		return may, may
	}
	span := e.Span()
	return span.Touches(d), Span{d}.Covers(span)
}

// Span returns the times that the batch's events may have, as far as its key says. That is all of them if it is Counted.
func (b *Batch) Span() Span {
	if b.Version == StoredTimes {
		return b.Stored
	}
	return Span{guessed(hourAt(b.Hour), b.Guesses.Untimed+b.Guesses.Unsure > 0, b.Guesses.Zoneless > 0)}
}

// Doubtful reports whether the batch's key gives its events times outside its hour.
func (b *Batch) Doubtful() bool { return !Span{hourAt(b.Hour)}.Covers(b.Span()) }

func hourAt(start time.Time) retention.Dates {
	return retention.Dates{From: start, Before: start.Add(time.Hour)}
}

// guessed returns the span of a time that rules have given.
func guessed(filed retention.Dates, unbounded, zoneless bool) retention.Dates {
	switch {
	case unbounded:
		return retention.Dates{}
	case zoneless:
		return filed.Widened(MaxOffset)
	}
	return filed
}
