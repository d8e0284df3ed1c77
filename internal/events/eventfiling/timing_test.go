package eventfiling

import (
	"testing"
	"time"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

func TestTheSpanOfAnEvent(t *testing.T) {
	const now, march, may = "2027-01-02T12:00:00Z", "2026-03-02T09:00:00Z", "2026-05-02T09:00:00Z"
	for _, c := range []struct {
		origin       Origin
		zone         string
		lines        []string // the last is examined
		at           string
		may, mustNot []string
	}{
		{Live, "", []string{"no time"}, now, nil, []string{march, "2027-01-02T11:59:59Z"}},
		{File, "", []string{"no time"}, now, []string{march}, []string{"2027-01-02T12:00:01Z"}},
		{Live, "", []string{`{"logged":"` + march + `"}`}, now, []string{march, may}, nil},
		{Live, "", []string{`{"time":[2026,3,2,9,0,0]}`}, now, []string{march, may}, nil},
		{Live, "", []string{`{"time":"2. Maerz 2026"}`}, now, []string{march, may}, nil},
		{Live, "", []string{`{"timestamp":46083.375}`}, now, []string{march, may}, nil},
		{Live, "", []string{`{"time":"12 ms","port":2026}`}, now, nil, []string{march}},
		{Live, "", []string{"2026-03-02 09:00:00 a"}, march, []string{"2026-03-02T23:00:00Z", "2026-03-01T19:00:00Z"}, []string{"2026-03-02T23:00:01Z", "2026-03-01T18:59:59Z"}},
		{Live, "Asia/Tokyo", []string{"2026-03-02 18:00:00 a"}, march, nil, []string{"2026-03-02T18:00:00Z"}},
		{Live, "Europe/Berlin", []string{"CEF:0|A|B|1|7|C|5|rt=Mar 02 2026 10:00:00 dtz=Asia/Tokyo"}, march, []string{"2026-03-02T01:00:00Z"}, []string{may}},
		{Live, "Europe/Berlin", []string{"CEF:0|A|B|1|7|C|5|rt=Mar 02 2026 10:00:00 dtz=Europe/Berlin"}, march, nil, []string{"2026-03-02T01:00:00Z"}},
		{Live, "", []string{"2026-03-02 01:00:00 PST a"}, march, []string{"2026-03-01T17:00:00Z"}, []string{"2026-03-02T01:00:00Z"}},
		{File, "", []string{`{"time":"2026-03-02 04:00:00 CDT"}`}, march, []string{"2026-03-02T08:00:00Z"}, []string{"2026-03-02T08:30:00Z"}},
		{Live, "", []string{"2027-01-02 04:00:00 PST a"}, now, nil, []string{"2027-01-01T20:00:00Z"}},
		{Live, "", []string{march + " PST and CDT are names"}, march, nil, []string{"2026-03-01T17:00:00Z", "2026-03-02T01:00:00Z", "2026-03-02T08:00:00Z"}},
		{Live, "America/Los_Angeles", []string{"2026-03-02 01:00:00 PST a"}, march, nil, []string{"2026-03-01T17:00:00Z"}},
		{Live, "", []string{"02/03/2026 09:00:00 +0000 a"}, march, []string{"2026-02-03T09:00:00Z"}, []string{"2026-02-20T09:00:00Z"}},
		{Live, "UTC", []string{"Mar  2 09:00:00 web1 a"}, march, []string{"2025-03-02T09:00:00Z", "2019-03-02T09:00:00Z"}, []string{may}},
		{Live, "UTC", []string{"Mar  2 09:00:00 web1 a", "\tat Shop.pay"}, march, []string{"2025-03-02T09:00:00Z"}, []string{may}},
		{Live, "", []string{`{"time":"` + may + `","log":"` + march + ` a"}`}, march, []string{may}, []string{"2026-04-02T09:00:00Z"}},
		{Live, "", []string{`{"time":"` + may + `","log":"` + march + ` a"}`, `{"time":"` + may + `","log":"\tat Shop.pay"}`}, march, []string{may}, nil},
		{Live, "", []string{`{"time":"` + may + `","message":"it was approved on 2026-03-02 09:00:00"}`}, may, []string{march}, []string{"2026-04-02T09:00:00Z"}},
		{Live, "", []string{`{"time":"` + may + `","log":"Monday 2 March 2026, 09h00 a"}`}, may, []string{march}, nil},
		{Live, "", []string{`{"time":"` + may + `","msg":"the invoice is due on 2026-03-02"}`}, may, nil, []string{march}},
		{Live, "", []string{`{"time":"` + may + `","message":"port 2020 of 10.0.0.1:8080"}`}, may, nil, []string{march}},
		{Live, "", []string{`{"time":"` + may + `","message":"` + march + ` a"}`, `{"time":"` + may + `","log":{"offset":7},"message":"b"}`}, may, nil, []string{march}},
		{Live, "", []string{may + " a", "INFO 2026-03-02 09:00 b"}, may, []string{march}, []string{"2026-04-02T09:00:00Z"}},
		{Live, "", []string{may + " a", "\tat shop-2026-03-02.jar"}, may, nil, []string{march}},
		{Program, "", []string{`{"time":"` + may + `","message":"` + march + ` is the deadline"}`}, may, nil, []string{march}},
		{Live, "", []string{`{"time":"` + may + `","created_at":"` + march + `"}`}, may, []string{march}, nil},
		{Program, "", []string{`{"time":"` + may + `","created_at":"` + march + `"}`}, may, nil, []string{march}},
		{Live, "", []string{`{"created_at":"` + march + `"}`}, march, []string{now}, []string{may}},
		{Live, "", []string{"1970-01-01T00:00:09Z boot"}, "1970-01-01T00:00:09Z", []string{now}, []string{march}},
	} {
		stream := &events.Stream{Name: "app", Rules: events.Rules{Version: events.Version, Zone: c.zone}, Takes: events.StoredTimes}
		filer := NewFiler(stream, parseTime(t, now))
		filer.Origin = c.origin
		for _, line := range c.lines {
			filer.Add([]byte(line))
		}
		line := c.lines[len(c.lines)-1]
		e := storedEvent(t, filer, line)
		if !e.Time.Equal(parseTime(t, c.at)) {
			t.Errorf("%s is filed under %v, expected %s", line, e.Time, c.at)
		}
		for expected, times := range map[bool][]string{true: c.may, false: c.mustNot} {
			for _, at := range times {
				if touches, _ := e.Within(retention.Instant(parseTime(t, at))); touches != expected {
					t.Errorf("%s may be of %s: %v", line, at, touches)
				}
			}
		}
	}
}

func TestAPipedLogThatRunsPastItsYearMatchesLaterDates(t *testing.T) {
	stream := &events.Stream{Name: "app", Rules: events.Rules{Version: events.Version, Zone: "UTC", Year: "2024"}, Takes: events.StoredTimes}
	for before, expected := range map[string]bool{"Dec 31 23:58:00 web1 a": true, "Jan  9 00:00:00 web1 a": false} {
		const line = "Jan  8 00:02:00 web1 b"
		filer := NewFiler(stream, parseTime(t, "2027-06-02T12:00:00Z"))
		filer.Add([]byte(before))
		filer.Add([]byte(line))
		e := storedEvent(t, filer, line)
		if touches, _ := e.Within(retention.Instant(parseTime(t, "2025-01-08T00:02:00Z"))); touches != expected {
			t.Errorf("after %q, the line may be of 2025: %v", before, touches)
		}
	}
}

func parseTime(t *testing.T, text string) time.Time {
	t.Helper()
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// storedEvent reads a line as a verifier does.
func storedEvent(t *testing.T, f *Filer, line string) (found events.Event) {
	t.Helper()
	for _, stored := range f.Finish() {
		b, err := events.ParseBatch(stored.Key, stored.Type)
		if err == nil {
			err = b.Each(stored.Value, func(e *events.Event) error {
				if string(e.Line) == line {
					found = e.Clone()
				}
				return nil
			})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}
