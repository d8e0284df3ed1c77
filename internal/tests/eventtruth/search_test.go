//go:build unix

package eventtruth

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/tally"
)

func TestSearchesAndPackagesCoverTheTrueTimes(t *testing.T) {
	t.Parallel()
	for seed := range tally.Seeds(uint64(tally.Cases(1, 2, 20))) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			g, s := newGenerator(t, seed), newSite(t)
			streams := []*stream{
				{name: "new", pointers: true},
				{name: "old"},
				{name: "new-zoned", zone: oneOf(g, zones...), pointers: true},
				{name: "old-zoned", zone: oneOf(g, zones...)},
				{name: "people", pointers: true, subjects: true},
			}
			written := writeLogs(t, g, s, streams)
			var queries []events.Query
			for _, st := range streams {
				stored := checkSpans(t, s, st, written[st.name])
				for range tally.Cases(2, 6, 12) {
					d := g.datesAround(oneOf(g, stored...))
					queries = append(queries, events.Query{Stream: st.name, From: d.From, Before: d.Before})
				}
			}
			inGo := goReader.search(t, s, s.url, queries)
			for _, r := range append(slices.Clip(searchers), packager) {
				t.Run(r.name, func(t *testing.T) {
					for i, found := range r.search(t, s, s.url, queries) {
						q := &queries[i]
						if checkResult(t, q.Dates(), written[q.Stream], found); found.Caught || !maps.Equal(found.Possible, inGo[i].Possible) {
							t.Errorf("%s: got %v, but Go has %v", q, found, inGo[i])
						}
					}
				})
			}
		})
	}
}

// writeLogs sends each form by each route, or with -short by a third of them. It returns the events by their stream.
// The first stream must have no zone, and the last must have subjects.
func writeLogs(t *testing.T, g *generator, s *site, streams []*stream) map[string][]*event {
	for _, st := range streams {
		s.create(t, st)
	}
	written, share := map[string][]*event{}, tally.Cases(3, 1, 1)
	people := streams[len(streams)-1]
	for _, r := range routes {
		var logs []*log
		first := g.IntN(share)
		for i, f := range forms {
			if r.takes(f) && (i%share == first || r.values) {
				logs = append(logs, g.log(f, r, oneOf(g, streams...), 1+g.IntN(4)))
			}
		}
		for _, zone := range slices.Sorted(maps.Keys(homonyms)) {
			f := namedZone
			if r.values {
				f.text = `{"time":"<2006-01-02 15:04:05 MST>","what":"NAME"}`
			}
			logs = append(logs, g.logIn(zone, f, r, streams[0], 2))
		}
		for _, traits := range []traits{sure, 0} {
			fitting := slices.DeleteFunc(slices.Clone(forms), func(f form) bool { return !f.isJSON() || f.traits != traits })
			logs = append(logs, g.log(oneOf(g, fitting...), r, people, crowd))
		}
		t.Run("by "+r.name, func(t *testing.T) {
			before := s.sharedBatches(t, people)
			if r.deliver(t, s, logs...); s.sharedBatches(t, people) == before {
				t.Error("no batch was shared")
			}
			for _, l := range logs {
				written[l.stream.name] = append(written[l.stream.name], l.events...)
			}
		})
	}
	return written
}

// checkSpans examines all events of a stream at once, where a search with dates names only a few. It returns the stored ones.
func checkSpans(t *testing.T, s *site, st *stream, written []*event) (stored []*event) {
	spans := map[string]events.Span{}
	_, err := s.dial(t, s.url).SearchEvents(t.Context(), events.Query{Stream: st.name}, events.SearchOptions{}, func(m *events.Match) error {
		spans[eventName.FindString(string(m.Line))] = m.Span()
		return nil
	})
	must(t, err)
	for _, e := range written {
		switch span, found := spans[e.name]; {
		case found == e.log.refused:
			t.Errorf("%+v: %s: refused %t, stored %t", st, e, e.log.refused, found)
		case found && (!span.Touches(e.happened) || e.log.form.is(sure) && !e.happenedOrSent().Covers(span)):
			t.Errorf("%+v: %s, has the span %v", st, e, span)
		case found:
			stored = append(stored, e)
		}
	}
	return stored
}

// checkResult compares a search with the truth. A search that returned everything would not pass.
func checkResult(t *testing.T, d retention.Dates, written []*event, r result) {
	t.Helper()
	for _, e := range written {
		possible, found := r.Possible[e.name]
		named, elsewhere := events.Span{d}.Covers(events.Span{e.happened}), !d.Overlaps(e.happened)
		switch {
		case named && !found && !e.log.refused:
			t.Errorf("the dates %v miss %s", d, e)
		case elsewhere && found && !possible:
			t.Errorf("the dates %v certainly have %s", d, e)
		case elsewhere && found && e.log.form.is(sure) && !e.happenedOrSent().Touches(d):
			t.Errorf("the dates %v possibly have %s", d, e)
		}
	}
}
