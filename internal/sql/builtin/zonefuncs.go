package builtin

import (
	"math"
	"strings"

	"graven/internal/sql/datetime"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// localNow is what clocks in the session's zone showed when the transaction began.
func localNow(e *Env) int64 { return e.Zone().Local(types.Moment(e.Began())) }

func today(e *Env) int64 { return types.DateOf(localNow(e)) }

// present adds the functions that tell the time.
func present(m Registry) {
	add := func(name, ret string, value func(e *Env) int64) {
		m.Add(name, "", ret, func(e *Env, _ []any) (any, error) { return value(e), nil }).Varies = true
	}
	for _, name := range []string{"now", "current_timestamp", "transaction_timestamp"} {
		add(name, "timestamptz", func(e *Env) int64 { return types.Moment(e.Began()) })
	}
	add("statement_timestamp", "timestamptz", func(e *Env) int64 { return max(types.Moment(e.Began()), types.Moment(e.Started())) })
	add("localtimestamp", "timestamp", localNow)
	add("localtime", "time", func(e *Env) int64 { return localNow(e) - types.MidnightOf(today(e)) })
	add("current_date", "date", today)
	m.Add("clock_timestamp", "", "timestamptz", func(e *Env, _ []any) (any, error) {
		_, err := e.Random() // where results must be reproducible, the clock is refused as randomness is
		return types.Moment(e.Now()), err
	}).Wild = true
}

// zoneArgument finds the zone that a name or an interval means at a time.
func zoneArgument(v any, at int64, isLocal bool) (datetime.Zone, error) {
	if types.InfinitySign(at) != 0 { // PostgreSQL does not look at the zone then
		return datetime.Zone{}, nil
	}
	i, ok := v.(types.Interval)
	if !ok {
		return datetime.ZoneAt(v.(string), at, isLocal)
	}
	if i.Months != 0 || i.Days != 0 {
		return datetime.Zone{}, sqlstate.New(sqlstate.InvalidParameter, "interval time zone %q must not include months or days", i.String())
	}
	return datetime.FixedZone(int64(int32(i.Micros / datetime.Second))), nil
}

// zoneFunctions adds the functions of timestamptz that need a time zone. Each precedes its twin for timestamp, so
// that a date becomes a timestamptz, as in PostgreSQL.
func zoneFunctions(m Registry) {
	for _, zone := range []string{"text", "interval"} {
		m.Add("timezone", zone+" timestamptz", "timestamp", func(_ *Env, a []any) (any, error) {
			z, err := zoneArgument(a[0], a[1].(int64), false)
			if err != nil {
				return nil, err
			}
			return inZone(a[1].(int64), z.Local)
		})
		m.Add("timezone", zone+" timestamp", "timestamptz", func(_ *Env, a []any) (any, error) {
			z, err := zoneArgument(a[0], a[1].(int64), true)
			if err != nil {
				return nil, err
			}
			return inZone(a[1].(int64), z.Instant)
		})
	}
	m.Add("date_trunc", "text timestamptz", "timestamptz", func(e *Env, a []any) (any, error) {
		return truncatedIn(e.Zone(), a[0].(string), a[1].(int64))
	}).Stable = true
	m.Add("date_trunc", "text timestamptz text", "timestamptz", func(_ *Env, a []any) (any, error) {
		z, err := zoneArgument(datetime.ZoneBehind(a[2].(string)), a[1].(int64), false)
		if err != nil {
			return nil, err
		}
		return truncatedIn(z, a[0].(string), a[1].(int64))
	}).Stable = true
	m.Add("age", "timestamptz timestamptz", "interval", func(e *Env, a []any) (any, error) { return age(e.Zone(), a[0].(int64), a[1].(int64)) })
	m.Add("age", "timestamptz", "interval", func(e *Env, a []any) (any, error) {
		return age(e.Zone(), e.Zone().Instant(types.MidnightOf(today(e))), a[0].(int64))
	}).Varies = true
	m.Add("make_timestamptz", timestampFields, "timestamptz", makeTimestampTZ).Stable = true
	m.Add("make_timestamptz", timestampFields+" text", "timestamptz", makeTimestampTZ).Stable = true
	m.Add("date", "timestamptz", "date", func(e *Env, a []any) (any, error) {
		return convertTime(e, a[0].(int64), types.Of(types.TimestampTZ), types.Of(types.Date))
	}).Stable = true
	m.Add("date", "timestamp", "date", func(e *Env, a []any) (any, error) {
		return convertTime(e, a[0].(int64), types.Of(types.Timestamp), types.Of(types.Date))
	})
	m.Add("date", "date", "date", func(_ *Env, a []any) (any, error) { return a[0], nil })
	m.Add("date", "text", "date", func(e *Env, a []any) (any, error) { return e.Parse(types.Of(types.Date), a[0].(string)) }).Stable = true
}

func makeTimestampTZ(e *Env, a []any) (any, error) {
	v, err := makeTimestamp(e, a)
	if err != nil {
		return nil, err
	}
	local, z := v.(int64), e.Zone()
	if len(a) > 6 {
		name := a[6].(string)
		if strings.IndexAny(name, "0123456789") == 0 {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "numeric time zone %q must start with - or +", name)
		}
		if z, err = datetime.OffsetOrZoneAt(name, local); err != nil {
			return nil, err
		}
	}
	return types.FitTimestamp(z.Instant(local))
}

// truncatedIn is date_trunc on the clocks of a zone. Below a day the offset stays, so that the two hours that have one
// name when clocks go back remain distinct.
func truncatedIn(z datetime.Zone, unit string, at int64) (any, error) {
	unit = unitName(unit)
	local := z.Local(at)
	cut, err := truncated(unit, types.Time(local))
	if err != nil {
		return nil, err
	}
	if types.InfinitySign(at) != 0 {
		return at, nil
	}
	if isClockUnit(unit) {
		return types.FitTimestamp(types.Moment(cut) - (local - at))
	}
	return types.FitTimestamp(z.Instant(types.Moment(cut)))
}

// swapped is an operator with its operands in the other order.
func swapped(do Function) Function {
	return func(e *Env, a []any) (any, error) { return do(e, []any{a[1], a[0]}) }
}

// shiftOperators adds + and - between a point in time and an interval.
func shiftOperators(m Registry) {
	for _, t := range []string{"timestamptz", "timestamp", "date"} {
		shift := func(back bool) Function {
			return func(e *Env, a []any) (_ any, err error) {
				at, by := a[0].(int64), a[1].(types.Interval)
				if back {
					if by.Micros == math.MinInt64 {
						return nil, errIntervalRange()
					}
					by = by.Neg()
				}
				switch t {
				case "timestamptz":
					return e.Zone().Shift(at, by)
				case "date":
					if at, err = types.TimestampOf(at, 0); err != nil {
						return nil, err
					}
				}
				return types.Shift(at, by)
			}
		}
		ret, stable := strings.Replace(t, "date", "timestamp", 1), t == "timestamptz"
		m.Add("+", t+" interval", ret, shift(false)).Stable = stable
		m.Add("+", "interval "+t, ret, swapped(shift(false))).Stable = stable
		m.Add("-", t+" interval", ret, shift(true)).Stable = stable
	}
}
