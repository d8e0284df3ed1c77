package events

// A batch of version 4 stores each event after the times that its writer chose (docs/format.md §54.8).

import (
	"bytes"
	"strconv"
	"strings"
	"time"
)

// spanNote precedes the span at the end of the key of such a batch, or of a pointer.
const spanNote = "_s"

// AppendStored appends a line of version 4. others is the span besides the time, rounded to seconds.
func AppendStored(dst, event []byte, at time.Time, others Span) []byte {
	dst = strconv.AppendInt(dst, at.UnixNano(), 10)
	if len(others) > 0 {
		dst = inSeconds.append(append(dst, ','), others, at)
	}
	return append(append(append(dst, '\t'), event...), '\n')
}

// EventOf returns the event in a line of the batch's value.
func (b *Batch) EventOf(line []byte) []byte {
	if b.Version == StoredTimes {
		_, line, _ = bytes.Cut(line, []byte("\t"))
	}
	return line
}

// readStored makes e the event of a line. If the times are malformed, e has no line.
func readStored(e *Event, line []byte) {
	*e = Event{members: e.members[:0], Others: e.Others[:0]}
	times, event, _ := bytes.Cut(line, []byte("\t"))
	digits, ranges, hasRanges := bytes.Cut(times, []byte(","))
	nanos, err := strconv.ParseUint(string(digits), 10, 63)
	valid := err == nil && (digits[0] != '0' || len(digits) == 1)
	if e.Time = time.Unix(0, int64(nanos)).UTC(); valid && hasRanges {
		e.Others, valid = inSeconds.parse(e.Others, ranges, e.Time)
	}
	if valid {
		e.Line = event
	}
}

func spellSpanNote(s Span, hour time.Time) string {
	return spanNote + string(inHours.append(nil, s, hour))
}

// parseSpanNote returns the span at the end of a suffix, or nil unless there is one that has the hour.
func parseSpanNote(suffix string, hour time.Time) Span {
	at := strings.LastIndex(suffix, spanNote)
	if at < 0 {
		return nil
	}
	s, valid := inHours.parse(nil, []byte(suffix[at+len(spanNote):]), hour)
	if !valid || !s.Covers(Span{hourAt(hour)}) {
		return nil
	}
	return s
}
