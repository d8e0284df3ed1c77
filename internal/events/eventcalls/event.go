package eventcalls

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/events/eventfiling"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// Kind says whether an event gets a time.
type Kind uint8

const (
	// Line is stored as it is.
	Line Kind = iota
	// Value is a JSON object that gets a time unless it has one.
	Value
	// LogRecord is a JSON object whose time is [Event.At], whatever its attributes are called.
	LogRecord
)

// Event is an event before it is filed.
type Event struct {
	Text []byte
	Kind Kind
	At   time.Time // zero means the moment of the call
}

// maxStamp bounds what [Event.line] adds: a name of 100 bytes, which JSON may escape, and a time, or two short names with times.
const maxStamp = 256

// Encode returns the event for a line or a value. It shares no memory with it. The error matches [events.ErrInvalid].
func Encode(event any) (e Event, err error) {
	switch line := event.(type) {
	case string:
		e.Text = []byte(line)
	case []byte:
		e.Text = bytes.Clone(line)
	default:
		var out bytes.Buffer
		encoder := json.NewEncoder(&out)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(event); err != nil {
			return e, fmt.Errorf("%w: %w", events.ErrInvalid, err)
		}
		e.Text, e.Kind = bytes.Clone(bytes.TrimSuffix(out.Bytes(), []byte("\n"))), Value
	}
	return e, e.Check()
}

// Check returns an error that matches [events.ErrInvalid] unless the event can be stored. It does not quote the event.
func (e *Event) Check() error {
	most := events.MaxEvent
	if e.Kind != Line {
		most -= maxStamp
	}
	switch {
	case len(bytes.Trim(e.Text, " \t\r\n")) == 0:
		return fmt.Errorf("%w: the line is empty or blank", events.ErrInvalid)
	case bytes.IndexByte(e.Text, '\n') >= 0:
		return fmt.Errorf("%w: the line has a line feed; pass each line by itself and without its end, or put the text into a value", events.ErrInvalid)
	case len(e.Text) > most:
		return fmt.Errorf("%w: the event has %d bytes, but the limit is %d", events.ErrInvalid, len(e.Text), most)
	case e.Kind == Line && eventfiling.IsBinary(e.Text):
		return fmt.Errorf("%w: the line is binary data; pass text, or a value that becomes JSON", events.ErrInvalid)
	case e.Kind != Line && e.Text[0] != '{':
		return fmt.Errorf("%w: expected a string, a []byte, or a value that becomes a JSON object", events.ErrInvalid)
	}
	return nil
}

// EncodeAll is [Encode] for the events of one call.
func EncodeAll(list []any) ([]Event, error) {
	if len(list) == 0 || len(list) > events.MaxAppendEvents {
		return nil, fmt.Errorf("%w: a call takes 1 to %d events, but has %d", events.ErrInvalid, events.MaxAppendEvents, len(list))
	}
	encoded, size := make([]Event, len(list)), 0
	for i, event := range list {
		e, err := Encode(event)
		if err != nil {
			return nil, fmt.Errorf("event %d: %w", i, err)
		}
		encoded[i] = e
		if size += len(e.Text) + 1; size > events.MaxAppendBytes {
			return nil, fmt.Errorf("%w: a call takes %d bytes, but the first %d events have %d; divide them, or use an EventWriter", events.ErrInvalid, events.MaxAppendBytes, i+1, size)
		}
	}
	return encoded, nil
}

// stampLayout has a fixed width and microseconds, which every library can write.
const stampLayout = "2006-01-02T15:04:05.000000Z"

// line returns the event as it is stored. A member of the caller is never replaced or repeated.
func (e *Event) line(rules *events.Batch, scratch *events.Event) []byte {
	if e.Kind == Line {
		return e.Text
	}
	at, field := cmp.Or(e.At, rules.Arrived), cmp.Or(rules.TimeField, "time")
	rules.Read(scratch, e.Text, events.Lead{})
	timed := !scratch.Untimed
	line, misdated := e.Text, false
	if e.Kind == Value && timed && rules.TimeField == "" {
		if at, misdated = ownTime(rules, scratch, at); misdated {
			timed = false
			if scratch.JSON(field) != nil {
				field = "@timestamp"
			}
		}
	}
	if e.Kind == LogRecord {
		timed = timed && scratch.Time.Equal(at)
		field = cmp.Or(rules.TimeField, "@timestamp") // it precedes all other fields
	}
	if !timed && scratch.JSON(field) == nil {
		line = stamped(line, field, at)
		rules.Read(scratch, line, events.Lead{})
	}
	disputed := (e.Kind == LogRecord || misdated) && rules.TimeField == "" && scratch.Unsure && scratch.Time.Sub(at).Abs() < time.Microsecond
	if disputed && scratch.JSON("@t") == nil { // no field after that one counts as a time
		line = stamped(line, "@t", at)
	}
	return line
}

// withoutOtherTimes ends an object. Of the members with one name, only the last can date an event.
var withoutOtherTimes = []byte(`,"` + strings.Join(eventfiling.OtherTimes, `":null,"`) + `":null}`)

// ownTime returns the time that a value needs as a stamp, if one of [eventfiling.OtherTimes] has dated it: that of another
// field, or else that of the call. A guess never becomes a stamp.
func ownTime(rules *events.Batch, read *events.Event, call time.Time) (at time.Time, misdated bool) {
	if !slices.ContainsFunc(eventfiling.OtherTimes, func(name string) bool { return bytes.Contains(read.Line, []byte(name)) }) {
		return call, false
	}
	var own events.Event
	rules.Read(&own, slices.Concat(read.Line[:len(read.Line)-1], withoutOtherTimes), events.Lead{})
	if own.Untimed {
		return call, true
	}
	return own.Time, !own.Time.Equal(read.Time) && !own.Unsure && !own.Zoneless && !own.Local
}

// stamped returns an object with a first member that has a time.
func stamped(object []byte, field string, at time.Time) []byte {
	stamp := fmt.Appendf(record.AppendString([]byte("{"), field), `:"%s"`, at.UTC().Format(stampLayout))
	if object[1] != '}' {
		stamp = append(stamp, ',')
	}
	return slices.Concat(stamp, object[1:])
}

// Lines returns events as a stream stores them if they arrive at a time.
func Lines(s *events.Stream, list []Event, arrived time.Time) [][]byte {
	rules := events.Batch{Arrived: arrived.UTC(), Settings: s.Settings, Rules: s.Rules}
	if s.Version == events.Version && s.Takes >= events.BatchVersion {
		rules.Version = events.BatchVersion
	} else {
		rules.Doubted = 1 // so that events get the doubts that their filer will count
	}
	lines := make([][]byte, len(list))
	var scratch events.Event
	for i := range list {
		lines[i] = list[i].line(&rules, &scratch)
	}
	return lines
}
