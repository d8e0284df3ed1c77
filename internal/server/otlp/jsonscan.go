package otlp

import (
	"bytes"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
)

// lenient accepts what the transcoder repairs.
func lenient() []jsontext.Options {
	return []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}
}

// scanner reads a text that is known to be valid JSON, so its decoder returns no errors. Names are values to it.
type scanner struct {
	text []byte
	in   *jsontext.Decoder
}

func newScanner(text []byte) scanner {
	return scanner{text, jsontext.NewDecoder(bytes.NewBuffer(text), lenient()...)} // it reads a Buffer in place
}

// peek returns the kind of the next token.
func (s scanner) peek() jsontext.Kind { return s.in.PeekKind() }

// enter reads the opening bracket of an object or an array.
func (s scanner) enter() { _, _ = s.in.ReadToken() }

// more reports whether another value follows. Otherwise it reads the closing bracket.
func (s scanner) more() bool {
	if next := s.peek(); next != '}' && next != ']' {
		return true
	}
	_, _ = s.in.ReadToken()
	return false
}

// value returns the next value as it is written. Unlike the decoder's result, it stays valid.
func (s scanner) value() []byte {
	value, _ := s.in.ReadValue()
	end := int(s.in.InputOffset())
	return s.text[end-len(value) : end]
}

// unquote returns the content of a name, a number or base64. Those are ASCII, so it does not repair a text that is not UTF-8.
func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 || !utf8.Valid(quoted) {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted) // half of a surrogate pair becomes U+FFFD
	return text
}

// countInvalid returns how many bytes of a text are not UTF-8.
func countInvalid(text []byte) (n int) {
	if !utf8.Valid(text) {
		eachInvalid(text, func(int) { n++ })
	}
	return n
}
