package types

import (
	"strconv"
	"strings"
	"unicode/utf16"

	"graven/internal/sql/sqlstate"
)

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
