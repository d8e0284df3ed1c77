package eventlibs

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"time"

	"graven/internal/format/record/events"
)

func TestOnlyAnEventsOwnTimeCountsAsGiven(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		text, err := os.ReadFile(repository + "/testdata/format/events/stamps.jsonl")
		must(t, err)
		var list []any
		times := map[string]time.Time{}
		for line := range bytes.Lines(text) {
			var v struct {
				Event  json.RawMessage
				Stored string
				Time   time.Time
			}
			must(t, json.Unmarshal(line, &v))
			list, times[v.Stored] = append(list, v.Event), v.Time
		}
		check := func(stream string, list ...any) {
			to := start()
			_, err := to.AppendEvents(t.Context(), stream, list, events.AppendOptions{Time: noon})
			must(t, err)
			r, err := to.SearchEvents(t.Context(), events.Query{Stream: stream}, events.SearchOptions{}, func(m *events.Match) error {
				if !m.Time.Equal(times[string(m.Line)]) || m.Doubtful() {
					t.Errorf("%s has the span %v", m.Line, m.Span())
				}
				return nil
			})
			if err != nil || r.Matches != uint64(len(list)) {
				t.Errorf("found %+v, %v", r, err)
			}
		}
		check("automatic", list...)

		s.set(func(stream *events.Stream) { stream.TimeField = "created_at" })
		times[`{"created_at":"2020-01-01T00:00:00Z"}`] = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
		check("app", object{"created_at": "2020-01-01T00:00:00Z"})
	})
}
