package eventfiling

// This file reads the XML of Windows, in which an event is an Event element that begins with System. It does not use encoding/xml,
// because an event must keep its bytes, also those that XML forbids. All other XML stays in the input, and is read as lines.

import (
	"bytes"
	"strings"

	"graven/internal/format/record/events"
)

const (
	// maxOpening bounds each tag before the content of an event.
	maxOpening = 1024

	eventsStart, eventsEnd = "<Events>", "</Events>"
	cdataStart, cdataEnd   = "<![CDATA[", "]]>"
	lineFeed               = "&#10;"
	lineFeedInCDATA        = cdataEnd + lineFeed + cdataStart
)

// windowsEvents adds the events that follow each other from here on. It drops the declaration and the Events element around them.
func (s *splitting) windowsEvents() error {
	in := &s.in
	for s.stream.Version == events.Version && !s.brokenXML {
		next, at := in.skip(0, " \t\r"+byteOrderMark)
		if next != '<' {
			break
		}
		if s.afterXML && in.hasPrefix(at, eventsEnd) {
			in.take(at + len(eventsEnd))
			continue
		}
		root := in.afterTag(at, "<?xml")
		start := in.afterTag(root, "<Events")
		if !in.beginsEvent(start) {
			break
		}
		end := in.endOfEvent(start)
		if end == unfinished || growsTooMuch(in.unread[start:end]) {
			s.brokenXML = true // otherwise each further line could start another search of that length
			break
		}
		s.afterXML = true
		text := in.take(end)
		if !bytes.HasPrefix(text[root:], []byte(eventsStart)) { // its attributes may matter
			if err := s.addPieces(oneLineOfXML(text[root:start])); err != nil {
				return err
			}
		}
		if err := s.addPieces(oneLineOfXML(text[start:])); err != nil {
			return err
		}
	}
	return nil
}

func (in *lookahead) hasPrefix(at int, prefix string) bool {
	for i := range len(prefix) {
		if !in.has(at+i) || in.unread[at+i] != prefix[i] {
			return false
		}
	}
	return true
}

// hasTag reports whether a tag such as "<Event" is at an offset, and not one with a longer name.
func (in *lookahead) hasTag(at int, tag string) bool {
	end := at + len(tag)
	return in.hasPrefix(at, tag) && in.has(end) && strings.IndexByte(whiteSpace+"/>", in.unread[end]) >= 0
}

// afterTag skips a tag and the white space after it, if that tag is at the offset.
func (in *lookahead) afterTag(at int, tag string) int {
	if !in.hasTag(at, tag) {
		return at
	}
	_, next := in.skip(in.endOfToken(at, at+maxOpening), whiteSpace)
	return next
}

func (in *lookahead) beginsEvent(at int) bool {
	content := in.afterTag(at, "<Event")
	return content > at && in.hasTag(content, "<System")
}

// endOfEvent returns the offset after the event at an offset, or unfinished. An event that is cut off ends where the next begins.
func (in *lookahead) endOfEvent(at int) int {
	depth := 0 // UserData may have elements with the same name
	for limit := at + events.MaxEvent; at < limit && in.has(at); {
		end := in.endOfToken(at, limit)
		switch {
		case depth > 0 && in.beginsEvent(at):
			return at
		case in.hasTag(at, "<Event") && isStartTag(in.unread[at:end]):
			depth++
		case in.hasTag(at, "</Event"):
			depth--
		}
		if depth == 0 {
			return end
		}
		at = end
	}
	return unfinished
}

// endOfToken returns the offset after the text, tag, comment or CDATA section at an offset, or where that is cut off.
func (in *lookahead) endOfToken(at, limit int) int {
	switch {
	case in.hasPrefix(at, cdataStart):
		return in.endOfSection(at, limit, cdataEnd)
	case in.hasPrefix(at, "<!--"):
		return in.endOfSection(at, limit, "-->")
	}
	isTag, quote := in.unread[at] == '<', byte(0)
	for at++; at < limit && in.has(at) && in.unread[at] != '<'; at++ {
		switch c := in.unread[at]; {
		case c == quote:
			quote = 0
		case !isTag, quote != 0:
		case c == '"', c == '\'':
			quote = c
		case c == '>':
			return at + 1
		}
	}
	return at
}

func (in *lookahead) endOfSection(at, limit int, closing string) int {
	for ; at < limit && in.has(at); at++ {
		if in.hasPrefix(at, closing) {
			return at + len(closing)
		}
	}
	return at
}

func isStartTag(token []byte) bool {
	return len(token) > 2 && token[0] == '<' && !bytes.ContainsAny(token[1:2], "/!?") && token[len(token)-2] != '/'
}

// growsTooMuch reports whether a long element could be more than twice as long on one line.
func growsTooMuch(element []byte) bool {
	const short = 64 << 10
	each := len(lineFeed)
	if bytes.Contains(element, []byte(cdataStart)) {
		each = len(lineFeedInCDATA)
	}
	return bytes.Count(element, []byte("\n"))*each > len(element)+short
}

// oneLineOfXML drops the indentation between elements, and spells other line breaks so that a parser reads the same values.
func oneLineOfXML(text []byte) []byte {
	text = bytes.TrimRight(text, whiteSpace)
	if bytes.IndexByte(text, '\n') < 0 {
		return text
	}
	in, line := lookahead{unread: text}, make([]byte, 0, len(text))
	for previous := []byte(nil); len(in.unread) > 0; {
		token := in.take(in.endOfToken(0, len(in.unread)))
		wholeValue := isStartTag(previous) && in.hasPrefix(0, "</")
		besideCDATA := bytes.HasPrefix(previous, []byte(cdataStart)) || in.hasPrefix(0, cdataStart)
		switch {
		case bytes.HasPrefix(token, []byte(cdataStart)):
			line = appendJoined(line, token, lineFeedInCDATA)
		case token[0] == '<':
			line = appendJoined(line, token, " ")
		case wholeValue, besideCDATA, len(bytes.Trim(token, whiteSpace)) > 0:
			line = appendJoined(line, token, lineFeed)
		}
		previous = token
	}
	return line
}

// appendJoined appends a text in which each LF or CRLF is replaced.
func appendJoined(to, text []byte, replacement string) []byte {
	for {
		line, rest, found := bytes.Cut(text, []byte("\n"))
		if !found {
			return append(to, line...)
		}
		to = append(to, bytes.TrimSuffix(line, []byte("\r"))...)
		to, text = append(to, replacement...), rest
	}
}
