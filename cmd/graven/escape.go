package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/term"
)

// reachesTerminal reports whether w is a terminal of any kind. Unlike [isTerminal], it does not
// trust TERM, which says what a terminal is good at and not what it obeys.
func reachesTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// marshalJSON encodes v on one line, without a newline and without raw control characters.
func marshalJSON(v any) ([]byte, error) {
	text, err := marshalVerbatim(v)
	return escapeJSON(text), err
}

// marshalVerbatim encodes v on one line and keeps the bytes of every compact [json.RawMessage] in it.
func marshalVerbatim(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// escapeJSON writes the characters that JSON allows raw, but that act on a terminal or reorder text,
// as \uXXXX: DEL, the C1 controls, format characters such as the bidirectional controls, and the line
// and paragraph separators. They can occur only inside strings, so the result has the same value.
func escapeJSON(text []byte) []byte {
	dangerous := func(r rune) bool { return r >= 0x7f && unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp) }
	var out []byte
	for {
		i := bytes.IndexFunc(text, dangerous)
		if i < 0 && out == nil {
			return text
		}
		if i < 0 {
			return append(out, text...)
		}
		r, size := utf8.DecodeRune(text[i:])
		out, text = append(out, text[:i]...), text[i+size:]
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
}

// escapeText writes every invisible character that is not in keep as a Go escape, such as \r, \x1b or
// \u202e. Unlike [oneLine], it lets a reader tell which character was there.
func escapeText(s, keep string) string {
	var b strings.Builder
	for _, r := range s {
		if visible(r) || strings.ContainsRune(keep, r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(fmt.Sprintf("%+q", r), "'"))
		}
	}
	return b.String()
}
