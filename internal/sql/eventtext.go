package sql

// An event may have what the types text and jsonb cannot hold. Only that part is replaced, so that a query still finds the
// event by its other fields. The column line_bytes has the original.

import (
	"bytes"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// eventChanges says how the events that a statement has read differ from their lines, beyond single characters.
type eventChanges struct{ numbers, null bool }

func (c eventChanges) tell(s *Session) {
	if c.numbers {
		s.tell("NOTICE", sqlstate.New(sqlstate.Success, "numbers in graven.events that jsonb cannot hold were read as strings"))
	}
	if c.null {
		s.tell("WARNING", sqlstate.New(sqlstate.Success, "events of graven.events that are too large for jsonb were read as NULL; use the column line for them"))
	}
}

// eventText returns a line with U+FFFD for each NUL, and for each byte that is not UTF-8.
func eventText(line []byte) string {
	if text, is := asText(line).(string); is {
		return text
	}
	return strings.Map(func(r rune) rune {
		if r == 0 {
			return utf8.RuneError
		}
		return r
	}, string(line))
}

// onlyMembers returns an object that has only some members of an event. It returns the whole line if members is nil, or if the
// rest of the line could change how [eventDocument] reads them.
func onlyMembers(e *events.Event, members []string) []byte {
	if members == nil || len(e.Line) > maxDigits { // jsonb can hold every shorter line
		return e.Line
	}
	object := make([]byte, 1, 64)
	for _, name := range members {
		if value := e.Member(name); value != nil {
			object = append(append(append(record.AppendString(object, name), ':'), value...), ',')
		}
	}
	object[0] = '{'
	object = append(bytes.TrimSuffix(object, []byte(",")), '}')
	if text := string(object); quoteHugeNumbers(text) != text {
		return e.Line
	}
	return object
}

// eventDocument returns a JSON object as a jsonb. The session gets a notice if more than single characters had to change.
func eventDocument(s *Session, line []byte) (any, error) {
	memoryPerByte := int64(8) // two copies, the result, and the sorted members or the index of a deep document
	if !utf8.Valid(line) {
		memoryPerByte *= 2 // U+FFFD has three bytes
	}
	release, err := takeMemory(&s.db.engine.Memory, memoryPerByte*int64(len(line)))
	if err != nil {
		return nil, err
	}
	defer release()
	text := eventText(replaceOddEscapes(line))
	if value, err := types.Parse(types.Of(types.JSONB), text); err == nil {
		return value, nil
	}
	changes := &s.leftOutOf(eventsTable).changes
	if value, err := types.Parse(types.Of(types.JSONB), quoteHugeNumbers(text)); err == nil {
		changes.numbers = true
		return value, nil
	}
	changes.null = true
	return nil, nil
}

// replaceOddEscapes returns valid JSON with \ufffd for each \u0000, and for each half of a surrogate pair.
func replaceOddEscapes(line []byte) []byte {
	const size = len(`\ufffd`)
	if !bytes.Contains(line, []byte(`\u`)) {
		return line
	}
	line = bytes.Clone(line)
	for i := 0; i < len(line); i++ {
		if line[i] != '\\' {
			continue
		}
		unit := escapedUnit(line[i:])
		switch half := utf16.IsSurrogate(unit); {
		case half && utf16.DecodeRune(unit, escapedUnit(line[i+size:])) != utf8.RuneError:
			i += size
		case half, unit == 0:
			copy(line[i:], `\ufffd`)
		}
		i++ // the next byte may be a backslash
	}
	return line
}

// escapedUnit returns the number in an escape such as \u00e9 at the start of valid JSON text, or -1.
func escapedUnit(text []byte) rune {
	if !bytes.HasPrefix(text, []byte(`\u`)) {
		return -1
	}
	n, _ := strconv.ParseUint(string(text[2:6]), 16, 16) // it is valid
	return rune(n)
}

// quoteHugeNumbers returns valid JSON in which the numbers far beyond the range or the precision of a double are strings.
func quoteHugeNumbers(text string) string {
	var out strings.Builder
	copied, inString := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '-', c >= '0' && c <= '9':
			end := len(text) - len(strings.TrimLeft(text[i:], "0123456789+-.eE"))
			if isHuge(text[i:end]) {
				out.WriteString(text[copied:i] + `"` + text[i:end] + `"`)
				copied = end
			}
			i = end - 1
		}
	}
	if copied == 0 {
		return text
	}
	out.WriteString(text[copied:])
	return out.String()
}

const maxDigits, maxExponent = 16_000, 330 // together within the scale of the type numeric

func isHuge(number string) bool {
	exponent := 0
	if at := strings.IndexAny(number, "eE"); at >= 0 {
		exponent, _ = strconv.Atoi(number[at+1:]) // out of range, it is the nearest int
	}
	return len(number) > maxDigits || math.Abs(float64(exponent)) > maxExponent
}
