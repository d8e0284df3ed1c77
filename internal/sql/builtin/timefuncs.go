package builtin

import (
	"cmp"
	"math"
	"time"

	"graven/internal/sql/datetime"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// times are the functions of dates. The present is that of the transaction's beginning, but for clock_timestamp.
func times(m Registry) {
	present(m)
	extracts(m)
	zoneFunctions(m)
	overlapFunctions(m)
	m.Add("date_trunc", "text timestamp", "timestamp", func(_ *Env, a []any) (any, error) {
		return truncatedIn(datetime.Zone{}, a[0].(string), a[1].(int64))
	})
	m.Add("age", "timestamp timestamp", "interval", func(_ *Env, a []any) (any, error) { return age(datetime.Zone{}, a[0].(int64), a[1].(int64)) })
	m.Add("age", "timestamp", "interval", func(e *Env, a []any) (any, error) {
		return age(datetime.Zone{}, types.MidnightOf(today(e)), a[0].(int64))
	}).Varies = true
	m.Add("to_timestamp", "float8", "timestamptz", func(_ *Env, a []any) (any, error) {
		const unixEpoch = 946684800 // seconds before 2000
		f := a[0].(float64)
		if math.IsInf(f, 0) {
			return types.InfiniteTime(cmp.Compare(f, 0)), nil
		}
		if !(math.Abs(f-unixEpoch)*1e6 < math.MaxInt64) {
			return nil, sqlstate.New(sqlstate.DatetimeOverflow, "timestamp out of range")
		}
		return types.FitTimestamp(int64(math.RoundToEven((f - unixEpoch) * 1e6)))
	})
	m.Add("make_date", "integer integer integer", "date", makeDate)
	m.Add("make_time", "integer integer float8", "time", makeTime)
	m.Add("make_timestamp", timestampFields, "timestamp", makeTimestamp)
	for _, t := range []string{"timestamptz", "timestamp"} {
		m.Add("date_bin", "interval "+t+" "+t, t, func(_ *Env, a []any) (any, error) { return bin(a[0].(types.Interval), a[1].(int64), a[2].(int64)) })
	}
	for _, t := range []string{"timestamptz", "timestamp", "date", "interval"} {
		typ := TypeNamed(t)
		m.Add("isfinite", t, "boolean", func(_ *Env, a []any) (any, error) { return types.IsFinite(typ, a[0]), nil })
	}
	intervals(m)
	numberTexts(m)
	timeTexts(m)
	for _, name := range []string{"to_char", "to_number", "to_date"} {
		for _, f := range m[name] {
			f.Stable = true
		}
	}
	m["to_timestamp"][1].Stable = true
}

const timestampFields = "integer integer integer integer integer float8"

func makeTimestamp(_ *Env, a []any) (any, error) {
	day, err := makeDate(nil, a)
	if err != nil {
		return nil, err
	}
	clock, err := makeTime(nil, a[3:])
	if err != nil {
		return nil, err
	}
	return types.TimestampOf(day.(int64), clock.(int64))
}

func makeDate(_ *Env, a []any) (any, error) {
	y, mo, d := int(a[0].(int64)), time.Month(a[1].(int64)), int(a[2].(int64))
	year := y
	if y < 0 { // -1 is 1 BC, which package time calls 0
		year++
	}
	t := time.Date(year, mo, d, 0, 0, 0, 0, time.UTC)
	if t.Month() != mo || t.Day() != d || y == 0 {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "date field value out of range: %d-%02d-%02d", y, mo, d)
	}
	return types.FitDate(types.DayNumber(t))
}

func makeTime(_ *Env, a []any) (any, error) {
	h, mi, s := a[0].(int64), a[1].(int64), a[2].(float64)
	if h < 0 || h > 24 || mi < 0 || mi > 59 || !(s >= 0 && s <= 60) || float64(h*3600+mi*60)+s > 86400 {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "time field value out of range: %d:%02d:%v", h, mi, s)
	}
	return (h*60+mi)*60e6 + int64(math.RoundToEven(s*1e6)), nil
}

// bin is the beginning of the stride that a moment lies in, if one begins at the origin.
func bin(stride types.Interval, at, origin int64) (any, error) {
	days, ok := multiply(stride.Days, dayMicros)
	size := days + stride.Micros
	switch {
	case types.InfinitySign(at) != 0:
		return at, nil
	case types.InfinitySign(origin) != 0:
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "origin out of range")
	case !ok || (size > days) != (stride.Micros > 0), stride.InfinitySign() != 0, (at-origin < 0) != (at < origin):
		return nil, errIntervalRange()
	case stride.Months != 0:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "timestamps cannot be binned into intervals containing months or years")
	case size <= 0:
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "stride must be greater than zero")
	}
	rest := (at - origin) % size
	if rest < 0 {
		rest += size
	}
	return types.Shift(at, types.Interval{Micros: -rest})
}

// age is the time between two moments as people count it: in years, months and days.
func age(z datetime.Zone, a, b int64) (any, error) {
	if types.InfinitySign(a) != 0 || types.InfinitySign(b) != 0 {
		return timeBetween(a, b)
	}
	negative := a < b
	a, b = z.Local(max(a, b)), z.Local(min(a, b))
	late, early := types.Time(a), types.Time(b)
	i := types.Interval{
		Months: int64(late.Year()-early.Year())*12 + int64(late.Month()-early.Month()),
		Days:   int64(late.Day() - early.Day()),
		Micros: (a - types.MidnightOf(types.DateOf(a))) - (b - types.MidnightOf(types.DateOf(b))),
	}
	if i.Micros < 0 {
		i.Micros, i.Days = i.Micros+86400e6, i.Days-1
	}
	for i.Days < 0 { // a month is as long as that of the earlier one
		i.Months, i.Days = i.Months-1, i.Days+int64(time.Date(early.Year(), early.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day())
	}
	if negative {
		i = i.Neg()
	}
	return i, nil
}

// floorDiv divides by a positive number, and rounds down.
func floorDiv(a, b int) int { return (a - (a%b+b)%b) / b }

// truncated is the beginning of the year, month and so on that a time lies in.
func truncated(name string, t time.Time) (time.Time, error) {
	y, mo, d := t.Date()
	at := func(y int, mo time.Month, d, h, mi, s int) (time.Time, error) {
		return time.Date(y, mo, d, h, mi, s, 0, time.UTC), nil
	}
	switch name {
	case "millennium":
		return at(floorDiv(y-1, 1000)*1000+1, 1, 1, 0, 0, 0)
	case "century":
		return at(floorDiv(y-1, 100)*100+1, 1, 1, 0, 0, 0)
	case "decade":
		return at(floorDiv(y, 10)*10, 1, 1, 0, 0, 0)
	case "year":
		return at(y, 1, 1, 0, 0, 0)
	case "quarter":
		return at(y, (mo-1)/3*3+1, 1, 0, 0, 0)
	case "month":
		return at(y, mo, 1, 0, 0, 0)
	case "week":
		return at(y, mo, d-(int(t.Weekday())+6)%7, 0, 0, 0)
	case "day":
		return at(y, mo, d, 0, 0, 0)
	case "hour":
		return at(y, mo, d, t.Hour(), 0, 0)
	case "minute":
		return at(y, mo, d, t.Hour(), t.Minute(), 0)
	case "second":
		return at(y, mo, d, t.Hour(), t.Minute(), t.Second())
	case "milliseconds":
		return t.Truncate(time.Millisecond), nil
	case "microseconds":
		return t, nil
	}
	return t, badUnit(name, types.Timestamp, false)
}
