package builtin

import (
	"math"
	"strings"
	"time"

	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// times are the functions of dates. The present is that of the transaction's beginning, but for clock_timestamp.
func times(m Registry) {
	now := func(e *Env, _ []any) (any, error) { return types.Moment(e.Began()), nil }
	for _, name := range []string{"now", "current_timestamp", "transaction_timestamp", "statement_timestamp"} {
		m.Add(name, "", "timestamptz", now)
	}
	m.Add("clock_timestamp", "", "timestamptz", func(e *Env, _ []any) (any, error) {
		_, err := e.Random() // where no chance is allowed, two machines must read the same: nor is this
		return types.Moment(e.Now()), err
	}).Wild = true
	m.Add("localtimestamp", "", "timestamp", now)
	m.Add("current_date", "", "date", func(e *Env, _ []any) (any, error) { return types.DateOf(types.Moment(e.Began())), nil })
	for _, t := range []string{"timestamptz", "timestamp", "date"} {
		moment := func(v any) time.Time {
			if t == "date" {
				return types.Time(types.MidnightOf(v.(int64)))
			}
			return types.Time(v.(int64))
		}
		m.Add("extract", "text "+t, "numeric", func(_ *Env, a []any) (any, error) {
			name := strings.ToLower(a[0].(string))
			if t == "date" && strings.Contains(" hour minute second milliseconds microseconds ", " "+name+" ") {
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "unit %q not supported for type date", name)
			}
			return field(name, moment(a[1]))
		})
		m.Add("date_part", "text "+t, "float8", func(_ *Env, a []any) (any, error) {
			d, err := field(strings.ToLower(a[0].(string)), moment(a[1]))
			if err != nil {
				return nil, err
			}
			return d.(types.Decimal).Float(), nil
		})
		ret := t
		if t == "date" {
			ret = "timestamptz"
		}
		m.Add("date_trunc", "text "+t, ret, func(_ *Env, a []any) (any, error) {
			cut, err := truncated(strings.ToLower(a[0].(string)), moment(a[1]))
			return types.Moment(cut), err
		})
	}
	m.Add("timezone", "text timestamptz", "timestamp", func(_ *Env, a []any) (any, error) { return pgfmt.InZone(a[0].(string), a[1].(int64)) })
	m.Add("timezone", "text timestamp", "timestamptz", func(_ *Env, a []any) (any, error) { return pgfmt.FromZone(a[0].(string), a[1].(int64)) })
	m.Add("date_trunc", "text timestamptz text", "timestamptz", func(_ *Env, a []any) (any, error) {
		there, err := pgfmt.InZone(a[2].(string), a[1].(int64))
		if err != nil {
			return nil, err
		}
		cut, err := truncated(strings.ToLower(a[0].(string)), types.Time(there))
		if err != nil {
			return nil, err
		}
		return pgfmt.FromZone(a[2].(string), types.Moment(cut))
	})
	for _, t := range []string{"timestamptz", "timestamp"} {
		m.Add("age", t+" "+t, "interval", func(_ *Env, a []any) (any, error) { return age(a[0].(int64), a[1].(int64)), nil })
		m.Add("age", t, "interval", func(e *Env, a []any) (any, error) {
			return age(types.MidnightOf(types.DateOf(types.Moment(e.Began()))), a[0].(int64)), nil
		})
	}
	for t, part := range map[string]func(name string, v any) (any, error){"interval": partOfInterval, "time": partOfClock} {
		m.Add("extract", "text "+t, "numeric", func(_ *Env, a []any) (any, error) { return part(strings.ToLower(a[0].(string)), a[1]) })
		m.Add("date_part", "text "+t, "float8", func(_ *Env, a []any) (any, error) {
			d, err := part(strings.ToLower(a[0].(string)), a[1])
			if err != nil {
				return nil, err
			}
			return d.(types.Decimal).Float(), nil
		})
	}
	m.Add("to_timestamp", "float8", "timestamptz", func(_ *Env, a []any) (any, error) {
		f := a[0].(float64)
		if f < -6e10 || f > 2.5e11 {
			return nil, sqlstate.New(sqlstate.DatetimeOverflow, "timestamp out of range")
		}
		return types.Moment(time.UnixMicro(int64(f * 1e6))), nil
	})
	m.Add("make_date", "integer integer integer", "date", makeDate)
	m.Add("make_time", "integer integer float8", "time", makeTime)
	for name, ret := range map[string]string{"make_timestamp": "timestamp", "make_timestamptz": "timestamptz"} {
		m.Add(name, "integer integer integer integer integer float8", ret, func(_ *Env, a []any) (any, error) {
			day, err := makeDate(nil, a)
			if err != nil {
				return nil, err
			}
			clock, err := makeTime(nil, a[3:])
			if err != nil {
				return nil, err
			}
			return types.MidnightOf(day.(int64)) + clock.(int64), nil
		})
	}
	for _, t := range []string{"timestamptz", "timestamp"} {
		m.Add("date_bin", "interval "+t+" "+t, t, func(_ *Env, a []any) (any, error) { return bin(a[0].(types.Interval), a[1].(int64), a[2].(int64)) })
	}
	for _, t := range []string{"timestamptz", "timestamp", "date", "interval"} {
		m.Add("isfinite", t, "boolean", func(*Env, []any) (any, error) { return true, nil })
	}
	intervals(m)
	numberTexts(m)
	timeTexts(m)
}

func makeDate(_ *Env, a []any) (any, error) {
	y, mo, d := int(a[0].(int64)), time.Month(a[1].(int64)), int(a[2].(int64))
	t := time.Date(y, mo, d, 0, 0, 0, 0, time.UTC)
	if t.Month() != mo || t.Day() != d || y < 1 || y > 9999 {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "date field value out of range: %d-%02d-%02d", y, mo, d)
	}
	return types.DateOf(types.Moment(t)), nil
}

func makeTime(_ *Env, a []any) (any, error) {
	h, mi, s := a[0].(int64), a[1].(int64), a[2].(float64)
	if h < 0 || h > 24 || mi < 0 || mi > 59 || !(s >= 0 && s <= 60) || h == 24 && (mi > 0 || s > 0) {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "time field value out of range: %d:%02d:%v", h, mi, s)
	}
	return (h*60+mi)*60e6 + int64(math.RoundToEven(s*1e6)), nil
}

// bin is the beginning of the stride that a moment lies in, if one begins at the origin.
func bin(stride types.Interval, at, origin int64) (any, error) {
	size := stride.Days*dayMicros + stride.Micros
	switch {
	case stride.Months != 0:
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "timestamps cannot be binned into intervals containing months or years")
	case size <= 0:
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "stride must be greater than zero")
	}
	rest := (at - origin) % size
	if rest < 0 {
		rest += size
	}
	return at - rest, nil
}

// partOfInterval is a part of a length of time, as it is written: 90 minutes are one hour and 30 minutes.
func partOfInterval(name string, v any) (any, error) {
	i := v.(types.Interval)
	switch name {
	case "millennium":
		return types.DecimalOf(i.Months / 12000), nil
	case "century":
		return types.DecimalOf(i.Months / 1200), nil
	case "decade":
		return types.DecimalOf(i.Months / 120), nil
	case "quarter":
		return types.DecimalOf(i.Months%12/3 + 1), nil
	case "milliseconds":
		d, err := types.DecimalOf(i.Micros % 60e6).Div(types.DecimalOf(1000))
		return d.Round(3), err
	case "microseconds":
		return types.DecimalOf(i.Micros % 60e6), nil
	case "year":
		return types.DecimalOf(i.Months / 12), nil
	case "month":
		return types.DecimalOf(i.Months % 12), nil
	case "day":
		return types.DecimalOf(i.Days), nil
	case "hour":
		return types.DecimalOf(i.Micros / 3600e6), nil
	case "minute":
		return types.DecimalOf(i.Micros / 60e6 % 60), nil
	case "second":
		return millionths(i.Micros % 60e6)
	case "epoch": // a year has 365.25 days here
		return millionths(i.Months/12*31557600e6 + i.Months%12*30*86400e6 + i.Days*86400e6 + i.Micros)
	}
	return nil, sqlstate.New(sqlstate.InvalidParameter, "unit %q not recognized for type interval", name)
}

func partOfClock(name string, v any) (any, error) {
	switch name {
	case "epoch":
		return millionths(v.(int64))
	case "hour", "minute", "second", "milliseconds", "microseconds":
		return field(name, types.Time(v.(int64)))
	}
	if _, err := field(name, time.Time{}); err != nil {
		return nil, err
	}
	return nil, sqlstate.New(sqlstate.FeatureNotSupported, "unit %q not supported for type time without time zone", name)
}

func millionths(n int64) (any, error) {
	d, err := types.DecimalOf(n).Div(types.DecimalOf(1_000_000))
	return d.Round(6), err
}

// age is the time between two moments as people count it: in years, months and days.
func age(a, b int64) types.Interval {
	if a < b {
		return age(b, a).Neg()
	}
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
	return i
}

// field is a part of a time.
func field(name string, t time.Time) (any, error) {
	micros := types.DecimalOf(int64(t.Second())*1_000_000 + int64(t.Nanosecond()/1000))
	whole := func(n int) (any, error) { return types.DecimalOf(int64(n)), nil }
	parts := func(d types.Decimal, by int64, scale int) (any, error) {
		q, err := d.Div(types.DecimalOf(by))
		return q.Round(scale), err
	}
	switch name {
	case "year":
		return whole(t.Year())
	case "month":
		return whole(int(t.Month()))
	case "day":
		return whole(t.Day())
	case "hour":
		return whole(t.Hour())
	case "minute":
		return whole(t.Minute())
	case "second":
		return parts(micros, 1_000_000, 6)
	case "milliseconds":
		return parts(micros, 1000, 3)
	case "microseconds":
		return micros, nil
	case "dow":
		return whole(int(t.Weekday()))
	case "isodow":
		return whole((int(t.Weekday())+6)%7 + 1)
	case "doy":
		return whole(t.YearDay())
	case "quarter":
		return whole((int(t.Month()) + 2) / 3)
	case "week":
		_, w := t.ISOWeek()
		return whole(w)
	case "isoyear":
		y, _ := t.ISOWeek()
		return whole(y)
	case "decade":
		return whole(t.Year() / 10)
	case "century":
		return whole((t.Year() + 99) / 100)
	case "millennium":
		return whole((t.Year() + 999) / 1000)
	case "julian", "timezone", "timezone_hour", "timezone_minute":
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "unit %q is not supported", name)
	case "epoch":
		return parts(types.DecimalOf(t.UnixMicro()), 1_000_000, 6)
	}
	return nil, sqlstate.New(sqlstate.InvalidParameter, "unit %q not recognized for type timestamp", name)
}

// truncated is the beginning of the year, month and so on that a time lies in.
func truncated(name string, t time.Time) (time.Time, error) {
	y, mo, d := t.Date()
	at := func(y int, mo time.Month, d, h, mi, s int) (time.Time, error) {
		return time.Date(y, mo, d, h, mi, s, 0, time.UTC), nil
	}
	switch name {
	case "millennium":
		return at((y-1)/1000*1000+1, 1, 1, 0, 0, 0)
	case "century":
		return at((y-1)/100*100+1, 1, 1, 0, 0, 0)
	case "decade":
		if y < 10 {
			return t, sqlstate.New(sqlstate.FeatureNotSupported, "a decade that begins before year 1 is not supported")
		}
		return at(y/10*10, 1, 1, 0, 0, 0)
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
	return t, sqlstate.New(sqlstate.InvalidParameter, "unit %q not recognized for type timestamp", name)
}
