// Package jsonb writes and compares values of the type jsonb as text, without decoding them into trees.
//
// A jsonb has one spelling, which [Format] gives: distinct names in the order of [CompareNames], numbers without an exponent,
// and only the escapes that are required. The other functions expect that spelling.
package jsonb

import (
	"cmp"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/util/jsontext"
)

const (
	maxSize  = 64 << 20 // 1e100000 takes 100,001 bytes
	maxDepth = 10_000   // as in encoding/json
	// The type numeric has so many digits before its point, and after it.
	maxWhole, maxScale = 131072, 16383
)

// CompareNames orders the members of an object: by the length of their names, and then by bytes.
func CompareNames(a, b string) int {
	if len(a) != len(b) {
		return cmp.Compare(len(a), len(b))
	}
	return strings.Compare(a, b)
}

// Format returns valid JSON as PostgreSQL writes a jsonb. The caller has refused the escapes that stand for no text.
func Format(text string) (string, error) {
	// Only exponents add more than a blank after each comma and colon. Then the first pass just measures.
	v, room := jsontext.Of(text), len(text)+min(strings.Count(text, ",")+strings.Count(text, ":"), len(text)/2)
	for {
		w := writer{room: room}
		w.text.Grow(room)
		if err := w.value(v); err != nil {
			return "", err
		}
		if w.size < room/2 { // the result must not keep a buffer that nobody counts
			return strings.Clone(w.text.String()), nil
		}
		if w.size <= room {
			return w.text.String(), nil
		}
		if err := CheckGrowth(w.size, len(text)); err != nil {
			return "", err
		}
		room = w.size
	}
}

// writer counts all bytes, and keeps those that it has room for.
type writer struct {
	text       strings.Builder
	size, room int
}

func (w *writer) put(text string) {
	w.size += len(text)
	if w.size <= w.room {
		w.text.WriteString(text)
	}
}

func (w *writer) value(v jsontext.Value) error {
	switch kind := v.Kind(); {
	case w.size > maxSize:
		return sqlstate.New(sqlstate.LimitExceeded, "the JSON value would exceed 64 MiB")
	case v.Depth() > maxDepth:
		return sqlstate.New(sqlstate.LimitExceeded, "the JSON value would have more than %d levels", maxDepth)
	case kind == jsontext.Array:
		return w.array(v)
	case kind == jsontext.Object:
		return w.object(v)
	case kind == jsontext.Number:
		return w.number(v.Text())
	case kind == jsontext.String:
		w.quote(v.Unquote())
	default:
		w.put(v.Text())
	}
	return nil
}

func (w *writer) array(v jsontext.Value) error {
	w.put("[")
	for element, lead := v.First(), ""; element.Kind() != jsontext.None; element, lead = element.Next(), ", " {
		w.put(lead)
		if err := w.value(element); err != nil {
			return err
		}
	}
	w.put("]")
	return nil
}

func (w *writer) object(v jsontext.Value) error {
	w.put("{")
	lead := ""
	for name, value := range v.Sorted(CompareNames) {
		w.put(lead)
		w.quote(name)
		w.put(": ")
		if err := w.value(value); err != nil {
			return err
		}
		lead = ", "
	}
	w.put("}")
	return nil
}

func (w *writer) quote(text string) {
	const digits = "0123456789abcdef"
	w.put(`"`)
	start := 0
	for i := range len(text) {
		c := text[i]
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		w.put(text[start:i])
		start = i + 1
		if short := strings.IndexByte("\"\\\b\f\n\r\t", c); short >= 0 {
			w.put(`\"\\\b\f\n\r\t`[2*short:][:2])
			continue
		}
		w.put(`\u00`)
		w.put(digits[c>>4:][:1])
		w.put(digits[c&15:][:1])
	}
	w.put(text[start:])
	w.put(`"`)
}

// number writes a number as the type numeric does. It only moves the point, because arithmetic on long numbers is not linear.
func (w *writer) number(text string) (err error) {
	mantissa, negative := strings.CutPrefix(text, "-")
	exponent := 0
	if at := strings.IndexAny(mantissa, "eE"); at >= 0 {
		exponent, err = strconv.Atoi(mantissa[at+1:])
		if err != nil || exponent > maxWhole || exponent < -maxScale {
			return sqlstate.New(sqlstate.BadText, "invalid input syntax for type numeric: %.200q", text)
		}
		mantissa = mantissa[:at]
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits, scale := strings.TrimLeft(whole+fraction, "0"), len(fraction)-exponent
	if digits == "" {
		negative, scale = false, max(scale, 0)
	}
	point := len(digits) - scale
	if scale > maxScale || point > maxWhole {
		return sqlstate.New(sqlstate.OutOfRange, "value overflows numeric format")
	}
	if negative {
		w.put("-")
	}
	before := min(max(point, 0), len(digits))
	w.put(cmp.Or(digits[:before], "0"))
	w.zeros(-scale)
	if scale > 0 {
		w.put(".")
		w.zeros(-point)
		w.put(digits[before:])
	}
	return nil
}

func (w *writer) zeros(n int) {
	const some = "0000000000000000000000000000000000000000000000000000000000000000"
	for ; n > 0 && w.size <= w.room; n -= len(some) {
		w.put(some[:min(n, len(some))])
	}
	w.size += max(n, 0)
}
