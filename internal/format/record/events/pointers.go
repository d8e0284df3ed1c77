package events

// A doubtful batch stays under its hour, and a pointer in a key range of its own leads a search of other hours to it
// (docs/format.md §54.9).

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"graven/internal/format/record/retention"
)

// PointerType is the media type of a pointer, whose value is empty.
const PointerType = mediaType4 + "; pointer=1"

const (
	// pointerMark follows the stream's prefix in the key of a pointer. It sorts after all hours.
	pointerMark = "~"
	// nearby is how far a near pointer reaches. That is enough for a time without a zone beside another time of its event.
	nearby = 30 * time.Hour
)

// Pointer says that batches of an hour may have events of other hours.
type Pointer struct {
	Stream        string
	Hour, Arrived time.Time
	Span          Span // rounded to hours
}

// reach divides pointers, so that a search lists only those that can touch its dates.
func (p *Pointer) reach() string {
	around := hourAt(p.Hour).Widened(nearby)
	switch {
	case Span{around}.Covers(p.Span):
		return "near"
	case Span{{Before: around.Before}}.Covers(p.Span):
		return "past"
	}
	return "far"
}

func pointerPrefix(stream, reach string) string { return KeyPrefix(stream) + pointerMark + reach + "/" }

// Key returns the key of the pointer. tag tells it from others that arrived at the same time.
func (p *Pointer) Key(tag string) []byte {
	return hourKey(pointerPrefix(p.Stream, p.reach()), p.Hour, p.Arrived, tag+spellSpanNote(p.Span, p.Hour))
}

// IsPointer reports whether a key is in the range of some stream's pointers.
func IsPointer(key []byte) bool {
	stream := StreamOf(key)
	return stream != "" && bytes.HasPrefix(key, []byte(KeyPrefix(stream)+pointerMark))
}

// ParsePointer reads the key and the media type of a pointer. The error matches [ErrMisfiled] or [ErrVersion].
func ParsePointer(key []byte, mediaType string) (p Pointer, err error) {
	if laterType.MatchString(mediaType) {
		return p, fmt.Errorf("key %.200q: %w: its type is %q", key, ErrVersion, mediaType)
	}
	p.Stream = StreamOf(key)
	reach, _, _ := strings.Cut(strings.TrimPrefix(string(key), KeyPrefix(p.Stream)+pointerMark), "/")
	var suffix string
	var valid bool
	if p.Hour, p.Arrived, suffix, valid = parseHourKey(pointerPrefix(p.Stream, reach), key); valid {
		p.Span = parseSpanNote(suffix, p.Hour)
	}
	if p.Span == nil || p.reach() != reach || mediaType != PointerType {
		return p, fmt.Errorf("key %.200q: %w: it is not a pointer to batches of events", key, ErrMisfiled)
	}
	return p, nil
}

// KeyRange is the keys in [From, To).
type KeyRange struct{ From, To []byte }

// hourRange returns the keys under a prefix that have the hours of some dates. end is the bound for dates without one.
func hourRange(prefix string, d retention.Dates, end string) KeyRange {
	r := KeyRange{[]byte(prefix), []byte(end)}
	if !d.From.IsZero() && d.From.UTC().Year() > 0 {
		r.From = []byte(prefix + d.From.UTC().Format(hourLayout) + "/")
	}
	if !d.Before.IsZero() && d.Before.UTC().Year() <= 9999 {
		r.To = []byte(prefix + d.Before.Add(-1).UTC().Format(hourLayout) + "0") // 0 follows the slash
	}
	return r
}

// AllPointers returns the range that has all pointers of a stream.
func AllPointers(stream string) KeyRange {
	return KeyRange{[]byte(KeyPrefix(stream) + pointerMark), []byte(Prefix + stream + "0")}
}

// PointerKeys returns the ranges that have every pointer which can touch the query's dates, in order.
func (q *Query) PointerKeys() (ranges []KeyRange) {
	around := q.Dates().Widened(nearby)
	add := func(reach string, d retention.Dates) {
		prefix := pointerPrefix(q.Stream, reach)
		ranges = append(ranges, hourRange(prefix, d, prefix[:len(prefix)-1]+"0"))
	}
	add("far", retention.Dates{})
	add("near", around)
	add("past", retention.Dates{From: around.From})
	return ranges
}

// Hours collects the hours whose batches a search with dates must list, in a stream that has pointers.
type Hours struct {
	query   *Query
	pointed map[int64]bool // by their start in seconds
}

// NewHours returns the hours of a query's own dates.
func NewHours(q *Query) *Hours { return &Hours{q, map[int64]bool{}} }

// Add takes a pointer, and reports whether it touches the dates. The error is that of [ParsePointer].
func (h *Hours) Add(key []byte, mediaType string) (touches bool, err error) {
	p, err := ParsePointer(key, mediaType)
	if touches = err == nil && p.Span.Touches(h.query.Dates()); touches {
		h.pointed[p.Hour.Unix()] = true
	}
	return touches, err
}

// Keys returns the ranges that have the batches of the hours, in order.
func (h *Hours) Keys() (ranges []KeyRange) {
	all := Span{roundedOut(h.query.Dates(), time.Hour)}
	for start := range h.pointed {
		all = append(all, hourAt(time.Unix(start, 0)))
	}
	for _, d := range all.merged() {
		from, to := (&Query{Stream: h.query.Stream, From: d.From, Before: d.Before}).Keys()
		ranges = append(ranges, KeyRange{from, to})
	}
	return ranges
}

// Needs reports whether a search must read a batch, by its key. The error is that of [ParseBatch].
func (q *Query) Needs(key []byte, mediaType string) (bool, error) {
	b, err := ParseBatch(key, mediaType)
	return err == nil && (!b.Counted || b.Span().Touches(q.Dates())), err
}
