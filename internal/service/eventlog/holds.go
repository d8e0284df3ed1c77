package eventlog

import (
	"cmp"
	"context"
	"fmt"
	"sort"
	"strings"
	"time"

	"graven"
	"graven/record/events"
	"graven/record/retention"
)

// HoldWarnings says which events a hold on dates may fail to keep. The dates are those of the scope, or part of a prefix such as
// events/app/2027-03. The hold is in force by then, so a failure is one more warning.
func (c *Census) HoldWarnings(ctx context.Context, v *graven.Vault, scope retention.Scope) []string {
	h := holdCheck{census: c, vault: v, left: newEffort(), arrivals: newEffort().keys}
	inner, dates := scope.Dates()
	err := h.checkPrefix(ctx, inner)
	if err == nil && !dates.IsZero() {
		err = h.checkDates(ctx, inner, dates)
	}
	const most = 10
	if len(h.warnings) > most {
		h.warnings = append(h.warnings[:most], fmt.Sprintf("further warnings about the events of streams: %d", len(h.warnings)-most))
	}
	if err != nil {
		return append(h.warnings, fmt.Sprintf("the events that this hold may miss could not be counted: %v", err))
	}
	return h.warnings
}

type holdCheck struct {
	census   *Census
	vault    *graven.Vault
	left     *effort // for the census of all streams
	arrivals int64   // keys that checkArrivals may still list
	warnings []string
}

func (h *holdCheck) warn(stream string, n uint64, what string) {
	if n > 0 {
		h.warnings = append(h.warnings, fmt.Sprintf("stream %q has %s: %d; to keep them, hold the prefix %s without dates", stream, what, n, events.KeyPrefix(stream)))
	}
}

// hoursOf returns the hours of a stream that a key prefix reaches. ok is false if it reaches all of them, or none.
func hoursOf(prefix string) (q events.Query, ok bool) {
	q.Stream = events.StreamOf([]byte(prefix))
	date := strings.TrimPrefix(prefix, events.KeyPrefix(q.Stream))
	if events.CheckName(q.Stream) != nil || date == "" {
		return q, false
	}
	const layout, hours = "2006-01-02T15/", 300 * 366 * 24 // events end before 2270
	date = date[:min(len(date), len(layout))]
	start := func(hour int) time.Time { return time.Unix(int64(hour)*3600, 0).UTC() }
	name := func(hour int) string { return start(hour).Format(layout)[:len(date)] }
	q.From = start(sort.Search(hours, func(hour int) bool { return name(hour) >= date }))
	q.Before = start(sort.Search(hours, func(hour int) bool { return name(hour) > date }))
	return q, q.From.Before(q.Before)
}

func (h *holdCheck) checkPrefix(ctx context.Context, s retention.Scope) error {
	if s.Kind != retention.OfPrefix {
		return nil
	}
	q, dated := hoursOf(s.Value)
	if !dated {
		return nil
	}
	h.checkZone(s.Value, &q)
	other, err := h.census.elsewhere(ctx, h.vault.View, &q, h.left)
	if err != nil {
		return err
	}
	const missed = ", which may belong to these dates but are NOT held"
	h.warn(q.Stream, other.Untimed, "events without a time of their own"+missed)
	h.warn(q.Stream, other.Unsure, "events with a guessed year or date"+missed)
	h.warn(q.Stream, other.Zoneless, "events without a known zone"+missed)
	h.warn(q.Stream, other.Unexamined, "batches of other dates that were not examined for missing or guessed times")
	return nil
}

// reaches reports whether a scope may select batches of a stream.
func reaches(s retention.Scope, stream *events.Stream) bool {
	prefix := events.KeyPrefix(stream.Name)
	switch s.Kind {
	case retention.OfPrefix:
		return strings.HasPrefix(prefix, s.Value) || strings.HasPrefix(s.Value, prefix)
	case retention.OfClass:
		return stream.Class == s.Value || stream.Class == "" // the default class may be this one
	case retention.OfDataSubject, retention.OfPseudonym:
		return stream.SubjectField != ""
	default:
		return false
	}
}

// checkDates is for the dates of a scope, which select by the time of writing and not by the time of an event.
func (h *holdCheck) checkDates(ctx context.Context, s retention.Scope, dates retention.Dates) error {
	streams, err := List(ctx, h.vault)
	if err != nil {
		return err
	}
	for _, stream := range streams {
		if !reaches(s, &stream) {
			continue
		}
		if err := h.checkArrivals(ctx, stream.Name, dates); err != nil {
			return err
		}
		noHours := &events.Query{Stream: stream.Name, Before: time.Unix(0, 0)}
		all, err := h.census.elsewhere(ctx, h.vault.View, noHours, h.left)
		if err != nil {
			return err
		}
		h.warn(stream.Name, all.Untimed, "events without a time of their own, which are held only if they arrived within these dates")
		h.warn(stream.Name, all.Unsure, "events with a guessed year or date, which are held only if they arrived within these dates")
		h.warn(stream.Name, all.Unexamined, "batches that were not examined for missing or guessed times")
	}
	return nil
}

// checkArrivals counts the batches that are filed under the hours of some dates, but did not arrive within the dates.
func (h *holdCheck) checkArrivals(ctx context.Context, stream string, dates retention.Dates) error {
	from, to := (&events.Query{Stream: stream, From: dates.From, Before: dates.Before}).Keys()
	w, hours := h.vault.View(), graven.Query{From: from, To: to}
	unlisted, err := w.Estimate(hours)
	if err != nil {
		return err
	}
	var late uint64
	for e, err := range w.List(hours) {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if h.arrivals == 0 {
			break
		}
		h.arrivals--
		unlisted--
		if b, isBatch := batchOfKey(e.Key); isBatch && !dates.Contains(b.Arrived) {
			late++
		}
	}
	h.warn(stream, late, "batches with events of these dates that arrived at another time, and so are NOT held")
	h.warn(stream, unlisted, "batches with events of these dates whose arrival was not examined")
	return nil
}
