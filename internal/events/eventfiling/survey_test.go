package eventfiling

import (
	"errors"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/events"
)

func TestAFileIsRefusedOnlyIfADateIsAGuess(t *testing.T) {
	const swappable, twoFields = "02/03/2026 09:00:00 +0000 a", `{"time":"2026-03-02T09:00:00Z","eventTime":"2026-02-01T00:00:00Z"}`
	inYear := func(year string) events.Stream { return events.Stream{Rules: events.Rules{Year: year}} }
	for _, c := range []struct {
		lines        []string
		stream       events.Stream
		flag, filing string // that the refusal names, or the hour of the first line
	}{
		{lines: []string{swappable}, flag: "--time-layout"},
		{lines: []string{swappable, "12/03/2026 09:00:00 +0000 b"}, flag: "--time-layout"},
		{lines: []string{swappable, "13/03/2026 09:00:00 +0000 b"}, filing: "2026-03-02T09"},
		{lines: []string{swappable, "02/13/2026 09:00:00 +0000 b"}, filing: "2026-02-03T09"},
		{lines: []string{swappable, "13/03/2026 09:00:00 +0000 b", "02/13/2026 09:00:00 +0000 c"}, flag: "--time-layout"},
		{lines: []string{"03/03/2026 09:00:00 +0000 a"}, filing: "2026-03-03T09"},
		{lines: []string{swappable}, stream: events.Stream{Rules: events.Rules{Layout: "%d/%m/%Y %T"}}, filing: "2026-03-02T09"},
		{lines: []string{"Mar  2 09:00:00 web1 a"}, flag: "--year"},
		{lines: []string{"Mar  2 09:00:00 web1 a"}, stream: events.Stream{Rules: events.Rules{Year: "2026-03"}}, filing: "2026-03-02T09"},
		{lines: []string{"02-03-2026 09:00:00 a"}, flag: "'%d-%m-%Y %T'"},
		{lines: []string{"Dec 31 23:58:00 web1 a", "Jan  1 00:02:00 web1 b"}, stream: inYear("2025"), flag: "event 2 is far before"},
		{lines: []string{"Dec 31 23:58:00 web1 a", "Jan  1 00:02:00 web1 b"}, stream: inYear("2025-12"), filing: "2025-12-31T23"},
		{lines: []string{"Jul  3 00:00:01 web1 a", "Jan  1 00:00:00 web1 b"}, stream: inYear("2025"), flag: "event 2 is far before"},
		{lines: []string{"Jul  3 00:00:00 web1 a", "Jan  1 00:00:00 web1 b"}, stream: inYear("2025"), filing: "2025-07-03T00"},
		{lines: []string{"23:58:00 a", "00:02:00 b"}, stream: events.Stream{Rules: events.Rules{Layout: "%T", Year: "2025-07-15"}}, flag: "event 2 is far before"},
		{lines: []string{"23:58:00 a", "23:57:00 b"}, stream: events.Stream{Rules: events.Rules{Layout: "%T", Year: "2025-07-15"}}, filing: "2025-07-15T23"},
		{lines: []string{twoFields}, flag: "--time-field time"},
		{lines: []string{twoFields}, stream: events.Stream{Settings: events.Settings{TimeField: "time"}}, filing: "2026-03-02T09"},
		{lines: []string{`{"logged":"2026-03-02T09:00:00Z"}`}, flag: "--time-field logged"},
		{lines: []string{`{"time":"2026-03-02T09:00:00Z"}`, `{"logged":"2026-03-02T09:00:00Z"}`}, filing: "2026-03-02T09"},
		{lines: []string{"2026-03-02 09:00:00 no zone"}, filing: "2026-03-02T09"},
		{lines: []string{"no time"}, filing: "2027-01-02T12"},
	} {
		c.stream.Name, c.stream.Version, c.stream.Takes = "app", events.Version, events.StoredTimes
		survey, filer := NewSurvey(&c.stream), NewFiler(&c.stream, time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC))
		for _, line := range c.lines {
			survey.Add([]byte(line))
		}
		err := survey.Check()
		if c.flag != "" {
			if !errors.Is(err, ErrGuess) || !strings.Contains(err.Error(), c.flag) {
				t.Errorf("%q: %v, expected a refusal that names %s", c.lines, err, c.flag)
			}
			continue
		}
		survey.Settle(filer)
		filer.Add([]byte(c.lines[0]))
		if key := string(filer.Finish()[0].Key); err != nil || !strings.Contains(key, c.filing) || filer.Unsure > 0 {
			t.Errorf("%q has the key %s and %d unsure times, expected %s: %v", c.lines, key, filer.Unsure, c.filing, err)
		}
	}
}
