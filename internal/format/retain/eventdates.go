package retain

// A hold with dates, or on a prefix such as events/app/2027-03, keeps a batch of events if its arrival or the span of one of
// its events touches those dates. That is a rule of the writer. A period still counts from the record.

import (
	"errors"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// batchOf describes a value that is a batch of events. It finds none for a verifier.
func (r *Reader) batchOf(u *Use) (b events.Batch, is bool) {
	if r.recorded || r.finder == nil || u.Op.Space != record.SpaceUser || events.StreamOf(u.Op.Key) == "" {
		return b, false
	}
	b, err := events.ParseBatch(u.Op.Key, u.Op.Type)
	return b, err == nil
}

// notedDates returns the times of a batch that are known without its value.
func notedDates(u *Use, b *events.Batch) []retention.Dates {
	return append([]retention.Dates{retention.Instant(b.Arrived), retention.Instant(u.Time)}, b.Span()...)
}

// eventDates returns all the times that a batch may have.
func (r *Reader) eventDates(u *Use, b *events.Batch) (d ownDates) {
	if d.times = notedDates(u, b); b.Version == events.StoredTimes || b.Span().Hull().IsZero() {
		return d
	}
	value, unreadable := r.finder.Plaintext(*u)
	if unreadable == nil {
		var more events.Span
		more, unreadable = b.UnnotedSpans(value)
		d.times = append(d.times, more...)
	}
	d.unknown = unreadable != nil && !errors.Is(unreadable, retention.ErrErased)
	return d
}

// appendIfTouched adds a hold unless a batch is certainly outside one of some ranges.
func (r *Reader) appendIfTouched(rules []retention.Rule, h hold, u *Use, b *events.Batch, ranges ...retention.Dates) []retention.Rule {
	if !TouchesAll(notedDates(u, b), ranges...) {
		if own := r.eventDates(u, b); !own.unknown && !TouchesAll(own.times, ranges...) {
			return rules
		}
	}
	h.Text += "; that includes events that may have happened or arrived then"
	return append(rules, h.Rule)
}

// TouchesAll reports whether each of some ranges overlaps one of the spans.
func TouchesAll(spans []retention.Dates, ranges ...retention.Dates) bool {
	return !slices.ContainsFunc(ranges, func(d retention.Dates) bool { return !slices.ContainsFunc(spans, d.Overlaps) })
}

// HeldHours returns the stream and the hours that a scope without dates names by a prefix.
func HeldHours(s retention.Scope) (stream string, hours retention.Dates, ok bool) {
	if s.Kind != retention.OfPrefix {
		return "", hours, false
	}
	return events.HoursOf(s.Value)
}

// InZoneOf widens the whole days that a prefix names if a batch has a zone, because its local days may be meant.
func InZoneOf(hours retention.Dates, b *events.Batch) retention.Dates {
	if b.Zone == "" || hours.Before.Sub(hours.From) < 24*time.Hour {
		return hours
	}
	return hours.Widened(events.MaxOffset)
}

// strayEventRules returns the holds on hours of a stream that keep a batch which is filed under another hour.
func (r *Reader) strayEventRules(u *Use) (rules []retention.Rule) {
	if len(r.holds.hours) == 0 {
		return nil
	}
	b, is := r.batchOf(u)
	for _, s := range r.holds.hours {
		if !is || s.stream != b.Stream || strings.HasPrefix(string(u.Op.Key), s.Value) {
			continue
		}
		for _, h := range r.holds.byScope[s.Scope] {
			rules = r.appendIfTouched(rules, h, u, &b, InZoneOf(s.hours, &b), h.dates)
		}
	}
	return rules
}

// hoursScope is a held prefix that names hours of a stream.
type hoursScope struct {
	retention.Scope
	stream string
	hours  retention.Dates
}
