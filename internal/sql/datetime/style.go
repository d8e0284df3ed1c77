package datetime

import (
	"strings"
	"time"

	"graven/internal/sql/types"
)

// Style holds the settings that decide how values are read and written. The zero value has the defaults, and UTC.
type Style struct {
	Zone      Zone
	Dates     DateFormat
	Order     Order
	Intervals IntervalFormat
	// FewerDigits is 1 - extra_float_digits. At 0 or below, a float has the shortest text that names it exactly.
	FewerDigits int
	// EscapeBytes selects bytea_output = escape.
	EscapeBytes bool
	// Now is the time that 'now' and 'today' refer to. If it is zero, these words are refused.
	Now time.Time
}

// DateFormat is the output format in DateStyle.
type DateFormat uint8

// The output formats of dates.
const (
	ISO DateFormat = iota
	SQL
	Postgres
	German
)

// Order is the order of year, month and day in DateStyle.
type Order uint8

// The orders.
const (
	MDY Order = iota
	DMY
	YMD
)

// IntervalFormat is a value of IntervalStyle.
type IntervalFormat uint8

// The output formats of intervals.
const (
	IntervalPostgres IntervalFormat = iota
	IntervalVerbose
	IntervalSQL
	IntervalISO
)

// IntervalFormats are the names of the formats of intervals, in the order of their values.
var IntervalFormats = []string{"postgres", "postgres_verbose", "sql_standard", "iso_8601"}

// DateStyle returns the text of the DateStyle setting.
func (s Style) DateStyle() string {
	return [...]string{"ISO", "SQL", "Postgres", "German"}[s.Dates] + ", " + [...]string{"MDY", "DMY", "YMD"}[s.Order]
}

// WithDateStyle applies a value of DateStyle. What the value does not mention stays; the word DEFAULT takes it from initial.
// The result is false if a word is unknown or two words conflict.
func (s Style) WithDateStyle(value string, initial Style) (Style, bool) {
	hasFormat, hasOrder, ok := false, false, true
	format := func(f DateFormat) { ok, s.Dates, hasFormat = ok && (!hasFormat || s.Dates == f), f, true }
	order := func(o Order) { ok, s.Order, hasOrder = ok && (!hasOrder || s.Order == o), o, true }
	if strings.TrimSpace(value) == "" {
		return s, true
	}
	for word := range strings.SplitSeq(value, ",") {
		switch word = lowerASCII(strings.Trim(strings.TrimSpace(word), `"`)); {
		case word == "iso":
			format(ISO)
		case word == "sql":
			format(SQL)
		case strings.HasPrefix(word, "postgres"):
			format(Postgres)
		case word == "german":
			if format(German); !hasOrder {
				s.Order = DMY
			}
		case word == "ymd":
			order(YMD)
		case word == "dmy", strings.HasPrefix(word, "euro"):
			order(DMY)
		case word == "mdy", word == "us", strings.HasPrefix(word, "noneuro"):
			order(MDY)
		case word == "default":
			if !hasFormat {
				s.Dates = initial.Dates
			}
			if !hasOrder {
				s.Order = initial.Order
			}
		default:
			return s, false
		}
	}
	return s, ok
}

// AffectsInput reports whether the meaning of a type's text can depend on a style.
func AffectsInput(t types.Type) bool {
	return t.Kind >= types.Date && t.Kind <= types.IntervalKind
}

// AffectsOutput reports whether the text of a type's values can depend on a style.
func AffectsOutput(t types.Type) bool {
	return AffectsInput(t) || t.Kind == types.Float4 || t.Kind == types.Float8 || t.Kind == types.Bytea
}

// Parse reads a value of any type as a client writes it.
func (s Style) Parse(t types.Type, text string) (any, error) {
	switch {
	case !AffectsInput(t):
		return types.Parse(t, text)
	case t.Array:
		return types.ParseArray(t, text, s.Parse)
	case t.Kind == types.IntervalKind:
		return s.parseInterval(t, text)
	}
	return s.parseTime(t, text)
}

// Format writes a value of any type as a client reads it.
func (s Style) Format(t types.Type, v any) string {
	if !AffectsOutput(t) || !types.IsFinite(t, v) {
		return types.Format(t, v)
	}
	switch x := v.(type) {
	case []any:
		return types.FormatArray(t, x, s.Format)
	case types.Interval:
		return s.formatInterval(x)
	case int64:
		if AffectsInput(t) && t.Kind != types.Time64 {
			return s.formatTime(t.Kind, x)
		}
	case float64:
		return s.formatFloat(t, x)
	case []byte:
		if s.EscapeBytes {
			return EscapeBytes(x)
		}
	}
	return types.Format(t, v)
}

// EscapeBytes writes bytes in the escape format of bytea.
func EscapeBytes(data []byte) string {
	var out []byte
	for _, c := range data {
		switch {
		case c == '\\':
			out = append(out, c, c)
		case c < ' ' || c > '~':
			out = append(out, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		default:
			out = append(out, c)
		}
	}
	return string(out)
}

// Pin writes a value so that every style reads the same value from the text.
func Pin(t types.Type, v any) string {
	switch x := v.(type) {
	case []any:
		return types.FormatArray(t, x, Pin)
	case types.Interval:
		if x.InfinitySign() == 0 && (x.Months < 0 || x.Days < 0) { // sql_standard would apply a leading sign to all fields
			return isoInterval(x)
		}
	}
	return types.Format(t, v)
}
