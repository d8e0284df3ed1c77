package events

import (
	"bytes"
	"fmt"
	"strings"
	"time"
)

// MaxBatch is the greatest length of a batch in bytes.
const MaxBatch = MaxEvent + 1

const (
	hourLayout    = "2006-01-02T15"
	arrivalLayout = "20060102T150405.000000000Z"
)

// Batch is what the key and the media type of a batch say.
type Batch struct {
	Stream  string
	Hour    time.Time // its start
	Arrived time.Time // by the clock of the program that filed the events
	Settings
	Rules

	// Counted is set if the key ends with [Batch.Notes], which have the remaining fields. Only version 1 does without them.
	Counted  bool
	Stored   Span // of version 4, which has no other notes
	Guesses  Guesses
	Offset   time.Duration // how far the stream's zone was ahead of UTC for these events
	Repeated bool          // the zone has their local times twice, so Offset is a guess
	Lead     Lead          // of the first line
	// Doubted is how many of Guesses.Unsure only version 3 doubts, in a batch of an earlier version. Unless it is 0, they are
	// read as unsure.
	Doubted uint64
}

// Key returns the key of the batch. suffix tells it from others that arrived at the same time.
func (b *Batch) Key(suffix string) []byte {
	return hourKey(KeyPrefix(b.Stream), b.Hour, b.Arrived, suffix)
}

func hourKey(prefix string, hour, arrived time.Time, suffix string) []byte {
	return []byte(prefix + hour.UTC().Format(hourLayout) + "/" + arrived.UTC().Format(arrivalLayout) + "-" + suffix)
}

// parseHourKey reads what [hourKey] returns.
func parseHourKey(prefix string, key []byte) (hour, arrived time.Time, suffix string, valid bool) {
	start, id, _ := strings.Cut(strings.TrimPrefix(string(key), prefix), "/")
	arrival, suffix, _ := strings.Cut(id, "-")
	hour, _ = time.Parse(hourLayout, start) // spelling the key again shows what is wrong
	arrived, _ = time.Parse(arrivalLayout, arrival)
	inRange := func(t time.Time) bool { return t.Unix() >= 0 && t.Unix() < maxSeconds }
	return hour, arrived, suffix, inRange(hour) && inRange(arrived) && bytes.Equal(hourKey(prefix, hour, arrived, suffix), key)
}

// ParseBatch reads the key and the media type of a batch. The error matches [ErrMisfiled] or [ErrVersion].
func ParseBatch(key []byte, mediaType string) (b Batch, err error) {
	if b.Settings, b.Rules, err = ParseRules(mediaType); err != nil {
		return b, fmt.Errorf("key %.200q: %w", key, err)
	}
	b.Stream = StreamOf(key)
	var suffix string
	var valid bool
	if b.Hour, b.Arrived, suffix, valid = parseHourKey(KeyPrefix(b.Stream), key); b.Stream == "" || !valid {
		return b, fmt.Errorf("key %.200q: %w: expected the form events/STREAM/2027-03-01T14/20270301T142233.000000000Z-SUFFIX", key, ErrMisfiled)
	}
	if b.Version == StoredTimes {
		b.Stored = parseSpanNote(suffix, b.Hour)
		b.Counted = b.Stored != nil
	} else {
		b.parseNotes(suffix)
	}
	switch {
	case b.Counted:
	case b.Version >= Version:
		return b, fmt.Errorf("key %.200q: %w: expected notes such as %s or %s0~0 at its end", key, ErrMisfiled, noGuesses, spanNote)
	default:
		b.Doubted = 1 // its writer knew none of the doubts of version 3
	}
	return b, nil
}

// Each calls fn with the events of the batch's value, and stops at its first error. fn must not keep the event; see
// [Event.Clone]. An event of another hour, or a value that is not lines, is an error that matches [ErrMisfiled].
func (b *Batch) Each(value []byte, fn func(*Event) error) error {
	lines, err := b.Lines(value)
	if err != nil {
		return err
	}
	return b.eachLine(lines, func(_ int, e *Event) error { return fn(e) })
}

// eachLine is [Batch.Each] for the result of [Batch.Lines]. The first line has the number 1.
func (b *Batch) eachLine(lines []byte, fn func(number int, e *Event) error) error {
	var e Event
	number, lead := 0, b.Lead
	for line := range bytes.Lines(lines) {
		if number++; b.isErased(line) {
			continue
		}
		lead = b.Read(&e, line[:len(line)-1], lead)
		if err := b.checkFiled(number, &e); err != nil {
			return err
		}
		if err := fn(number, &e); err != nil {
			return err
		}
	}
	return nil
}

func (b *Batch) isErased(line []byte) bool { return b.Shared && len(line) == 1 }

// countErased counts the erased events in the result of [Batch.Lines].
func (b *Batch) countErased(lines []byte) (n uint64) {
	if !b.Shared {
		return 0
	}
	for line := range bytes.Lines(lines) {
		if b.isErased(line) {
			n++
		}
	}
	return n
}

func (b *Batch) checkFiled(number int, e *Event) error {
	if len(e.Line) == 0 {
		return fmt.Errorf("%w: line %d has no event, or malformed times", ErrMisfiled, number)
	}
	if at, hour := e.Time.Unix(), b.Hour.Unix(); at < hour || at >= hour+3600 {
		return fmt.Errorf("%w: line %d belongs to the hour %s", ErrMisfiled, number, e.Time.Format(hourLayout))
	}
	if !b.Stored.Covers(e.Others) {
		return fmt.Errorf("%w: line %d may have a time that the key leaves out", ErrMisfiled, number)
	}
	return nil
}
