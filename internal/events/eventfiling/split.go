package eventfiling

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"

	"graven/internal/format/record/events"
)

const byteOrderMark = "\xef\xbb\xbf"

// Splitter finds the events in an input, by the settings of a stream.
//
// An event is a line. But joined objects are an event each, and so are the elements of a list in a wrapper. Until the first line
// of text, an input may also have arrays of objects, and objects of several lines, which lose the white space between their tokens.
// So do the Event elements of Windows. A stream of version 1 splits no XML, and no wrapper but that of Kubernetes.
type Splitter struct{ stream events.Stream }

// SplitterFor returns the splitter for the present settings of a stream.
func SplitterFor(stream *events.Stream) *Splitter { return &Splitter{*stream} }

// Split calls add with each event of a decoded input, as soon as it has come. add must not keep the line.
func (s *Splitter) Split(from io.Reader, add func(line []byte) error) error {
	return (&splitting{Splitter: s, in: lookahead{from: from}, add: add}).all()
}

// Text is [Splitter.Split] for an input in memory.
func (s *Splitter) Text(text []byte, add func(line []byte) error) error {
	return (&splitting{Splitter: s, in: lookahead{unread: text}, add: add}).all()
}

// Lines is [Splitter.Text] for a text in which no event spans lines. add may keep the line for as long as the text is unchanged.
func (s *Splitter) Lines(text []byte, add func(line []byte) error) error {
	split := splitting{Splitter: s, add: add}
	for line := range bytes.Lines(text) {
		split.in.unread, split.brokenXML = line, false
		if err := split.windowsEvents(); err != nil {
			return err
		}
		if err := split.addLine(split.in.unread); err != nil {
			return err
		}
	}
	return nil
}

// splitting is the work on one input.
type splitting struct {
	*Splitter
	in      lookahead
	add     func(line []byte) error
	compact bytes.Buffer // has the last document of several lines

	afterXML  bool // the input has had an event of Windows
	brokenXML bool // one of them could not be read, so the rest is lines
}

func (s *splitting) all() error {
	if err := s.documents(); err != nil {
		return err
	}
	for {
		if err := s.windowsEvents(); err != nil {
			return err
		}
		n, _ := s.in.line()
		if n == 0 {
			return s.in.err
		}
		if err := s.addLine(s.in.take(n)); err != nil {
			return err
		}
	}
}

// addLine adds the events of a text that has no LF but at its end. A CR ends a line too, unless it is within a valid object.
func (s *splitting) addLine(text []byte) error {
	text = bytes.TrimSuffix(bytes.TrimSuffix(text, []byte("\n")), []byte("\r"))
	for mayBeObject := true; ; {
		end := bytes.IndexByte(text, '\r')
		if end < 0 {
			return s.addSingleLine(text)
		}
		if first, at := skip(text, 0, " \t"); first == '{' && mayBeObject {
			var object []byte
			object, _, mayBeObject = cutObject(text[at:]) // after a failure, further attempts could take quadratic time
			after := at + len(object)
			if end = after + bytes.IndexByte(text[after:], '\r'); end < after {
				return s.addSingleLine(text)
			}
		}
		if err := s.addSingleLine(text[:end]); err != nil {
			return err
		}
		text = text[end+1:]
	}
}

// addSingleLine adds the events of a line without its end. A blank line has none.
func (s *splitting) addSingleLine(line []byte) error {
	line = bytes.TrimLeft(line, "\x00")                  // the hole in a file that was truncated under a writer without O_APPEND
	line = bytes.TrimPrefix(line, []byte(byteOrderMark)) // of files that were joined
	switch content := bytes.TrimLeft(line, whiteSpace); {
	case len(content) == 0:
		return nil
	case content[0] != '{':
		return s.addPieces(line)
	case beginsWithTwoObjects(content):
		return s.addJoined(content)
	}
	return s.addObject(line)
}

// joints may separate objects on one line. GELF has NUL, and RFC 7464 the record separator.
const joints = whiteSpace + ",\x00\x1e"

func beginsWithTwoObjects(line []byte) bool {
	if !hasObjectAfter(line, '}') {
		return false
	}
	_, rest, first := cutObject(line)
	_, _, second := cutObject(rest)
	return first && second
}

// hasObjectAfter reports whether an opening brace follows a byte, even within a string. It spares most lines a closer look.
func hasObjectAfter(line []byte, before byte) bool {
	for {
		at := bytes.IndexByte(line, before)
		if at < 0 {
			return false
		}
		line = line[at+1:]
		if next, _ := skip(line, 0, joints); next == '{' {
			return true
		}
	}
}

// cutObject returns the valid object at the start of a text, and what follows its joint.
func cutObject(text []byte) (object, rest []byte, found bool) {
	end := endOfValue(text, 0)
	if end < 0 || text[0] != '{' || !json.Valid(text[:end]) {
		return nil, text, false
	}
	return text[:end], bytes.TrimLeft(text[end:], joints), true
}

// addJoined adds each object at the start of a line, and then the rest as text.
func (s *splitting) addJoined(line []byte) error {
	for {
		object, rest, found := cutObject(line)
		if !found {
			return s.addPieces(line)
		}
		if err := s.addObject(object); err != nil {
			return err
		}
		line = rest
	}
}

// addObject adds a line that may be an object, or the elements of its list.
func (s *splitting) addObject(line []byte) error {
	w, is := s.wrapperOf(line)
	if !is || !json.Valid(line) {
		return s.addPieces(line)
	}
	for element := range elements(w.list) {
		if err := s.addPieces(w.event(element)); err != nil {
			return err
		}
	}
	return s.addPieces(w.remainder())
}

// addPieces adds an event, in pieces if it is longer than [events.MaxEvent].
func (s *splitting) addPieces(line []byte) error {
	for piece := range slices.Chunk(line, events.MaxEvent) {
		if err := s.add(piece); err != nil {
			return err
		}
	}
	return nil
}
