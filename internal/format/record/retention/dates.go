package retention

import (
	"fmt"
	"strings"
	"time"
)

// Dates selects the records from the time From up to, and not including, the time Before. A zero bound is open.
type Dates struct {
	From   time.Time `json:"from,omitzero"`
	Before time.Time `json:"before,omitzero"`
}

// IsZero reports whether both bounds are open.
func (d Dates) IsZero() bool { return d.From.IsZero() && d.Before.IsZero() }

// Contains reports whether a time is in the range.
func (d Dates) Contains(t time.Time) bool {
	return !t.Before(d.From) && (d.Before.IsZero() || t.Before(d.Before))
}

// Instant returns the range that has only one time.
func Instant(t time.Time) Dates { return Dates{From: t, Before: t.Add(1)} }

// Overlaps reports whether two ranges have a time in common.
func (d Dates) Overlaps(o Dates) bool { return d.Contains(o.From) || o.Contains(d.From) }

// Union returns the smallest range that has both.
func (d Dates) Union(o Dates) Dates {
	if o.From.Before(d.From) {
		d.From = o.From
	}
	if !d.Before.IsZero() && (o.Before.IsZero() || o.Before.After(d.Before)) {
		d.Before = o.Before
	}
	return d
}

// Widened returns the range with a margin at each bound that is not open.
func (d Dates) Widened(margin time.Duration) Dates {
	if !d.From.IsZero() {
		d.From = d.From.Add(-margin)
	}
	if !d.Before.IsZero() {
		d.Before = d.Before.Add(margin)
	}
	return d
}

// Check returns an error if the range is empty.
func (d Dates) Check() error {
	if !d.Contains(d.From) {
		return fmt.Errorf("the range of dates is empty: %s is not before %s", boundText(d.From), boundText(d.Before))
	}
	return nil
}

// String returns the range for people.
func (d Dates) String() string {
	switch {
	case d.IsZero():
		return "at any time"
	case d.From.IsZero():
		return "before " + boundText(d.Before)
	case d.Before.IsZero():
		return "from " + boundText(d.From) + " on"
	}
	return "from " + boundText(d.From) + " and before " + boundText(d.Before)
}

func boundText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// During returns the scope of those values of s that were written within a range. Only a hold can have it.
func (s Scope) During(d Dates) Scope {
	if d.IsZero() {
		return s
	}
	return Scope{OfDates, boundText(d.From) + "/" + boundText(d.Before) + "/" + string(s.Kind) + ":" + s.Value}
}

// Dates undoes [Scope.During]. Any other scope is returned as it is, with the open range.
func (s Scope) Dates() (Scope, Dates) {
	if s.Kind != OfDates {
		return s, Dates{}
	}
	from, rest, _ := strings.Cut(s.Value, "/")
	before, rest, _ := strings.Cut(rest, "/")
	kind, value, _ := strings.Cut(rest, ":")
	var d Dates
	d.From, _ = time.Parse(time.RFC3339Nano, from) // Check refuses what does not parse
	d.Before, _ = time.Parse(time.RFC3339Nano, before)
	return Scope{ScopeKind(kind), value}, d
}

func (s Scope) checkDates() error {
	inner, d := s.Dates()
	if inner.During(d) != s || inner.Kind == OfDates || inner.Kind == OfVersion {
		return fmt.Errorf("the dates %.80q must be FROM/BEFORE/KIND:VALUE, with one or two RFC 3339 times in UTC, and a kind other than dates and version", s.Value)
	}
	if err := d.Check(); err != nil {
		return err
	}
	return inner.Check()
}
