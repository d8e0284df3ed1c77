package types

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"math"
	"net/netip"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/jsonb"
	"graven/internal/sql/sqlstate"
)

// UUID is 16 bytes.
type UUID [16]byte

// Parse reads a value as a client writes it. Text that is no value of the type is an error with a code.
func Parse(t Type, s string) (any, error) {
	if t.Array {
		return ParseArray(t, s, Parse)
	}
	switch t.Kind {
	case Bool:
		return parseBool(s)
	case Int2, Int4, Int8, OID, Regclass, Regtype, Regproc, Regnamespace, Regrole:
		return parseInt(t, s)
	case Float4, Float8:
		return parseFloat(t, s)
	case Numeric:
		d, err := ParseNumeric(s)
		if err != nil {
			return nil, err
		}
		return d.Fit(t)
	case Bytea:
		return parseBytes(s)
	case UUIDs:
		return parseUUID(s)
	case Enum:
		return parseEnum(t, s)
	case Date, Timestamp, TimestampTZ, Time64:
		return parseTime(t, s)
	case IntervalKind:
		i, err := ParseInterval(s)
		if err != nil {
			return nil, err
		}
		return FitInterval(t, i.(Interval))
	case Inet, CIDR:
		return parseNetwork(t, s)
	case JSON, JSONB:
		return parseJSON(t, s)
	}
	if !utf8.ValidString(s) || strings.Contains(s, "\x00") {
		return nil, sqlstate.New(sqlstate.BadBytes, "invalid byte sequence for encoding \"UTF8\"")
	}
	return Fit(t, s)
}

// Fit refuses a string that is longer than its type allows, but for spaces at its end.
func Fit(t Type, s string) (any, error) {
	limit := int(t.Mod - 1)
	if t.Kind == Padded && t.Mod >= 0 {
		s = strings.TrimRight(s, " ")
	}
	if t.Kind != Varchar && t.Kind != Padded || t.Mod <= 0 || len(s) <= limit {
		return s, nil
	}
	n := 0
	for i := range s {
		if n == limit {
			if strings.Trim(s[i:], " ") != "" {
				return nil, sqlstate.New(sqlstate.StringTooLong, "value too long for type %s", t)
			}
			return s[:i], nil
		}
		n++
	}
	return s, nil
}

func parseBool(s string) (any, error) {
	word := strings.ToLower(strings.Trim(s, blanks))
	for _, w := range []struct {
		text  string
		least int // letters that must be there
		is    bool
	}{{"true", 1, true}, {"false", 1, false}, {"yes", 1, true}, {"no", 1, false}, {"on", 2, true}, {"off", 2, false}, {"1", 1, true}, {"0", 1, false}} {
		if len(word) >= w.least && strings.HasPrefix(w.text, word) {
			return w.is, nil
		}
	}
	return nil, bad(Of(Bool), s)
}

// bounds are the least and the greatest value of a type of whole numbers.
func bounds(t Type) (least, most int64) {
	switch t.Kind {
	case Int2:
		return math.MinInt16, math.MaxInt16
	case Int4:
		return math.MinInt32, math.MaxInt32
	case Int8:
		return math.MinInt64, math.MaxInt64
	}
	return 0, math.MaxUint32
}

// FitInt refuses a whole number that its type does not hold.
func FitInt(t Type, n int64) (any, error) {
	if least, most := bounds(t); n < least || n > most {
		return nil, sqlstate.New(sqlstate.OutOfRange, "%s out of range", t.Plain())
	}
	return n, nil
}

func parseInt(t Type, s string) (any, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		n, err = strconv.ParseInt(strings.Trim(s, blanks), 10, 64)
	}
	least, most := bounds(t)
	if errorsIsRange(err) || err == nil && (n < least || n > most) {
		return nil, sqlstate.New(sqlstate.OutOfRange, "value %q is out of range for type %s", s, t.Plain())
	}
	if err != nil {
		return nil, bad(t, s)
	}
	return n, nil
}

func errorsIsRange(err error) bool {
	e, ok := err.(*strconv.NumError)
	return ok && e.Err == strconv.ErrRange
}

// FitFloat gives a float the precision of its type, and refuses one that is too great for it.
func FitFloat(t Type, f float64) (any, error) {
	if t.Kind != Float4 {
		return f, nil
	}
	short := float64(float32(f))
	if math.IsInf(short, 0) && !math.IsInf(f, 0) || short == 0 && f != 0 {
		return nil, sqlstate.New(sqlstate.OutOfRange, "%q is out of range for type real", FormatFloat(f))
	}
	return short, nil
}

func parseFloat(t Type, s string) (any, error) {
	text := strings.Trim(s, blanks)
	if strings.ContainsAny(text, "xXpP_") {
		return nil, bad(t, s)
	}
	bits := 64
	if t.Kind == Float4 {
		bits = 32 // by way of a double it would be rounded twice
	}
	f, err := strconv.ParseFloat(text, bits)
	digits, _, _ := strings.Cut(strings.ToLower(text), "e")
	if errorsIsRange(err) || err == nil && f == 0 && strings.ContainsAny(digits, "123456789") {
		return nil, sqlstate.New(sqlstate.OutOfRange, "%q is out of range for type %s", s, t)
	}
	if err != nil {
		return nil, bad(t, s)
	}
	return f, nil
}

func parseBytes(s string) (any, error) {
	if text, ok := strings.CutPrefix(s, `\x`); ok {
		b := make([]byte, 0, len(text)/2)
		for pairs := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ' ' || r == '\n' || r == '\t' || r == '\r' }) {
			var err error
			if b, err = hex.AppendDecode(b, []byte(pairs)); err != nil {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "invalid hexadecimal data in %.40q", s)
			}
		}
		return b, nil
	}
	var b []byte
	for i := 0; i < len(s); i++ { // the older spelling: \\ and \ooo
		switch {
		case s[i] != '\\':
			b = append(b, s[i])
		case i+1 < len(s) && s[i+1] == '\\':
			b = append(b, '\\')
			i++
		default:
			n, err := strconv.ParseUint(s[i+1:min(i+4, len(s))], 8, 8)
			if err != nil || i+4 > len(s) {
				return nil, bad(Of(Bytea), s)
			}
			b = append(b, byte(n))
			i += 3
		}
	}
	return append([]byte{}, b...), nil
}

// parseUUID reads 32 digits, which may be in braces. A hyphen may follow each group of four but the last.
func parseUUID(s string) (any, error) {
	text := s
	if len(s) > 1 && s[0] == '{' && s[len(s)-1] == '}' {
		text = s[1 : len(s)-1]
	}
	var u UUID
	for i := 0; i < len(u); i += 2 {
		if i > 0 {
			text = strings.TrimPrefix(text, "-")
		}
		n, err := strconv.ParseUint(text[:min(4, len(text))], 16, 16)
		if err != nil || len(text) < 4 {
			return nil, bad(Of(UUIDs), s)
		}
		u[i], u[i+1], text = byte(n>>8), byte(n), text[4:]
	}
	if text != "" {
		return nil, bad(Of(UUIDs), s)
	}
	return u, nil
}

func (u UUID) String() string {
	h := hex.EncodeToString(u[:])
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// maxParts bounds the parts of a document, and so the memory for sorting its members.
const maxParts = 4_000_000

// parseJSON checks a document. Of a jsonb it is the one spelling that counts: the order of members, and
// which of two with one name, are PostgreSQL's.
func parseJSON(t Type, s string) (any, error) {
	if strings.Count(s, ",") > maxParts {
		return nil, sqlstate.New(sqlstate.LimitExceeded, "a JSON value has more than %d parts", maxParts)
	}
	if !json.Valid([]byte(s)) || !utf8.ValidString(s) {
		return nil, sqlstate.New(sqlstate.BadText, "invalid input syntax for type %s: %.60q", t, s)
	}
	if t.Kind == JSON {
		return s, nil
	}
	if err := CheckJSONEscapes(s); err != nil {
		return nil, err
	}
	return jsonb.Format(s)
}

// FormatFloat writes a float with the fewest digits that name it, as PostgreSQL does.
func FormatFloat(f float64) string { return formatFloat(f, 64, 15) }

// formatFloat writes an exponent from 10 to the power of most on.
func formatFloat(f float64, bits, most int) string {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	}
	text := strconv.FormatFloat(f, 'e', -1, bits)
	exp, _ := strconv.Atoi(text[strings.IndexByte(text, 'e')+1:])
	if exp < -4 || exp >= most {
		return text
	}
	return strconv.FormatFloat(f, 'f', -1, bits)
}

// Format writes a value as a client reads it. nil is "", which whoever asks must tell apart.
func Format(t Type, v any) string {
	if v == nil {
		return ""
	}
	if t.Array {
		return FormatArray(t, v.([]any), Format)
	}
	switch x := v.(type) {
	case Registered:
		return x.Name
	case string:
		if t.Kind == Padded {
			x += strings.Repeat(" ", max(0, int(t.Mod-1)-utf8.RuneCountInString(x)))
		}
		return x
	case bool:
		if x {
			return "t"
		}
		return "f"
	case int64:
		switch t.Kind {
		case Date, Timestamp, TimestampTZ, Time64:
			return formatTime(t, x)
		}
		return strconv.FormatInt(x, 10)
	case float64:
		if t.Kind == Float4 {
			return formatFloat(x, 32, 6)
		}
		return FormatFloat(x)
	case Decimal:
		return x.String()
	case []byte:
		return `\x` + hex.EncodeToString(x)
	case UUID:
		return x.String()
	case Interval:
		return x.String()
	case netip.Prefix:
		return formatNetwork(t, x)
	}
	panic("types: a value has no known type")
}

// Cmp compares two values of one type, neither of which is nil.
func Cmp(t Type, a, b any) int {
	if t.Kind == Enum && !t.Array {
		return t.Def.Position(a.(string)) - t.Def.Position(b.(string))
	}
	if t.Array {
		return CompareArrays(a.([]any), b.([]any), func(x, y any) int { return Cmp(t.Elem(), x, y) })
	}
	switch x := a.(type) {
	case bool:
		return boolInt(x) - boolInt(b.(bool))
	case int64:
		return order(x, b.(int64))
	case float64:
		return order(x, b.(float64))
	case Decimal:
		return x.Cmp(b.(Decimal))
	case []byte:
		return bytes.Compare(x, b.([]byte))
	case UUID:
		y := b.(UUID)
		return bytes.Compare(x[:], y[:])
	case Interval:
		return compareIntervals(x, b.(Interval))
	case netip.Prefix:
		return compareNetworks(x, b.(netip.Prefix))
	case string:
		if t.Kind == Padded && t.Mod < 0 {
			return strings.Compare(strings.TrimRight(x, " "), strings.TrimRight(b.(string), " "))
		}
		return strings.Compare(x, b.(string))
	}
	panic("types: a value has no known type")
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

func order[T int64 | float64](a, b T) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return boolInt(math.IsNaN(float64(a))) - boolInt(math.IsNaN(float64(b))) // NaN is the greatest value
}
