package events

import (
	"bytes"
	"iter"
	"slices"
	"time"
	"unicode/utf8"

	"graven/internal/format/record/retention"
	"graven/internal/format/subjects"
)

// MaxEvent is the greatest length of an event in bytes, without its line feed.
const MaxEvent = 16<<20 - 1

// Event is one line of a stream. It is for one goroutine at a time.
type Event struct {
	Line []byte // without its line feed
	// Time is the likeliest one, in UTC. [Event.Span] has all that the event may have.
	Time time.Time
	// Others are the further times that its writer has stored. The next six fields are those of batches that store none.
	Others Span
	// Possible is set by a search with dates if the event may also have happened outside them.
	Possible bool

	// Untimed is set if the event has no time, and Time is that of its arrival.
	Untimed bool
	// Zoneless is set if the event's time has no zone, and was read as UTC or occurs twice in the zone of its stream.
	Zoneless bool
	// Local is set if the event's time has no zone, and was read with the offset of its batch.
	Local bool
	// Unsure is set if the event may have another date. Assumed says why, unless it only continues such an event.
	Unsure  bool
	Assumed Assumption
	// Continued is set if the event is text that has the time of the line before it.
	Continued bool

	rivals [2]uint8 // see [Event.Rivals]

	parsed, object bool
	// members are those of the object, so that a field is found without reading the line again. If wide is set, the object has
	// more than maxIndexed, and members is incomplete.
	members   []member
	wide      bool
	unescaped []byte      // the line with its escapes replaced, once a search for a text has needed it
	asObject  *textObject // once a search has needed the fields of a text
}

// Assumption is what the date of an event rests on, besides its line. It is zero if there is nothing.
type Assumption uint8

// All but YearOfStream make an event unsure.
const (
	YearOfArrival Assumption = iota + 1
	YearOfStream
	MonthFirst // its day and month could be swapped
	OneOfTwo   // it has a time, and could also continue the line before it
	UnreadZone // something like an offset follows its time, and was not read with certainty
	UnreadHalf // something like AM or PM follows its time, and was not read
	TwoFields  // two known fields have times that are far apart
	Borrowed   // its time is that of a collector or a wrapper
	Outdated   // its batch has an earlier version, and version 3 would give it another time
)

func (a Assumption) unsure() bool { return a != 0 && a != YearOfStream }

// maxIndexed bounds the members that an event keeps, so that its memory does not depend on its line.
const maxIndexed = 512

// Set makes e the event of a line, which it keeps. timeField is that of [Settings]. It applies the rules of version 1;
// [Batch.Read] applies those of any batch.
func (e *Event) Set(line []byte, timeField string, arrived time.Time) {
	*e = Event{Line: line, members: e.members[:0]}
	if nanos, zoneless, ok := e.findTime(timeField); ok {
		e.Time, e.Zoneless = time.Unix(0, nanos).UTC(), zoneless
	} else {
		e.Time, e.Untimed = arrived, true
	}
}

// Clone returns an event that stays valid when e is set again. It shares the line.
func (e *Event) Clone() Event {
	return Event{Line: e.Line, Time: e.Time, Others: slices.Clone(e.Others), Possible: e.Possible, Untimed: e.Untimed, Zoneless: e.Zoneless, Local: e.Local, Unsure: e.Unsure, Assumed: e.Assumed, Continued: e.Continued, rivals: e.rivals}
}

// IsJSON reports whether the line is a JSON object.
func (e *Event) IsJSON() bool {
	if b := e.Line; !e.parsed {
		i := skipSpace(b, 0)
		if e.parsed = true; i < len(b) && b[i] == '{' {
			end := endOfList(b, i, 1, e.index)
			e.object = end > 0 && skipSpace(b, end) == len(b)
		}
		if !e.object {
			e.members = e.members[:0]
		}
	}
	return e.object
}

func (e *Event) index(m member) bool {
	e.wide = len(e.members) == maxIndexed
	if !e.wide {
		e.members = append(e.members, m)
	}
	return true
}

// membersFor returns members of the event in their order. Among them is the last one of each wanted name.
func (e *Event) membersFor(wanted func(name []byte) bool) []member {
	switch {
	case !e.IsJSON():
		return nil
	case !e.wide:
		return e.members
	}
	members, _ := lastMembers(nil, e.Line, skipSpace(e.Line, 0), wanted)
	return members
}

// Values returns the values of a field: strings without their quotes and escapes, and others as they are written.
//
// A dot in the field leads into an object, or is part of a member's name. An array stands for its elements, and a
// repeated name has all its values. A line of text has the fields of its pairs NAME=VALUE, or those of JSON with NaN or Infinity.
func (e *Event) Values(field string) (values [][]byte) {
	return slices.Collect(e.ValuesSeq(field))
}

// ValuesSeq yields what [Event.Values] returns. Prefer it for events of others, in which a field can have millions of values.
func (e *Event) ValuesSeq(field string) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		e.visitAll(field, func(value []byte) bool { return !yield(textOf(value)) })
	}
}

// Has reports whether a field has a value.
func (e *Event) Has(field string) bool { return e.visitAll(field, func([]byte) bool { return true }) }

// JSON returns the value of a field as it is written, an array if it has several, or nil if it has none.
func (e *Event) JSON(field string) []byte {
	var last []byte
	count, size := 0, 0
	e.visitAll(field, func(value []byte) bool {
		last, count, size = value, count+1, size+len(value)
		return false
	})
	if count <= 1 {
		return last
	}
	array := make([]byte, 0, size+count+1)
	e.visitAll(field, func(value []byte) bool {
		array = append(append(array, ','), value...)
		return false
	})
	array[0] = '['
	return append(array, ']')
}

// Elements returns the elements of an array that is a member of the event, as they are written.
func (e *Event) Elements(name string) (elements [][]byte, isArray bool) {
	all, isArray := e.ElementsSeq(name)
	if !isArray {
		return nil, false
	}
	return slices.Collect(all), true
}

// ElementsSeq is [Event.Elements] with an iterator, which is nil unless the member is an array.
func (e *Event) ElementsSeq(name string) (elements iter.Seq[[]byte], isArray bool) {
	array := e.Member(name)
	if array == nil || array[0] != '[' {
		return nil, false
	}
	return func(yield func([]byte) bool) {
		endOfList(array, 0, 1, func(element member) bool { return yield(element.value) })
	}, true
}

// Member returns the value of the last member with a name as it is written, or nil.
func (e *Event) Member(name string) []byte {
	named := func(other []byte) bool { return string(other) == name }
	for _, m := range slices.Backward(e.membersFor(named)) {
		if named(m.name) {
			return m.value
		}
	}
	return nil
}

// Subject returns the data subject in a field: its first value that is a string or a number, and can name a subject. It is
// empty if there is none.
func (e *Event) Subject(field string) (subject string) {
	if field == "" {
		return ""
	}
	e.visit(field, func(value []byte) bool {
		subject = subjectIn(value)
		return subject != ""
	})
	return subject
}

// subjectIn returns the data subject that a value names, or "".
func subjectIn(value []byte) string {
	switch text := textOf(value); {
	case len(text) > retention.MaxScope || !utf8.Valid(text):
	case value[0] == '"':
		return string(text)
	case value[0] == '-' || value[0]-'0' < 10:
		return subjects.Number(string(text))
	}
	return ""
}

// contains reports whether the line has a text, as it is written or with the escapes of JSON replaced.
func (e *Event) contains(text []byte) bool {
	if bytes.Contains(e.Line, text) {
		return true
	}
	if e.unescaped == nil && bytes.IndexByte(e.Line, '\\') >= 0 && e.IsJSON() {
		e.unescaped = unescape(e.Line)
	}
	return bytes.Contains(e.unescaped, text)
}

// visit calls stop with the values of a field as they are written, until it returns true, and reports whether it did.
func (e *Event) visit(field string, stop func(value []byte) bool) bool {
	return visitMembers(e.membersFor(func(name []byte) bool { return leadsTo(name, field) }), field, stop)
}
