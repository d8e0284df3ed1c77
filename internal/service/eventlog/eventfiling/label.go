package eventfiling

// A batch gets the lowest version that gives its events their times, so that older programs can search as many as possible.

import (
	"bytes"
	"time"

	"graven/record/events"
	"graven/record/retention"
)

// readingRules returns how a filer reads the events of a stream. If the vault takes no batches of the newest version, the events
// get the times of the stream's own version, and are unsure where the newest one differs.
func readingRules(s *events.Stream) events.Batch {
	b := events.Batch{Stream: s.Name, Settings: s.Settings, Rules: s.Rules}
	if s.Version == events.Version && s.Takes >= events.BatchVersion {
		b.Version = events.BatchVersion
	} else {
		b.Doubted = 1
	}
	return b
}

// label gives a batch that has the filer's rules its version and its counts.
func (d *draft) label(b *events.Batch) {
	needsRules := d.needsRules
	b.Guesses, b.Doubted = d.guesses, 0
	if d.revised {
		older := *b
		older.Version = min(b.Version, events.Version)
		if b.Version == events.BatchVersion && !sameTimes(b, &older, d.lines) {
			return
		}
		needsRules = older.Compress || !older.Automatic()
		b.Guesses = countGuesses(&older, d.lines, func(e *events.Event) { needsRules = needsRules || !e.SameInVersion1(b.TimeField) })
		older.Doubted = 1
		plain := b.Guesses
		b.Guesses = countGuesses(&older, d.lines, func(*events.Event) {})
		b.Doubted = b.Guesses.Unsure - plain.Unsure
	}
	b.Version = min(b.Version, events.Version)
	if !needsRules {
		b.Rules = events.Rules{}
	}
}

func sameTimes(a, b *events.Batch, lines []byte) bool {
	var inA, inB events.Event
	leadA, leadB := a.Lead, b.Lead
	for line := range bytes.Lines(lines) {
		line = line[:len(line)-1]
		leadA, leadB = a.Read(&inA, line, leadA), b.Read(&inB, line, leadB)
		if !inA.Time.Equal(inB.Time) || inA.Untimed != inB.Untimed {
			return false
		}
	}
	return true
}

// countGuesses reads lines as a verifier of the batch does, and calls each with their events.
func countGuesses(b *events.Batch, lines []byte, each func(*events.Event)) (guesses events.Guesses) {
	var e events.Event
	lead := b.Lead
	for line := range bytes.Lines(lines) {
		lead = b.Read(&e, line[:len(line)-1], lead)
		guesses.Count(&e)
		each(&e)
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
