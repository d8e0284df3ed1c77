package events

// A hold keeps a batch unless its events are certainly outside the hold's dates, so it looks further than a search.

import (
	"sort"
	"strings"
	"time"

	"graven/internal/format/record/retention"
)

// Carriers are the fields in which shippers put a line that they have read, beside the time of that reading.
var Carriers = strings.Fields("log message msg MESSAGE Message body Body _raw event.original")

// UnnotedSpans returns the further times that the events in the value of a batch before version 4 may have. A key of release
// 0.3.0 counts no guesses, and none before release 0.6.0 counts the time of a line that a shipper has wrapped.
func (b *Batch) UnnotedSpans(value []byte) (spans Span, _ error) {
	add := func(s retention.Dates) {
		if last := len(spans) - 1; last >= 0 && spans[last].Widened(time.Hour).Overlaps(s) {
			spans[last] = spans[last].Union(s)
		} else {
			spans = append(spans, s)
		}
	}
	doubting, carried := *b, Batch{Arrived: b.Arrived, Rules: Rules{Version: BatchVersion, Layout: b.Layout, Year: b.Year}}
	doubting.Doubted = max(1, b.Doubted)
	var inner Event
	err := doubting.Each(value, func(e *Event) error {
		if e.Untimed || e.Unsure || e.Zoneless {
			add(e.Span()[0])
		}
		for i := 0; i < len(Carriers) && b.TimeField == ""; i++ {
			for line := range e.ValuesSeq(Carriers[i]) {
				carried.Read(&inner, line, Lead{})
				if inner.Assumed == YearOfArrival && inner.Time.Sub(e.Time).Abs() < 24*time.Hour { // the wrapper confirms the year
					inner.Unsure = false
				}
				if !inner.Untimed {
					add(inner.Span()[0])
				}
			}
		}
		return nil
	})
	return spans, err
}

// HoursOf returns the stream and the hours that a key prefix such as events/app/2027-03 names. ok is false for any other prefix.
func HoursOf(prefix string) (stream string, hours retention.Dates, ok bool) {
	const layout, all = hourLayout + "/", maxSeconds / 3600
	stream = StreamOf([]byte(prefix))
	date := strings.TrimPrefix(prefix, KeyPrefix(stream))
	if CheckName(stream) != nil || date == "" || len(date) > len(layout) {
		return "", hours, false
	}
	start := func(hour int) time.Time { return time.Unix(int64(hour)*3600, 0).UTC() }
	name := func(hour int) string { return start(hour).Format(layout)[:len(date)] }
	hours.From = start(sort.Search(all, func(hour int) bool { return name(hour) >= date }))
	hours.Before = start(sort.Search(all, func(hour int) bool { return name(hour) > date }))
	return stream, hours, hours.From.Before(hours.Before)
}
