package types

import (
	"strings"
	"time"
)

// parseStoredTime reads a date or a timestamp of the years 1 to 9999 in the form in which [Format] writes it. Scans read
// this form for every row, so it does not allocate. ok is false for any other text, which is left to parseAnyTime.
func parseStoredTime(t Type, s string) (v int64, ok bool) {
	ok = true
	// field reads the digits from a place, which follow a separator unless that is 0.
	field := func(separator byte, from, to, most int) (n int) {
		ok = ok && len(s) >= to && (separator == 0 || s[from-1] == separator)
		for i := from; ok && i < to; i++ {
			ok, n = s[i]-'0' <= 9, n*10+int(s[i]-'0')
		}
		ok = ok && n <= most
		return n
	}
	year, month, dayOfMonth := field(0, 0, 4, 9999), field('-', 5, 7, 12), field('-', 8, 10, 31)
	if !ok || year == 0 || month == 0 {
		return 0, false
	}
	date := time.Date(year, time.Month(month), dayOfMonth, 0, 0, 0, 0, time.UTC)
	if ok = date.Day() == dayOfMonth; t.Kind == Date {
		return DayNumber(date), ok && len(s) == len(time.DateOnly)
	}
	if t.Kind == TimestampTZ {
		s = strings.TrimSuffix(s, "+00")
	}
	seconds := field(' ', 11, 13, 23)*3600 + field(':', 14, 16, 59)*60 + field(':', 17, 19, 59)
	v = MidnightOf(DayNumber(date)) + int64(seconds)*second
	if digits := len(s) - len(time.DateTime) - 1; digits >= 0 {
		ok = ok && digits >= 1 && digits <= 6
		micros := field('.', 20, len(s), 999_999)
		for range 6 - digits {
			micros *= 10
		}
		v += int64(micros)
	}
	return FitTime(t, v), ok && t.Kind != Time64
}
