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

	// Counted is set if the key ends with [Batch.Notes], which have the remaining fields. Version 2 requires them.
	Counted  bool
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
	return []byte(KeyPrefix(b.Stream) + b.Hour.UTC().Format(hourLayout) + "/" + b.Arrived.UTC().Format(arrivalLayout) + "-" + suffix)
}

// ParseBatch reads the key and the media type of a batch. The error matches [ErrMisfiled] or [ErrVersion].
func ParseBatch(key []byte, mediaType string) (b Batch, err error) {
	if b.Settings, b.Rules, err = ParseRules(mediaType); err != nil {
		return b, fmt.Errorf("key %.200q: %w", key, err)
	}
	b.Stream = StreamOf(key)
	hour, id, _ := strings.Cut(strings.TrimPrefix(string(key), KeyPrefix(b.Stream)), "/")
	arrived, suffix, _ := strings.Cut(id, "-")
	b.Hour, _ = time.Parse(hourLayout, hour) // spelling the key again shows what is wrong
	b.Arrived, _ = time.Parse(arrivalLayout, arrived)
	inRange := func(t time.Time) bool { return t.Unix() >= 0 && t.Unix() < maxSeconds }
	if b.Stream == "" || !inRange(b.Hour) || !inRange(b.Arrived) || !bytes.Equal(b.Key(suffix), key) {
		return b, fmt.Errorf("key %.200q: %w: expected the form events/STREAM/2027-03-01T14/20270301T142233.000000000Z-SUFFIX", key, ErrMisfiled)
	}
	b.parseNotes(suffix)
	if b.Version >= Version && !b.Counted {
		return b, fmt.Errorf("key %.200q: %w: expected notes such as %s at its end", key, ErrMisfiled, noGuesses)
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
		number++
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

func (b *Batch) checkFiled(number int, e *Event) error {
	if len(e.Line) == 0 {
		return fmt.Errorf("%w: line %d is empty", ErrMisfiled, number)
	}
	if at, hour := e.Time.Unix(), b.Hour.Unix(); at < hour || at >= hour+3600 {
		return fmt.Errorf("%w: line %d belongs to the hour %s", ErrMisfiled, number, e.Time.Format(hourLayout))
	}
	return nil
}
