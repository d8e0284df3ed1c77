package main

import "time"

// A period is the time between --since and --until, both included. A nil end is open.
type period struct{ since, until *time.Time }

// parsePeriod reads --since and --until, each a time, a date, an age or empty. A period that is given
// in dates covers those days completely, in UTC.
func parsePeriod(since, until string, now time.Time) (period, error) {
	var p period
	if since != "" {
		t, err := time.Parse(time.DateOnly, since)
		if err != nil {
			t, err = parseTime(since, now)
		}
		if err != nil {
			return p, badPeriod("--since", since)
		}
		p.since = &t
	}
	if until != "" {
		t, err := parseTime(until, now)
		if err != nil {
			return p, badPeriod("--until", until)
		}
		p.until = &t
	}
	if p.since != nil && p.until != nil && p.since.After(*p.until) {
		return p, usage("--since %s is later than --until %s", since, until)
	}
	return p, nil
}

func badPeriod(flag, value string) error {
	return usage("%s %q: expected a time (2026-11-21T12:00:00Z), a date (2026-11-21) or an age (90m, 2h, 3d)", flag, value)
}

// startsAfter reports whether the period begins after t.
func (p period) startsAfter(t time.Time) bool { return p.since != nil && t.Before(*p.since) }

// endsBefore reports whether the period is over at t.
func (p period) endsBefore(t time.Time) bool { return p.until != nil && t.After(*p.until) }

// overlaps reports whether any time between from and to is in the period.
func (p period) overlaps(from, to time.Time) bool { return !p.startsAfter(to) && !p.endsBefore(from) }
