package eventfiling

// An event of a list keeps the data subject and the time that it has through its wrapper. It gets each as a further member, whose
// name is the stream's whole field. That works for any field, because a dot may be part of a name.

import (
	"slices"
	"strings"

	"graven/internal/format/record/events"
)

// maxInherited is how many times longer than an event each such member may be. It bounds the growth of an input.
const maxInherited = 16

// borrowedMark makes an inherited time unsure: a wrapper's may be that of an export, and the event's own in an unknown field.
var borrowedMark = asMember(events.BorrowedMember, []byte(`"`+events.FromWrapper+`"`))

// asMember returns a member with a comma before it, or nil without a value. The name must need no escapes.
func asMember(name string, value []byte) []byte {
	if value == nil {
		return nil
	}
	return slices.Concat([]byte(`,"`+name+`":`), value)
}

// withMembers returns an object with further members, each of which has a comma before it.
func withMembers(object, more []byte) []byte {
	if len(more) == 0 {
		return object
	}
	if first, _ := skip(object, 1, whiteSpace); first == '}' {
		more = more[1:]
	}
	return slices.Concat(object[:len(object)-1], more, []byte("}"))
}

func asObject(content []byte) []byte { return withMembers([]byte("{}"), content) }

// subjectIn returns the value of a field if it names a data subject, and otherwise nil.
func subjectIn(object []byte, field string) []byte {
	e := events.Event{Line: object}
	if e.Subject(field) == "" {
		return nil
	}
	return e.JSON(field)
}

// findInherited sets the subject and the time from the context.
func (w *wrapper) findInherited() {
	context := events.Event{Line: asObject(w.context)}
	inContext := func(field string) string { return strings.TrimPrefix(field, "@wrapper.") }
	w.subject = asMember(w.stream.SubjectField, subjectIn(context.Line, inContext(w.stream.SubjectField)))
	if field := w.stream.TimeField; field != "" {
		w.time = asMember(field, context.JSON(inContext(field)))
		return
	}
	if !hasTime(w.stream, context.Line) {
		return
	}
	for m := range members(context.Line, 0) {
		if candidate := asMember(string(m.name), m.value); hasTime(w.stream, asObject(candidate)) {
			w.time = candidate
			return
		}
	}
}

// withListFields gives an element the values of those of the stream's fields that lead into the list, as Records.user does.
func (w *wrapper) withListFields(element []byte) []byte {
	for _, field := range []string{w.stream.SubjectField, w.stream.TimeField} {
		if !strings.HasPrefix(field+".", w.path+".") {
			continue
		}
		enclosed := events.Event{Line: asObject(asMember(w.path, element))}
		value := enclosed.JSON(field)
		if value != nil && element[0] != '{' {
			return enclosed.Line
		}
		element = withMembers(element, asMember(field, value))
	}
	return element
}

// inherit gives an event the wrapper's subject and time, unless it has its own. size is the length of its element. It fails if
// the event cannot take the subject.
func (w *wrapper) inherit(event []byte, size int) (_ []byte, ok bool) {
	takes := func(more []byte) bool { return event[0] == '{' && len(more) <= maxInherited*size }
	if w.subject != nil && subjectIn(event, w.stream.SubjectField) == nil {
		if !takes(w.subject) {
			return nil, false
		}
		event = withMembers(event, w.subject)
	}
	if w.time != nil && takes(w.time) && !hasTime(w.stream, event) && !hides(w.time, event) {
		event = withMembers(event, w.time)
		if w.stream.TimeField == "" && !isRemainder(event) && !hides(borrowedMark, event) {
			event = withMembers(event, borrowedMark)
		}
	}
	return event, true
}

// hides reports whether an object already has a member with the name of a further one.
func hides(further, object []byte) bool {
	name := further[len(`,"`) : endOfValue(further, 1)-1]
	for m := range members(object, 0) {
		if slices.Equal(m.name, name) {
			return true
		}
	}
	return false
}
