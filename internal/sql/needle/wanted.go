package needle

// A line that is not JSON in UTF-8 may have a field that the column event does not show. These functions say whether it has the
// value that a condition asks for.

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"unicode/utf8"

	"graven/internal/format/record/events"
)

// Values is like [Document], but requires each number as it is written.
func Values(text string) Groups { return ofDocument(text, Line) }

// Hides reports whether a line has the needles where the column event cannot show them: in text, or in the Latin-1 of a JSON
// object. If caseless is set, the needles must be in lower case.
func Hides(line []byte, wanted Groups, caseless bool) bool {
	has := func(text []byte) bool {
		texts := [][]byte{text}
		if bytes.IndexByte(text, '\\') >= 0 {
			texts = append(texts, escapes.ReplaceAllFunc(text, unescape))
		}
		for i := 0; caseless && i < len(texts); i++ {
			texts[i] = bytes.ToLower(texts[i])
		}
		isIn := func(needle string) bool {
			return slices.ContainsFunc(texts, func(text []byte) bool { return bytes.Contains(text, []byte(needle)) })
		}
		return len(wanted) > 0 && !slices.ContainsFunc(wanted, func(group []string) bool { return !slices.ContainsFunc(group, isIn) })
	}
	if has(line) {
		return !(&events.Event{Line: line}).IsJSON()
	}
	return !utf8.Valid(line) && has(FromLatin1(line))
}

var escapes = regexp.MustCompile(`(?:\\u[0-9a-fA-F]{4}|\\["\\/bfnrt])+`)

func unescape(escaped []byte) []byte {
	var text string
	_ = json.Unmarshal(slices.Concat([]byte(`"`), escaped, []byte(`"`)), &text) // it is a valid string
	return []byte(text)
}

// FromLatin1 converts a line from Latin-1 to UTF-8.
func FromLatin1(line []byte) (text []byte) {
	for _, c := range line {
		text = utf8.AppendRune(text, rune(c))
	}
	return text
}
