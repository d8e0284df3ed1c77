package types

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"graven/internal/sql/sqlstate"
)

// FormatJSON writes a document that was decoded with numbers as they stand, as PostgreSQL writes a jsonb:
// members by the length of their names, then by bytes.
func FormatJSON(v any) (string, error) {
	var b strings.Builder
	err := writeJSON(&b, v)
	return b.String(), err
}

func writeJSON(b *strings.Builder, v any) error {
	if b.Len() > 64<<20 { // 1e1000000 takes a million bytes
		return sqlstate.New(sqlstate.LimitExceeded, "the JSON value would exceed 64 MiB")
	}
	switch x := v.(type) {
	case nil:
		b.WriteString("null")
	case bool:
		b.WriteString(strconv.FormatBool(x))
	case json.Number:
		d, err := ParseDecimal(x.String())
		if err != nil {
			return err
		}
		b.WriteString(d.String())
	case string:
		if strings.Contains(x, "\x00") {
			return sqlstate.New("22P05", "\\u0000 cannot be converted to text")
		}
		WriteJSONString(b, x)
	case []any:
		b.WriteByte('[')
		for i, e := range x {
			if i > 0 {
				b.WriteString(", ")
			}
			if err := writeJSON(b, e); err != nil {
				return err
			}
		}
		b.WriteByte(']')
	case map[string]any:
		b.WriteByte('{')
		for i, name := range MemberNames(x) {
			if i > 0 {
				b.WriteString(", ")
			}
			WriteJSONString(b, name)
			b.WriteString(": ")
			if err := writeJSON(b, x[name]); err != nil {
				return err
			}
		}
		b.WriteByte('}')
	}
	return nil
}

// MemberNames are the names of an object's members, in the order of a jsonb.
func MemberNames(x map[string]any) []string {
	return slices.SortedFunc(maps.Keys(x), func(a, b string) int {
		return cmp.Or(cmp.Compare(len(a), len(b)), strings.Compare(a, b))
	})
}

// WriteJSONString writes a string in quotes, with escapes only where there must be some.
func WriteJSONString(b *strings.Builder, s string) {
	const digits = "0123456789abcdef"
	b.WriteByte('"')
	for _, c := range []byte(s) {
		switch {
		case c == '"' || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c == '\n':
			b.WriteString(`\n`)
		case c == '\r':
			b.WriteString(`\r`)
		case c == '\t':
			b.WriteString(`\t`)
		case c == '\b':
			b.WriteString(`\b`)
		case c == '\f':
			b.WriteString(`\f`)
		case c < 0x20:
			b.WriteString(`\u00`)
			b.WriteByte(digits[c>>4])
			b.WriteByte(digits[c&15])
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
}

// ReadJSON decodes a document with its numbers as they stand.
func ReadJSON(s string) any {
	dec := json.NewDecoder(strings.NewReader(s))
	dec.UseNumber()
	var v any
	_ = dec.Decode(&v) // a value of this type was checked when it was read
	return v
}

// CheckJSONEscapes refuses valid JSON with an escape that stands for no text: \u0000, or half of a surrogate pair.
// Package json would silently decode the latter as U+FFFD.
func CheckJSONEscapes(s string) error {
	unit := func(s string) rune {
		if len(s) < 6 || s[:2] != `\u` {
			return -1
		}
		n, _ := strconv.ParseUint(s[2:6], 16, 16)
		return rune(n)
	}
	for {
		at := strings.IndexByte(s, '\\')
		if at < 0 || at+1 == len(s) {
			return nil
		}
		switch r := unit(s[at:]); {
		case r == 0:
			return sqlstate.New("22P05", "unsupported Unicode escape sequence: \\u0000 cannot be converted to text")
		case !utf16.IsSurrogate(r):
			s = s[at+2:]
		case utf16.DecodeRune(r, unit(s[at+6:])) > 0xffff:
			s = s[at+12:]
		default:
			return sqlstate.New(sqlstate.BadText, "invalid input syntax for type json: %s is half of a Unicode surrogate pair", s[at:at+6])
		}
	}
}
