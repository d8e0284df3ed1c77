package datetime

import (
	"fmt"
	"strconv"
	"strings"

	"graven/internal/sql/types"
)

func (s Style) formatTime(kind types.Kind, v int64) string {
	var offset int64
	var abbrev string
	if kind == types.TimestampTZ {
		offset, abbrev = s.Zone.At(v)
	}
	t := types.Time(v + offset)
	if kind == types.Date {
		t = types.DayStart(v)
	}
	era := ""
	year := t.Year()
	if year < 1 {
		year, era = 1-year, " BC"
	}
	const clock = " 15:04:05.999999"
	if s.Dates == ISO && era == "" {
		switch {
		case kind == types.Date:
			return t.Format("2006-01-02")
		case kind == types.Timestamp:
			return t.Format("2006-01-02" + clock)
		case offset == 0:
			return t.Format("2006-01-02"+clock) + "+00"
		}
	}
	first, second := int(t.Month()), t.Day()
	if s.Order == DMY || s.Dates == German {
		first, second = second, first
	}
	text := fmt.Sprintf([...]string{ISO: "%04[3]d-%02[4]d-%02[5]d", SQL: "%02[1]d/%02[2]d/%04[3]d", Postgres: "%02[1]d-%02[2]d-%04[3]d", German: "%02[1]d.%02[2]d.%04[3]d"}[s.Dates],
		first, second, year, int(t.Month()), t.Day())
	switch {
	case kind == types.Date:
	case s.Dates == Postgres && s.Order == DMY:
		text = fmt.Sprintf("%s %04d", t.Format("Mon 02 Jan"+clock), year)
	case s.Dates == Postgres:
		text = fmt.Sprintf("%s %04d", t.Format("Mon Jan 02"+clock), year)
	default:
		text += t.Format(clock)
	}
	switch {
	case kind != types.TimestampTZ:
	case s.Dates == ISO:
		text += offsetText(offset, false)
	default:
		text += " " + abbrev[:min(len(abbrev), 10)]
	}
	return text + era
}

// JSON writes a date or timestamp as to_json does: in ISO 8601, whatever DateStyle says.
func (s Style) JSON(kind types.Kind, v int64) string {
	if kind == types.Date || types.InfinitySign(v) != 0 {
		return types.Format(types.Of(kind), v)
	}
	if kind != types.TimestampTZ {
		return strings.Replace(Style{}.formatTime(kind, v), " ", "T", 1)
	}
	offset, _ := s.Zone.At(v)
	text, bc := strings.CutSuffix(s.JSON(types.Timestamp, v+offset), " BC")
	if text += offsetText(offset, true); bc {
		text += " BC"
	}
	return text
}

// intervalParts is an interval as it is written. The time fields share one sign.
type intervalParts struct{ years, months, days, hours, minutes, micros int64 }

func partsOf(i types.Interval) intervalParts {
	return intervalParts{i.Months / 12, i.Months % 12, i.Days, i.Micros / Hour, i.Micros / Minute % 60, i.Micros % Minute}
}

func abs(n int64) int64 { return max(n, -n) }

// secondsText writes the seconds of a minute without a sign, with at least so many digits before the point.
func secondsText(micros int64, digits int) string {
	text := fmt.Sprintf("%0*d.%06d", digits, abs(micros)/Second, abs(micros)%Second)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

func (s Style) formatInterval(i types.Interval) string {
	switch s.Intervals {
	case IntervalVerbose:
		return verboseInterval(i)
	case IntervalSQL:
		return standardInterval(i)
	case IntervalISO:
		return isoInterval(i)
	}
	return i.String()
}

func isoInterval(i types.Interval) string {
	if i == (types.Interval{}) {
		return "PT0S"
	}
	field := func(n int64, unit string) string {
		if n == 0 {
			return ""
		}
		return strconv.FormatInt(n, 10) + unit
	}
	p := partsOf(i)
	text := "P" + field(p.years, "Y") + field(p.months, "M") + field(p.days, "D")
	if i.Micros != 0 {
		text += "T" + field(p.hours, "H") + field(p.minutes, "M")
	}
	if p.micros < 0 {
		text += "-"
	}
	if p.micros != 0 {
		text += secondsText(p.micros, 1) + "S"
	}
	return text
}

func standardInterval(i types.Interval) string {
	p := partsOf(i)
	negative, positive := i.Months < 0 || i.Days < 0 || i.Micros < 0, i.Months > 0 || i.Days > 0 || i.Micros > 0
	yearMonth := fmt.Sprintf("%d-%d", abs(p.years), abs(p.months))
	clock := fmt.Sprintf("%d:%02d:%s", abs(p.hours), abs(p.minutes), secondsText(p.micros, 2))
	sign := func(n int64) string { return map[bool]string{true: "-", false: "+"}[n < 0] }
	lead := map[bool]string{true: "-"}[negative]
	switch {
	case !negative && !positive:
		return "0"
	case negative && positive, i.Months != 0 && (i.Days != 0 || i.Micros != 0): // the standard has no spelling for these
		return fmt.Sprintf("%s%s %s%d %s%s", sign(i.Months), yearMonth, sign(i.Days), abs(i.Days), sign(i.Micros), clock)
	case i.Months != 0:
		return lead + yearMonth
	case i.Days != 0:
		return fmt.Sprintf("%s%d %s", lead, abs(i.Days), clock)
	}
	return lead + clock
}

// verboseInterval writes "@ 1 year 2 mons ago". The first field decides about "ago", and the others are relative to it.
func verboseInterval(i types.Interval) string {
	p := partsOf(i)
	text, direction := "@", int64(0)
	for k, n := range []int64{p.years, p.months, p.days, p.hours, p.minutes, p.micros} {
		if n == 0 {
			continue
		}
		if direction == 0 {
			direction = n / abs(n)
		}
		n *= direction
		unit := []string{"year", "mon", "day", "hour", "min", "sec"}[k]
		number, one := strconv.FormatInt(n, 10), n == 1
		if unit == "sec" {
			number, one = map[bool]string{true: "-"}[n < 0]+secondsText(n, 1), abs(n) == Second
		}
		if text += " " + number + " " + unit; !one {
			text += "s"
		}
	}
	return text + map[int64]string{0: " 0", -1: " ago"}[direction]
}
