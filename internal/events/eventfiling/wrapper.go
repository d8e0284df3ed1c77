package eventfiling

// A wrapper is an object around a list of events, such as {"Records":[…]}. Stored whole, it would let a search pair one event's
// person with another's action. Of its other members, those that only describe the list are dropped, and the rest are copied into
// each event.

import (
	"bytes"
	"encoding/json"
	"iter"
	"slices"
	"strings"

	"graven/internal/format/record/events"
)

const (
	// neverUnwrap is the list field of a stream that stores wrappers whole.
	neverUnwrap = "-"
	// wrapperMember has the members that an event takes from its wrapper.
	wrapperMember = `"@wrapper"`
	// maxCopy is how many times longer than an event these members may be. It bounds the growth of an input.
	maxCopy = 8
)

// wrapper is an object with a list of events.
type wrapper struct {
	stream *events.Stream

	path  string // of the list; a dot leads into an object, or is part of a name
	list  []byte // it is cut off where the object is
	start int    // of the list in the object
	depth int    // how many objects enclose the list

	context []byte // the other members that must be kept, each after a comma
	// copied and missed say whether some event has the context, and whether some lacks it.
	copied, missed bool

	subject, time []byte // the members that events without their own inherit, each after a comma, or nil
	kept          []byte // the elements that cannot inherit the subject, each after a comma
}

// wrapperOf reports whether the stream unwraps an object, which may be cut off or malformed.
func (s *Splitter) wrapperOf(object []byte) (w wrapper, is bool) {
	next, at := skip(object, 0, whiteSpace)
	if s.stream.List == neverUnwrap || next != '{' || bytes.IndexByte(object, '[') < 0 {
		return w, false
	}
	try := func(path string) bool {
		w = wrapper{stream: &s.stream, path: path}
		return path != "" && w.read(object, at, "") && w.list != nil
	}
	version1 := s.stream.Version != events.Version // such a stream unwraps only the list of Kubernetes, and drops its other members
	if version1 && !isEventList(object, at) {
		return w, false
	}
	if !try(s.stream.List) && !try(s.knownList(object, at)) {
		return w, false
	}
	w.findInherited()
	if version1 && w.subject == nil {
		w.context, w.time = nil, nil
	}
	return w, true
}

// read takes the members of the object at an offset, whose names follow a prefix. It fails if one of them is malformed.
func (w *wrapper) read(object []byte, at int, prefix string) bool {
	for m := range members(object, at) {
		rest, leads := strings.CutPrefix(w.path[len(prefix):], string(m.name))
		switch leads = leads && w.list == nil; {
		case leads && rest == "" && m.value[0] == '[':
			w.list, w.start, w.depth = m.value, m.start, 1
		case leads && strings.HasPrefix(rest, ".") && m.value[0] == '{':
			if !w.read(object, m.start, prefix+string(m.name)+".") {
				return false
			}
			w.depth++
		case m.cutOff, prefix == "" && m.describesList():
		default:
			context := bytes.NewBuffer(append(w.context, `,"`+prefix+string(m.name)+`":`...))
			if json.Compact(context, m.value) != nil {
				return false
			}
			w.context = context.Bytes()
		}
	}
	return true
}

// event returns the event for an element of the list, or nil if the element must stay in the remainder to keep its subject.
func (w *wrapper) event(element []byte) []byte {
	event, ok := w.inherit(w.withContext(w.withListFields(element)), len(element))
	if !ok {
		w.kept, w.missed = append(append(w.kept, ','), element...), true
	}
	return event
}

// withContext returns an element with the context, if it can take it.
func (w *wrapper) withContext(element []byte) []byte {
	if len(w.context) == 0 {
		return element
	}
	first, _ := skip(element, 1, whiteSpace)
	hasMembers := element[0] == '{' && first == '"'
	if !hasMembers || len(w.context) > maxCopy*len(element) || bytes.Contains(element, []byte(wrapperMember+":")) {
		w.missed = true
		return element
	}
	w.copied = true
	return slices.Concat(element[:len(element)-1], []byte(","+wrapperMember+":{"), w.context[1:], []byte("}}"))
}

// remainder returns the context as an event of its own, or nil if every event has it.
func (w *wrapper) remainder() []byte {
	everywhere := w.copied && !w.missed
	if len(w.context) == 0 || everywhere {
		return nil
	}
	event := slices.Concat([]byte("{"+wrapperMember+":{"), w.context[1:], []byte("}}"))
	if w.kept != nil {
		event = withMembers(event, asMember(w.path, slices.Concat([]byte("["), w.kept[1:], []byte("]"))))
	}
	event, _ = w.inherit(event, len(event)) // it already has the values, so it is long enough
	return event
}

func isRemainder(line []byte) bool { return bytes.HasPrefix(line, []byte("{"+wrapperMember)) }

// member is one of an object, as it is written.
type member struct {
	name, value []byte // the name has no quotes, and the value is not empty
	start       int    // of the value
	cutOff      bool   // the value has no proper end, so it is the rest of the text
}

// members yields those of the object at an offset, for as long as they look like members.
func members(text []byte, at int) iter.Seq[member] {
	return func(yield func(member) bool) {
		for end := at + 1; ; {
			quote, name := skip(text, end, whiteSpace+",")
			afterName := endOfValue(text, name)
			if quote != '"' || afterName < 0 {
				return
			}
			first, start := skip(text, afterName, whiteSpace+":")
			end = endOfValue(text, start)
			cutOff := end < 0
			if cutOff {
				end = len(text)
			}
			if first == 0 || !yield(member{text[name+1 : afterName-1], text[start:end], start, cutOff}) {
				return
			}
		}
	}
}

// elements yields the complete elements of an array.
func elements(array []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for end := 1; ; {
			next, start := skip(array, end, whiteSpace+",")
			end = endOfValue(array, start)
			if next == ']' || end < 0 || !yield(array[start:end]) {
				return
			}
		}
	}
}

// firstObject returns the first element of a value that is an array of objects, or nil, and whether others follow.
func firstObject(value []byte) (first []byte, several bool) {
	if value[0] != '[' {
		return nil, false
	}
	for element := range elements(value) {
		if first != nil || element[0] != '{' {
			return first, first != nil
		}
		first = element
	}
	return first, false
}
