package eventfiling

// A line without a time that can be read takes that of the line before it, or of its shipper. If it has a full date anywhere, that
// may be its own.

import (
	"bytes"
	"regexp"
	"time"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// fullDate matches a day, a month and a year of four digits. Its group is a date that has only one meaning.
var fullDate = regexp.MustCompile(`\b(?:((?:19|20)\d\d-\d\d-\d\d)|(?:19|20)\d\d(?:[-./]\d\d?[-./]\d|年)|\d\d?[-./]\d\d?[-./](?:19|20)\d\d\b|` +
	`(?i:(?:\d\d?[-./ ]+` + monthName + `|` + monthName + ` +\d\d?)[-,./ ]+(?:19|20)\d\d\b))`)

const monthName = `(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*`

// mentionedDates returns the times that the dates in a text allow. An indented text has none, because it belongs to another line.
func mentionedDates(text []byte) (span events.Span) {
	const most = 8
	if isBlank(text[0]) || !hasYear(text) {
		return nil
	}
	for i, found := range fullDate.FindAllSubmatch(text, most) {
		start, err := time.Parse(time.DateOnly, string(found[1]))
		if err != nil || i == most-1 {
			return events.Span{allTimes}
		}
		span = append(span, retention.Dates{From: start, Before: start.Add(day)}.Widened(events.MaxOffset))
	}
	return span
}

// hasYear spares most lines the pattern.
func hasYear(text []byte) bool {
	return (bytes.Contains(text, []byte("20")) || bytes.Contains(text, []byte("19"))) && hasDigits(text)
}
