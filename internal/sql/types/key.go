package types

import (
	"encoding/hex"
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
)

// Keys are text that sorts as the values do, byte by byte, and that a person can read. Each value ends with a
// space, which no value contains, and NULL sorts last. docs/format.md has the spellings.

// null sorts behind every value. A string begins with a quote, so that none is taken for it.
const null = "~"

// AppendKey appends a value as it stands in a key. A type without an order in keys is an error.
func AppendKey(key []byte, t Type, v any) ([]byte, error) {
	if v == nil {
		return append(key, null+" "...), nil
	}
	if t.Array {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a key of type %s is not supported", t)
	}
	switch x := v.(type) {
	case bool:
		key = append(key, Format(t, x)...)
	case int64:
		switch t.Kind {
		case Date, Timestamp, TimestampTZ, Time64:
			key = appendTime(key, t, x)
		default:
			key = appendInt(key, x)
		}
	case float64:
		key = appendFloat(key, x)
	case Decimal:
		key = appendDecimal(key, x)
	case UUID:
		key = append(key, x.String()...)
	case Interval:
		key = appendIntervalKey(key, x)
	case netip.Prefix:
		key = appendNetworkKey(key, x)
	case []byte:
		key = hex.AppendEncode(key, x)
	case string:
		if t.Kind == JSON || t.Kind == JSONB {
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a key of type %s is not supported", t)
		}
		key = appendText(key, x)
	default:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a key of type %s is not supported", t)
	}
	return append(key, ' '), nil
}

// appendTime writes a date or time in ISO 8601. A year BC is a point and what each digit lacks to 9, and a year after
// 9999 is spelled as by appendInt. Both then sort between "-infinity" and "infinity".
func appendTime(key []byte, t Type, v int64) []byte {
	text, bc := strings.CutSuffix(formatTime(t, v), " BC")
	if digits := strings.IndexByte(text, '-'); bc {
		key, text = append(append(key, '.'), nines(text[:digits])...), text[digits:]
	} else if digits > 4 {
		key = append(key, byte('a'+digits-1))
	}
	return append(key, strings.TrimSuffix(strings.Replace(text, " ", "T", 1), "+00")...)
}

// appendInt writes how many digits there are, as a letter, and the digits: 7 is a7, 42 is b42. Of a negative
// number the letter is a capital from the other end, and each digit is what is missing to 9: -42 is Y57.
func appendInt(key []byte, n int64) []byte {
	if n >= 0 {
		letter := len(key)
		key = strconv.AppendInt(append(key, 0), n, 10)
		key[letter] = byte('a' + len(key) - letter - 2)
		return key
	}
	digits := strings.TrimPrefix(strconv.FormatInt(n, 10), "-")
	return append(append(key, byte('Z'-len(digits)+1)), nines(digits)...)
}

func nines(digits string) []byte {
	b := []byte(digits)
	for i, c := range b {
		b[i] = '0' + '9' - c
	}
	return b
}

// appendFloat writes the bits in hexadecimal, turned so that they sort.
func appendFloat(key []byte, f float64) []byte {
	if f == 0 {
		f = 0 // there is one zero
	}
	bits := math.Float64bits(canonicalNaN(f))
	if bits>>63 == 1 {
		bits = ^bits
	} else {
		bits |= 1 << 63
	}
	return fmt.Appendf(key, "%016x", bits)
}

// appendDecimal writes a sign, how many digits there are before the point, and all digits without zeros at the
// ends: 12.50 is pb2.125. Equal numbers have one spelling.
func appendDecimal(key []byte, d Decimal) []byte {
	if !d.IsFinite() {
		return append(key, "mrq"[d.Sign()+1]) // -Infinity, NaN, Infinity
	}
	if d.Sign() == 0 {
		return append(key, 'o')
	}
	digits := strings.TrimRight(d.abs().int().Text(10), "0")
	if d.Sign() > 0 {
		key = appendInt(append(key, 'p'), int64(d.weight()))
		return append(append(key, '.'), digits...)
	}
	key = appendInt(append(key, 'n'), -int64(d.weight()))
	return append(append(append(key, '.'), nines(digits)...), '~') // the shorter of two is the greater one
}

func (d Decimal) abs() Decimal {
	if d.Sign() < 0 {
		return d.Neg()
	}
	return d
}

// appendText writes a quote and the string as it is, but for a space, a '!' and what is below them: of these a
// '!' and the character 64 further on.
func appendText(key []byte, s string) []byte {
	key = append(key, '\'')
	for i := range len(s) {
		switch c := s[i]; {
		case c <= '!':
			key = append(key, '!', c+64)
		default:
			key = append(key, c)
		}
	}
	return key
}
