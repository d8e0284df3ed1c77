package eventfiling

// This file reads the JSON at the start of an input that is not one object a line. Whatever turns out to be malformed stays in the
// input, and is then read as lines.

import (
	"bytes"
	"encoding/json"
	"slices"

	"graven/internal/format/record/events"
)

// maxDocument bounds one event with its indentation. A list of events may have any length.
const maxDocument = 4 * events.MaxEvent

// MaySpanLines reports whether an input may have an event of several lines, for which a [Splitter] needs a buffer.
func MaySpanLines(text []byte) bool {
	if bytes.Contains(text, []byte("<System")) {
		return true
	}
	for line := range bytes.Lines(text) {
		line = bytes.Trim(bytes.TrimPrefix(line, []byte(byteOrderMark)), whiteSpace)
		switch {
		case len(line) == 0, line[0] == '{' && line[len(line)-1] == '}':
		case line[0] == '[':
			next, _ := skip(line, 1, whiteSpace)
			return next == 0 || next == '{' || next == ']'
		default:
			return bytes.ContainsAny(line[:1], "{}],")
		}
	}
	return false
}

// documents reads objects and arrays of objects, up to the first line that begins with neither.
func (s *splitting) documents() error {
	in := &s.in
	for afterLine, midLine := false, false; ; {
		in.dropMark()
		next, at := in.skip(0, " \t\r")
		isLine, valid := false, false
		var err error
		switch next {
		case '\n':
			in.take(at + 1)
			midLine = false
			continue
		case ',':
			if after, start := in.skip(at+1, whiteSpace); midLine && after == '{' {
				valid, err = s.object(start)
			}
		case '[':
			valid, err = s.array(at, afterLine)
		case '{':
			if !midLine {
				isLine, err = s.objectLine(at, afterLine)
			}
			if !isLine {
				valid, err = s.object(at)
			}
		}
		consumed := isLine || valid
		if err != nil || !consumed {
			return err
		}
		afterLine, midLine = isLine, !isLine
	}
}

// objectLine adds the next line, unless the object at an offset continues after it. In a run of lines, a closing brace suffices.
func (s *splitting) objectLine(at int, afterLine bool) (added bool, err error) {
	n, isPiece := s.in.line()
	line := s.in.unread[:n]
	closed := afterLine && bytes.HasSuffix(bytes.TrimRight(line, whiteSpace), []byte("}"))
	continues := !closed && endOfValue(line, at) == unfinished
	if isPiece || continues {
		return false, nil
	}
	return true, s.addLine(s.in.take(n))
}

// object adds the events of the object at an offset.
func (s *splitting) object(at int) (valid bool, err error) {
	end := s.in.endOfValue(at, at+events.MaxEvent)
	if end == unfinished && len(s.in.unread) >= at+events.MaxEvent {
		head := s.in.unread[at : at+events.MaxEvent]
		if w, is := s.wrapperOf(head); is {
			return s.longList(at, &w)
		}
		end = s.in.endOfValue(at, at+maxDocument)
	}
	line, valid := s.takeValue(at, end)
	if !valid {
		return false, nil
	}
	return true, s.addObject(line)
}

// takeValue consumes the input up to the end of a valid value, and returns the value as one line.
func (s *splitting) takeValue(at, end int) (line []byte, valid bool) {
	if end < 0 {
		return nil, false
	}
	line = s.in.unread[at:end]
	if bytes.ContainsAny(line, "\r\n") {
		s.compact.Reset()
		valid = json.Compact(&s.compact, line) == nil
		line = s.compact.Bytes()
	} else {
		valid = json.Valid(line)
	}
	if valid {
		s.in.take(end)
	}
	return line, valid
}

// array adds the elements of the array at an offset, if it begins with an object. Among lines, "[]" is text.
func (s *splitting) array(at int, afterLine bool) (valid bool, err error) {
	first, _ := s.in.skip(at+1, whiteSpace)
	isEmpty := first == ']' && !afterLine
	if first != '{' && !isEmpty {
		return false, nil
	}
	return s.eachElement(at, s.addObject)
}

// eachElement consumes the array at an offset while it is valid. It consumes nothing if the first element is malformed.
func (s *splitting) eachElement(at int, add func(element []byte) error) (valid bool, err error) {
	next, at := s.in.skip(at+1, whiteSpace)
	for next != ']' {
		element, valid := s.takeValue(at, s.in.endOfValue(at, at+maxDocument))
		if !valid {
			return false, nil
		}
		if err := add(element); err != nil {
			return false, err
		}
		next, at = s.in.skip(0, whiteSpace)
		if next == ',' {
			s.in.take(at + 1)
			next, at = s.in.skip(0, whiteSpace)
		} else if next != ']' {
			return false, nil
		}
	}
	s.in.take(at + 1)
	return true, nil
}

// longList adds the events of a wrapper that is too long to be examined first. Members that turn up after its list cannot be
// copied into the events any more, so they become an event of their own.
func (s *splitting) longList(at int, w *wrapper) (valid bool, err error) {
	head := bytes.Clone(s.in.unread[at : at+w.start])
	valid, err = s.eachElement(at+w.start, func(element []byte) error { return s.addPieces(w.event(element)) })
	if err != nil {
		return false, err
	}
	if valid {
		valid = s.finishWrapper(w, head)
	}
	return valid, s.addPieces(w.remainder())
}

// finishWrapper consumes what follows the list of a wrapper that begins with head.
func (s *splitting) finishWrapper(w *wrapper, head []byte) (valid bool) {
	end := s.in.endOfNested(0, events.MaxEvent, w.depth)
	if end < 0 {
		return false
	}
	emptied := slices.Concat(head, []byte("[]"), s.in.unread[:end])
	whole := wrapper{path: w.path}
	if !json.Valid(emptied) || !whole.read(emptied, 0, "") {
		return false
	}
	s.in.take(end)
	w.missed = w.missed || !bytes.Equal(w.context, whole.context)
	w.context = whole.context
	w.findInherited()
	return true
}
