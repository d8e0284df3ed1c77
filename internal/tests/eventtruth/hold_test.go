//go:build unix

package eventtruth

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

func TestHoldsCoverTheTrueTimes(t *testing.T) {
	t.Parallel()
	g, s := newGenerator(t, tally.Seed(2)), newSite(t)
	// Each log has a class of its own, because a hold on one value also keeps those that share its data key.
	expiring := func(t *testing.T, l *log) {
		s.run(t, "retention", "set", l.stream.name, "--keep", "1s", "--encrypt")
		s.create(t, l.stream, "--class", l.stream.name)
		l.route.deliver(t, s, l)
	}
	var held []*log
	for number := range tally.Cases(1, 4, 16) * len(routes) {
		r, f := routes[number%len(routes)], oneOf(g, forms...)
		for !r.takes(f) {
			f = oneOf(g, forms...)
		}
		l := g.log(f, r, &stream{name: fmt.Sprint("s", number), zone: oneOf(g, "", "", oneOf(g, zones...)), pointers: g.IntN(2) == 0}, 1)
		byMonth := g.IntN(2) == 0
		t.Run(r.name, func(t *testing.T) {
			if expiring(t, l); !l.refused {
				hold(t, s, l.stream, g.datesAround(l.events[0]), l.events[0].happened, byMonth)
				held = append(held, l)
			}
		})
	}

	// The last log is held for other dates. Once it is gone, all have expired.
	control := g.log(forms[0], routes[0], &stream{name: "control", pointers: true}, 1)
	expiring(t, control)
	longAgo := retention.Dates{From: time.Date(1999, 3, 1, 0, 0, 0, 0, time.UTC), Before: time.Date(1999, 3, 2, 0, 0, 0, 0, time.UTC)}
	hold(t, s, control.stream, longAgo, longAgo, false)
	hold(t, s, control.stream, longAgo, longAgo, true)
	remaining := func(l *log) int { return len(searchInGo(t, s, s.url, events.Query{Stream: l.stream.name}).Possible) }
	proctest.Eventually(t, func() error {
		if s.run(t, "dispose"); remaining(control) > 0 {
			return errors.New("an event outside the dates of its holds is still kept")
		}
		return nil
	})
	for _, l := range held {
		if remaining(l) != len(l.events) {
			t.Errorf("%+v: the hold has lost %s", l.stream, l.events[0])
		}
	}
}

// hold places one on some dates, or on the prefixes of the months in which an event has happened.
func hold(t *testing.T, s *site, st *stream, dates, happened retention.Dates, byMonth bool) {
	flags := append(dateFlags(dates.From, dates.Before), "--prefix", events.KeyPrefix(st.name))
	if byMonth {
		month := func(at time.Time) string { return events.KeyPrefix(st.name) + at.UTC().Format("2006-01") }
		if flags = []string{"--prefix", month(happened.From)}; month(happened.Before.Add(-1)) != flags[1] {
			flags = append(flags, "--prefix", month(happened.Before))
		}
	}
	s.run(t, append([]string{"hold", "place", st.name, "--future", "--reason", "a test"}, flags...)...)
}
