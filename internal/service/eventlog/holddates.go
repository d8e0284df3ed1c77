package eventlog

import (
	"fmt"
	"strings"
	"time"

	"graven/internal/service/eventlog/eventfiling"
	"graven/record/events"
	"graven/record/retention"
)

// HasDates reports whether a scope selects by dates, or has a prefix such as events/app/2027-03.
func HasDates(scope retention.Scope) bool {
	inner, dates := scope.Dates()
	if !dates.IsZero() {
		return true
	}
	_, dated := hoursOf(inner.Value)
	return dated && inner.Kind == retention.OfPrefix
}

// Reaches reports whether a scope, which may have dates, can select batches of a stream.
func Reaches(scope retention.Scope, stream *events.Stream) bool {
	inner, _ := scope.Dates()
	return reaches(inner, stream)
}

// checkZone is for a prefix that names the whole days of q, which begin at another time in the stream's zone.
func (h *holdCheck) checkZone(prefix string, q *events.Query) {
	stream, err := declared(h.vault, q.Stream)
	if err != nil || q.Before.Sub(q.From) < 24*time.Hour { // a hold may come before its stream
		return
	}
	zone, _ := eventfiling.LoadZone(stream.Zone) // it was checked when it was set
	if further := localPrefixes(q, zone); len(further) > 0 {
		h.warnings = append(h.warnings, fmt.Sprintf("the dates of the prefix %s are in UTC, but stream %q has the zone %s; if you mean its local dates, also hold the prefix %s",
			prefix, q.Stream, stream.Zone, strings.Join(further, " and the prefix ")))
	}
}

// localPrefixes returns the prefixes of the hours that the days of q have in a zone, but not in UTC.
func localPrefixes(q *events.Query, zone *time.Location) (prefixes []string) {
	first, end := eventfiling.StartOfDay(q.From, zone), eventfiling.StartOfDay(q.Before, zone)
	for _, gap := range [][2]time.Time{{first, q.From}, {q.Before, end}} {
		switch length := gap[1].Sub(gap[0]); {
		case length > time.Hour:
			prefixes = append(prefixes, events.KeyPrefix(q.Stream)+gap[0].Format(time.DateOnly))
		case length > 0:
			prefixes = append(prefixes, events.KeyPrefix(q.Stream)+gap[0].Format("2006-01-02T15"))
		}
	}
	return prefixes
}
