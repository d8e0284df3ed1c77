package cli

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

	"graven/internal/format/record"
)

// A Screen is a writer that gets what a terminal would, apart from colours and progress.
type Screen struct{ io.Writer }

// ReachesTerminal reports whether w is a terminal of any kind. Unlike [IsTerminal], it does not
// trust TERM, which says what a terminal is good at and not what it obeys.
func ReachesTerminal(w io.Writer) bool {
	if _, is := w.(Screen); is {
		return true
	}
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// MarshalJSON encodes v on one line, without a newline and without raw control characters.
func MarshalJSON(v any) ([]byte, error) {
	text, err := marshalVerbatim(v)
	return EscapeJSON(text), err
}

// marshalVerbatim encodes v on one line and keeps the bytes of every compact [json.RawMessage] in it.
func marshalVerbatim(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// EscapeJSON writes the characters that JSON allows raw, but that act on a terminal or reorder text,
// as \uXXXX: DEL, the C1 controls, format characters such as the bidirectional controls, and the line
// and paragraph separators. They can occur only inside strings, so the result has the same value.
func EscapeJSON(text []byte) []byte {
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

// EscapeText writes every invisible character that is not in keep as a Go escape, such as \r, \x1b or
// \u202e. Unlike [OneLine], it lets a reader tell which character was there.
func EscapeText(s, keep string) string {
	var b strings.Builder
	for _, r := range s {
		if record.Visible(r) || strings.ContainsRune(keep, r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(fmt.Sprintf("%+q", r), "'"))
		}
	}
	return b.String()
}
