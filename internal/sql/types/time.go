package types

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"graven/internal/sql/sqlstate"
)

const (
	second = int64(1_000_000)
	day    = 24 * 3600 * second
)

// epoch is day 0 of dates and microsecond 0 of timestamps.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// The range of finite values, in days since the epoch.
const (
	firstDay         = -2_451_545    // 4714-11-24 BC
	lastDay          = 2_145_031_948 // 5874897-12-31
	lastTimestampDay = 106_751_982   // 294276-12-31
)

// Moment converts a time to a Timestamp or TimestampTZ.
func Moment(t time.Time) int64 { return t.Sub(epoch).Microseconds() + wideDays(t) }

// wideDays corrects Sub, which ends at 292 years.
func wideDays(t time.Time) int64 {
	days := (t.Unix() - epoch.Unix()) / 86400
	if days > -100_000 && days < 100_000 {
		return 0
	}
	return (t.Unix()-epoch.Unix())*second + int64(t.Nanosecond()/1000) - t.Sub(epoch).Microseconds()
}

// Time converts a finite Timestamp, or a TimestampTZ, to a time in UTC.
func Time(micros int64) time.Time {
	seconds := floorDiv(micros, second)
	return time.Unix(epoch.Unix()+seconds, (micros-seconds*second)*1000).UTC()
}

func floorDiv[N int | int64](a, b N) N {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}

// DateOf is the day of a finite moment.
func DateOf(micros int64) int64 { return floorDiv(micros, day) }

// MidnightOf is the moment at which a day begins. Use [TimestampOf] unless the day is that of a finite timestamp.
func MidnightOf(days int64) int64 { return days * day }

// TimestampOf returns the timestamp that is some microseconds after the start of a date. An infinite date gives an
// infinite timestamp. Dates have a wider range than timestamps, so the result may be an error.
func TimestampOf(days, micros int64) (int64, error) {
	if InfinitySign(days) != 0 {
		return days, nil
	}
	if last := days + DateOf(micros); last < firstDay || last > lastTimestampDay {
		return 0, errTimestamp()
	}
	return days*day + micros, nil
}

// DayStart converts a finite Date to a time in UTC. Its year 0 is 1 BC.
func DayStart(days int64) time.Time { return time.Unix(epoch.Unix()+days*86400, 0).UTC() }

// DayNumber converts a time to the Date that it has in UTC. It does not check the range.
func DayNumber(t time.Time) int64 { return floorDiv(t.Unix()-epoch.Unix(), 86400) }

// parseTime reads dates and times as ISO 8601 and PostgreSQL write them. A zone is taken off where the type
// has one, and passed over where it has not.
func parseTime(t Type, s string) (any, error) {
	if v, ok := parseStoredTime(t, s); ok {
		return v, nil
	}
	return parseAnyTime(t, s)
}

func parseAnyTime(t Type, s string) (any, error) {
	text := strings.TrimSpace(s)
	wrong := sqlstate.New(sqlstate.BadDatetime, "invalid input syntax for type %s: %q", t.Plain(), s)
	switch strings.ToLower(text) {
	case "epoch":
		if t.Kind == Date {
			return DateOf(-epoch.Unix() * second), nil
		}
		return -epoch.Unix() * second, nil
	case "now", "today", "tomorrow", "yesterday":
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "the %s %q is not supported", t.Plain(), s)
	}
	if sign := parseInfinity(text); sign != 0 && t.Kind != Time64 {
		return InfiniteTime(sign), nil
	}
	text, bc := strings.CutSuffix(text, " BC")
	date, clock := text, ""
	if i := strings.IndexAny(text, " T"); i >= 0 && t.Kind != Time64 {
		date, clock = text[:i], strings.TrimSpace(text[i+1:])
	} else if len(text) > 10 && text[4] == '-' && (text[10] == '+' || text[10] == '-') { // a zone alone
		date, clock = text[:10], text[10:]
	}
	if t.Kind == Time64 {
		date, clock, bc = "2000-01-01", text, false
	}
	d, err := parseDate(date, bc)
	if err != nil {
		return nil, fieldError(err, wrong, s)
	}
	micros, offset, err := parseClock(clock)
	if err != nil {
		return nil, fieldError(err, wrong, s)
	}
	switch t.Kind {
	case Date:
		return FitDate(DayNumber(d))
	case TimestampTZ:
		micros -= offset
	}
	m, err := TimestampOf(DayNumber(d), micros)
	if err != nil {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "%s out of range: %q", t.Plain(), s)
	}
	return FitTimestamp(FitTime(t, m))
}

// FitTime rounds a moment, or a time of day, to the digits behind the seconds that a type has.
func FitTime(t Type, micros int64) int64 {
	if t.Mod == 0 || t.Kind == Date || InfinitySign(micros) != 0 {
		return micros
	}
	unit := int64(1)
	for range 6 - (t.Mod - 1) {
		unit *= 10
	}
	if micros < 0 {
		return (micros - unit/2) / unit * unit
	}
	return (micros + unit/2) / unit * unit
}

// errField: the text has the right form, and a field is out of range.
type errField struct{ error }

func fieldError(err, wrong error, s string) error {
	if _, ok := err.(errField); ok {
		return sqlstate.New(sqlstate.DatetimeOverflow, "date/time field value out of range: %q", s)
	}
	return wrong
}

func parseDate(text string, bc bool) (time.Time, error) {
	parts := strings.Split(text, "-")
	if len(parts) != 3 || len(parts[0]) < 4 || len(parts[1]) > 2 || len(parts[2]) > 2 {
		if len(text) != 8 || strings.Trim(text, "0123456789") != "" {
			return time.Time{}, strconv.ErrSyntax
		}
		parts = []string{text[:4], text[4:6], text[6:]}
	}
	var f [3]int
	for i, p := range parts {
		n, err := strconv.ParseUint(p, 10, 31)
		if err != nil {
			return time.Time{}, strconv.ErrSyntax
		}
		f[i] = int(n)
	}
	year := f[0]
	if bc {
		year = 1 - year
	}
	t := time.Date(year, time.Month(f[1]), f[2], 0, 0, 0, 0, time.UTC)
	if f[0] == 0 || int(t.Month()) != f[1] || t.Day() != f[2] {
		return t, errField{strconv.ErrRange}
	}
	return t, nil
}

// parseClock reads 04:05:06.789+02 as microseconds since midnight, and the zone's offset in microseconds.
func parseClock(text string) (micros, offset int64, err error) {
	if text == "" {
		return 0, 0, nil
	}
	clock, zone := text, ""
	if i := strings.IndexAny(text, "+-Zz UuGg"); i >= 0 {
		clock, zone = text[:i], strings.TrimSpace(text[i:])
	}
	if clock == "" { // a date with a zone: 2026-01-02 +01
		clock = "00:00"
	}
	parts := strings.Split(clock, ":")
	if len(parts) < 2 || len(parts) > 3 {
		return 0, 0, strconv.ErrSyntax
	}
	h, err1 := strconv.ParseUint(parts[0], 10, 8)
	m, err2 := strconv.ParseUint(parts[1], 10, 8)
	if err1 != nil || err2 != nil {
		return 0, 0, strconv.ErrSyntax
	}
	micros = int64(h)*3600*second + int64(m)*60*second
	if len(parts) == 3 {
		s, err := ParseDecimal(parts[2])
		if err != nil || s.Sign() < 0 || strings.ContainsAny(parts[2], "eE+") {
			return 0, 0, strconv.ErrSyntax
		}
		n, _ := s.Round(6).Int()
		s, _ = s.Mul(DecimalOf(second))
		if n > 60 {
			return 0, 0, errField{strconv.ErrRange}
		}
		n, _ = s.Int()
		micros += n
	}
	if h > 24 || m > 59 || micros > day {
		return 0, 0, errField{strconv.ErrRange}
	}
	switch strings.ToUpper(zone) {
	case "", "Z", "UTC", "GMT":
		return micros, 0, nil
	}
	digits := strings.ReplaceAll(zone[1:], ":", "")
	n, err := strconv.ParseUint(digits, 10, 24)
	if err != nil || zone[0] != '+' && zone[0] != '-' || len(digits) > 6 || len(digits) == 0 {
		return 0, 0, strconv.ErrSyntax
	}
	for len(digits) <= 2 || len(digits)%2 == 1 && len(digits) < 5 {
		digits, n = digits+"00", n*100
	}
	if len(digits) <= 4 {
		n *= 100
	}
	offset = int64(n/10000)*3600 + int64(n/100%100)*60 + int64(n%100)
	if offset >= 16*3600 {
		return 0, 0, errField{strconv.ErrRange}
	}
	if zone[0] == '-' {
		offset = -offset
	}
	return micros, offset * second, nil
}

func formatTime(t Type, v int64) string {
	at, layout, suffix := Time(v), "2006-01-02 15:04:05.999999", ""
	switch {
	case InfinitySign(v) != 0:
		return formatInfinity(InfinitySign(v))
	case t.Kind == Date:
		at, layout = DayStart(v), "2006-01-02"
	case t.Kind == Time64 && v == day:
		return "24:00:00"
	case t.Kind == Time64:
		layout = "15:04:05.999999"
	case t.Kind == TimestampTZ:
		suffix = "+00"
	}
	if v < 0 && at.Year() < 1 {
		return fmt.Sprintf("%04d%s%s BC", 1-at.Year(), at.Format(strings.TrimPrefix(layout, "2006")), suffix)
	}
	return at.Format(layout) + suffix
}

// Interval is a length of time as people count it: a month has no fixed number of days, nor a day of hours.
type Interval struct {
	Months, Days int64
	Micros       int64
}

// units of intervals, by their names, to which an s may be added.
var units = []struct {
	names string
	is    Interval
}{
	{"microsecond usec us", Interval{Micros: 1}},
	{"millisecond msec ms", Interval{Micros: 1000}},
	{"second sec s", Interval{Micros: second}},
	{"minute min m", Interval{Micros: 60 * second}},
	{"hour hr h", Interval{Micros: 3600 * second}},
	{"day d", Interval{Days: 1}},
	{"week w", Interval{Days: 7}},
	{"month mon", Interval{Months: 1}},
	{"year yr y", Interval{Months: 12}},
	{"decade dec", Interval{Months: 120}},
	{"century centurie", Interval{Months: 1200}},
	{"millennium millennia", Interval{Months: 12000}},
}

// unitNamed finds a unit; false: there is none.
func unitNamed(name string) (Interval, bool) {
	for _, u := range units {
		for _, n := range strings.Fields(u.names) {
			if name == n || name == n+"s" {
				return u.is, true
			}
		}
	}
	return Interval{}, false
}

// partOf is a part of a unit, below 1. That of a year is whole months; a month has 30 days.
func partOf(rest Decimal, unit Interval) Interval {
	if unit.Months > 1 {
		months, _ := rest.Mul(DecimalOf(unit.Months))
		n, _ := months.Int()
		return Interval{Months: n}
	}
	days, _ := rest.Mul(DecimalOf(unit.Months*30 + unit.Days))
	whole, _ := days.Trunc(0).Int()
	left, _ := days.Sub(days.Trunc(0))
	left, _ = left.Mul(DecimalOf(day))
	micros, _ := rest.Mul(DecimalOf(unit.Micros))
	micros, _ = micros.Add(left)
	n, _ := micros.Int()
	return Interval{Days: whole, Micros: n}
}

// ParseInterval reads lengths such as '1 day 02:00', '1.5 mons' or '2 hours ago'.
func ParseInterval(s string) (any, error) {
	if sign := parseInfinity(strings.TrimSpace(s)); sign != 0 {
		return InfiniteInterval(sign), nil
	}
	wrong := sqlstate.New(sqlstate.BadDatetime, "invalid input syntax for type interval: %q", s)
	words := strings.Fields(strings.ToLower(s))
	if len(words) > 0 && words[0] == "@" {
		words = words[1:]
	}
	ago := len(words) > 0 && words[len(words)-1] == "ago"
	if ago {
		words = words[:len(words)-1]
	}
	if len(words) == 0 {
		return nil, wrong
	}
	var sum Interval
	for i := 0; i < len(words); i++ {
		if strings.Contains(words[i], ":") {
			text, negative := strings.CutPrefix(words[i], "-")
			hours, rest, _ := strings.Cut(strings.TrimPrefix(text, "+"), ":") // there may be more than a day has
			n, err1 := strconv.ParseUint(hours, 10, 32)
			micros, _, err2 := parseClock("00:" + rest)
			if err1 != nil || err2 != nil || n*uint64(3600*second)+uint64(micros) > math.MaxInt64+uint64(boolInt(negative)) {
				return nil, wrong
			}
			micros += int64(n) * 60 * 60 * second
			if negative {
				micros = -micros
			}
			sum.Micros += micros
			continue
		}
		number, unit := words[i], ""
		if at := strings.IndexFunc(number, func(r rune) bool { return r >= 'a' && r <= 'z' }); at > 0 {
			number, unit = number[:at], number[at:]
		} else if i++; i < len(words) {
			unit = words[i]
		} else {
			unit = "second"
		}
		n, err := ParseDecimal(number)
		if err != nil {
			return nil, wrong
		}
		is, found := unitNamed(unit)
		if !found {
			return nil, wrong
		}
		most := int64(math.MaxInt32)
		if is.Micros > 0 {
			most = math.MaxInt64 / 2 / is.Micros
		}
		whole, ok := n.Trunc(0).Int()
		if !ok || whole > most || whole < -most-1 {
			return nil, sqlstate.New("22015", "interval field value out of range: %q", s)
		}
		rest, _ := n.Sub(n.Trunc(0))
		sum = sum.Add(Interval{whole * is.Months, whole * is.Days, whole * is.Micros}).Add(partOf(rest, is))
	}
	if max(sum.Months, -sum.Months-1, sum.Days, -sum.Days-1) > math.MaxInt32 {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "interval out of range: %q", s)
	}
	if ago {
		sum = sum.Neg()
	}
	return sum, nil
}

// String writes an interval as PostgreSQL does: 1 year 2 mons 3 days 04:05:06.
func (i Interval) String() string {
	if sign := i.InfinitySign(); sign != 0 {
		return formatInfinity(sign)
	}
	var parts []string
	add := func(n int64, unit string) {
		if n == 0 {
			return
		}
		if n != 1 {
			unit += "s"
		}
		text := strconv.FormatInt(n, 10) + " " + unit
		if n > 0 && len(parts) > 0 && strings.HasPrefix(parts[len(parts)-1], "-") {
			text = "+" + text
		}
		parts = append(parts, text)
	}
	add(i.Months/12, "year")
	add(i.Months%12, "mon")
	add(i.Days, "day")
	if i.Micros != 0 || len(parts) == 0 {
		const second = uint64(second)
		m, sign := uint64(i.Micros), ""
		if i.Micros < 0 {
			m, sign = -m, "-"
		} else if len(parts) > 0 && strings.HasPrefix(parts[len(parts)-1], "-") {
			sign = "+"
		}
		text := fmt.Sprintf("%s%02d:%02d:%02d", sign, m/(3600*second), m/(60*second)%60, m/second%60)
		if f := m % second; f != 0 {
			text += strings.TrimRight(fmt.Sprintf(".%06d", f), "0")
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " ")
}

// Neg is -i.
func (i Interval) Neg() Interval { return Interval{-i.Months, -i.Days, -i.Micros} }

// Add is i + o, for finite intervals.
func (i Interval) Add(o Interval) Interval {
	return Interval{i.Months + o.Months, i.Days + o.Days, i.Micros + o.Micros}
}

// Shift moves a moment by an interval: first the months, of which the shorter keep their last day.
func Shift(micros int64, i Interval) (any, error) {
	switch from, by := InfinitySign(micros), i.InfinitySign(); {
	case from*by < 0:
		return nil, errTimestamp()
	case from != 0 || by != 0:
		return InfiniteTime(cmp.Or(from, by)), nil
	case i.Months != int64(int32(i.Months)) || i.Days != int64(int32(i.Days)): // the sums below could overflow
		return nil, errTimestamp()
	}
	t := Time(micros)
	if i.Months != 0 {
		first := time.Date(t.Year(), t.Month()+time.Month(i.Months), 1, 0, 0, 0, 0, time.UTC)
		last := first.AddDate(0, 1, -1).Day()
		t = time.Date(first.Year(), first.Month(), min(t.Day(), last), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)
	}
	return TimestampOf(DayNumber(t)+i.Days+i.Micros/day, micros-MidnightOf(DateOf(micros))+i.Micros%day)
}

// FitTimestamp refuses a computed timestamp outside the finite range, 4714 BC to 294276.
func FitTimestamp(micros int64) (any, error) {
	if micros < firstDay*day || micros >= (lastTimestampDay+1)*day {
		return nil, errTimestamp()
	}
	return micros, nil
}

func errTimestamp() error { return sqlstate.New(sqlstate.DatetimeOverflow, "timestamp out of range") }
