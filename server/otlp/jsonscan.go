package otlp

import (
	"bytes"
	"unicode/utf8"

	"graven/internal/util/jsontext"
)

// scanner reads an object that is known to be valid JSON. Names are values to it, and commas and colons are white space.
type scanner struct{ rest []byte }

func isSeparator(c byte) bool { return c <= ' ' || c == ',' || c == ':' }

func isClosing(c byte) bool { return c == '}' || c == ']' }

// peek returns the first byte of the next token.
func (s *scanner) peek() byte {
	for isSeparator(s.rest[0]) {
		s.rest = s.rest[1:]
	}
	return s.rest[0]
}

// enter reads the opening bracket of an object or an array.
func (s *scanner) enter() {
	s.peek()
	s.rest = s.rest[1:]
}

// more reports whether another value follows. Otherwise it reads the closing bracket.
func (s *scanner) more() bool {
	if isClosing(s.peek()) {
		s.rest = s.rest[1:]
		return false
	}
	return true
}

// value returns the next value as it is written.
func (s *scanner) value() []byte {
	s.peek()
	b, i := s.rest, 0
	for depth := 0; i == 0 || depth > 0; i++ {
		switch b[i] {
		case '"':
			for i++; b[i] != '"'; i++ {
				if b[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
	}
	for !isSeparator(b[i]) && !isClosing(b[i]) { // the rest of a number or a word
		i++
	}
	s.rest = b[i:]
	return b[:i]
}

// unquote returns the content of a name, a number or base64. Those are ASCII, so it does not repair a text that is not UTF-8.
func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 || !utf8.Valid(quoted) {
		return quoted[1 : len(quoted)-1]
	}
	return jsontext.AppendUnquoted(make([]byte, 0, len(quoted)), quoted)
}

// countInvalid returns how many bytes of a text are not UTF-8.
func countInvalid(text []byte) (n int) {
	if !utf8.Valid(text) {
		eachInvalid(text, func(int) { n++ })
	}
	return n
}
