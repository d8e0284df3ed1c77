package eventfiling

import (
	"bytes"
	"time"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// readingRules returns how a filer reads the events of a stream. A vault of 0.5.0 can still have a stream of version 1. Its events
// get the times of that version, and are unsure where version 3 differs.
func readingRules(s *events.Stream) events.Batch {
	b := events.Batch{Stream: s.Name, Settings: s.Settings, Rules: s.Rules}
	if s.Version == events.Version && s.Takes >= events.BatchVersion {
		b.Version = events.BatchVersion
	} else {
		b.Doubted = 1
	}
	return b
}

// label gives a batch that has the filer's rules its counts.
func (d *draft) label(b *events.Batch) {
	if b.Guesses = d.guesses; b.Doubted > 0 {
		plain := *b
		plain.Doubted = 0
		b.Guesses = countGuesses(b, d.lines)
		b.Doubted = b.Guesses.Unsure - countGuesses(&plain, d.lines).Unsure
	}
}

// countGuesses reads lines as a verifier of the batch does.
func countGuesses(b *events.Batch, lines []byte) (guesses events.Guesses) {
	var e events.Event
	lead := b.Lead
	for line := range bytes.Lines(lines) {
		lead = b.Read(&e, line[:len(line)-1], lead)
		guesses.Count(&e)
	}
	return guesses
}

// span returns that of a batch which stores the draft's times.
func (d *draft) span(hour time.Time) events.Span {
	span := events.Span{retention.Instant(hour)}.Rounded(time.Hour)
	for _, t := range d.timings {
		if others := t.others.Rounded(time.Second); !span.Covers(others) {
			span = append(span, others...).Rounded(time.Hour)
		}
	}
	return span
}

// withTimes returns the value of a batch that stores its times, and gives the batch that version and its span.
func (d *draft) withTimes(b *events.Batch) []byte {
	value, rest := make([]byte, 0, len(d.lines)+d.timeBytes), d.lines
	for _, t := range d.timings {
		others := t.others.Rounded(time.Second)
		for range t.lines {
			var line []byte
			line, rest, _ = bytes.Cut(rest, []byte("\n"))
			value = events.AppendStored(value, line, t.at, others)
		}
	}
	b.Version, b.Stored = events.StoredTimes, d.span(b.Hour)
	b.Shared, b.Compress = d.isShared, b.Compress && !d.isShared
	return value
}
