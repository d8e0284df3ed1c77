package builtin

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/ctype"
	"graven/internal/sql/datetime"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// extracts adds extract, which returns a numeric, and date_part, which returns a float.
func extracts(m Registry) {
	add := func(t string, part, floatPart extractor) {
		part, floatPart = orInfinite(part), orInfinite(floatPart)
		m.Add("extract", "text "+t, "numeric", func(e *Env, a []any) (any, error) { return part(e, unitName(a[0].(string)), a[1]) }).Stable = t == "timestamptz"
		m.Add("date_part", "text "+t, "float8", func(e *Env, a []any) (any, error) {
			d, err := floatPart(e, unitName(a[0].(string)), a[1])
			if err != nil || d == nil {
				return nil, err
			}
			return d.(types.Decimal).Float(), nil
		}).Stable = t == "timestamptz"
	}
	add("timestamptz", partOfInstant, partOfInstant)
	add("timestamp", partOfTimestamp, partOfTimestamp)
	add("date", partOfDate, func(e *Env, unit string, v any) (any, error) {
		at, err := types.TimestampOf(v.(int64), 0)
		if err != nil {
			return nil, err
		}
		return partOfTimestamp(e, unit, at)
	})
	add("interval", partOfInterval, partOfInterval)
	add("time", partOfClock, partOfClock)
}

// unitName returns the full name of a unit, in lower case.
func unitName(word string) string {
	if name, ok := datetime.Unit(word); ok {
		return name
	}
	return ctype.C.Lower(word)
}

func isClockUnit(unit string) bool {
	return slices.Contains([]string{"hour", "minute", "second", "milliseconds", "microseconds"}, unit)
}

// badUnit is the error for a unit that a type does not have. extract knows more units than date_trunc does.
func badUnit(unit string, kind types.Kind, extracting bool) error {
	if _, known := datetime.Unit(unit); known || extracting && slices.Contains(strings.Fields("dow doy isodow isoyear julian j jd mm"), unit) {
		return sqlstate.New(sqlstate.FeatureNotSupported, "unit %q not supported for type %s", unit, types.Of(kind))
	}
	return sqlstate.New(sqlstate.InvalidParameter, "unit %.100q not recognized for type %s", unit, types.Of(kind))
}

// shifted returns n divided by a power of ten, with as many digits after the point.
func shifted(n int64, places int) (types.Decimal, error) {
	return types.ParseDecimal(strconv.FormatInt(n, 10) + "e-" + strconv.Itoa(places))
}

// clockPart is a field of a length of time in microseconds.
func clockPart(unit string, micros int64) (any, error) {
	switch unit {
	case "hour":
		return types.DecimalOf(micros / datetime.Hour), nil
	case "minute":
		return types.DecimalOf(micros / datetime.Minute % 60), nil
	}
	return shifted(micros%datetime.Minute, map[string]int{"second": 6, "milliseconds": 3}[unit])
}

const (
	unixDays    = 10957   // from 1970 to 2000
	julianEpoch = 2451545 // the Julian day of 2000-01-01
)

func partOfInstant(e *Env, unit string, v any) (any, error) {
	offset, _ := e.Zone().At(v.(int64))
	switch unit {
	case "epoch":
		offset = 0
	case "timezone":
		return types.DecimalOf(offset / datetime.Second), nil
	case "timezone_hour", "timezone_minute":
		return clockPart(strings.TrimPrefix(unit, "timezone_"), offset)
	}
	return partOfTimestamp(e, unit, v.(int64)+offset)
}

func partOfTimestamp(_ *Env, unit string, v any) (any, error) {
	days := types.DateOf(v.(int64))
	clock := v.(int64) - types.MidnightOf(days)
	switch {
	case isClockUnit(unit):
		return clockPart(unit, clock)
	case unit == "epoch":
		seconds, _ := shifted(v.(int64), 6)
		return seconds.Add(types.DecimalOf(unixDays * 86400))
	case unit == "julian":
		fraction, _ := types.DecimalOf(clock).Div(types.DecimalOf(dayMicros)) // the divisor is not zero
		return fraction.Add(types.DecimalOf(days + julianEpoch))
	}
	return calendarPart(unit, days, types.Timestamp)
}

func partOfDate(_ *Env, unit string, v any) (any, error) {
	return calendarPart(unit, v.(int64), types.Date)
}

func calendarPart(unit string, days int64, kind types.Kind) (any, error) {
	t := types.DayStart(days)
	isoYear, week := t.ISOWeek()
	var n int
	switch unit {
	case "epoch":
		return types.DecimalOf((days + unixDays) * 86400), nil
	case "julian":
		n = int(days) + julianEpoch
	case "year":
		n = t.Year()
	case "month":
		n = int(t.Month())
	case "day":
		n = t.Day()
	case "dow":
		n = int(t.Weekday())
	case "isodow":
		n = (int(t.Weekday())+6)%7 + 1
	case "doy":
		n = t.YearDay()
	case "quarter":
		n = (int(t.Month()) + 2) / 3
	case "week":
		n = week
	case "isoyear":
		n = isoYear
	case "decade":
		n = floorDiv(t.Year(), 10)
	case "century":
		n = floorDiv(t.Year()+99, 100)
	case "millennium":
		n = floorDiv(t.Year()+999, 1000)
	default:
		return nil, badUnit(unit, kind, true)
	}
	if n <= 0 && slices.Contains([]string{"year", "isoyear", "century", "millennium"}, unit) { // the year before 1 is 1 BC
		n--
	}
	return types.DecimalOf(int64(n)), nil
}

// partOfInterval is a field of an interval as it is written: 90 minutes are one hour and 30 minutes.
func partOfInterval(_ *Env, unit string, v any) (any, error) {
	i := v.(types.Interval)
	switch months := map[string]int64{"millennium": 12000, "century": 1200, "decade": 120, "year": 12}[unit]; {
	case isClockUnit(unit):
		return clockPart(unit, i.Micros)
	case months > 0:
		return types.DecimalOf(i.Months / months), nil
	case unit == "quarter":
		return types.DecimalOf(i.Months%12/3 + 1), nil
	case unit == "month":
		return types.DecimalOf(i.Months % 12), nil
	case unit == "day":
		return types.DecimalOf(i.Days), nil
	case unit == "epoch": // a year has 365.25 days here
		seconds, _ := shifted(i.Micros, 6)
		return seconds.Add(types.DecimalOf(i.Months/12*31557600 + (i.Months%12*monthDays+i.Days)*86400))
	}
	return nil, badUnit(unit, types.IntervalKind, true)
}

func partOfClock(_ *Env, unit string, v any) (any, error) {
	switch {
	case unit == "epoch":
		return shifted(v.(int64), 6)
	case isClockUnit(unit):
		return clockPart(unit, v.(int64))
	}
	return nil, badUnit(unit, types.Time64, true)
}
