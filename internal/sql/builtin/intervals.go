package builtin

import (
	"database/sql/driver"
	"math"
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

const (
	monthDays = 30 // where a month must have a number of days
	dayMicros = 86400_000_000
)

// intervalOperators multiply lengths of time, and divide them.
func intervalOperators(m Registry) {
	m.Add("*", "interval float8", "interval", func(_ *Env, a []any) (any, error) {
		return scaled(a[0].(types.Interval), func(n float64) float64 { return n * a[1].(float64) })
	})
	m.Add("*", "float8 interval", "interval", func(_ *Env, a []any) (any, error) {
		return scaled(a[1].(types.Interval), func(n float64) float64 { return n * a[0].(float64) })
	})
	m.Add("/", "interval float8", "interval", func(_ *Env, a []any) (any, error) { return divided(a[0].(types.Interval), a[1].(float64)) })
}

func errIntervalRange() error {
	return sqlstate.New(sqlstate.DatetimeOverflow, "interval out of range")
}

func divided(i types.Interval, by float64) (any, error) {
	if by == 0 {
		return nil, sqlstate.New(sqlstate.DivisionByZero, "division by zero")
	}
	return scaled(i, func(n float64) float64 { return n / by })
}

// scaled changes the months, days and microseconds of an interval. What is left of a month becomes days, and of a day
// microseconds.
func scaled(i types.Interval, change func(n float64) float64) (any, error) {
	if i.InfinitySign() != 0 || math.IsNaN(change(0)) {
		return scaledInfinitely(i, change)
	}
	micro := func(f float64) float64 { return math.RoundToEven(f*1e6) / 1e6 }
	months, days := math.Trunc(change(float64(i.Months))), math.Trunc(change(float64(i.Days)))
	more := micro((change(float64(i.Months)) - months) * monthDays)
	seconds := micro((change(float64(i.Days)) - days + more - math.Trunc(more)) * 86400)
	whole := math.Trunc(seconds / 86400)
	days += whole + math.Trunc(more)
	micros := math.RoundToEven(change(float64(i.Micros)) + (seconds-whole*86400)*1e6)
	if !(math.Abs(months) <= math.MaxInt32 && math.Abs(days) <= math.MaxInt32 && math.Abs(micros) < math.MaxInt64) {
		return nil, errIntervalRange()
	}
	return types.Interval{Months: int64(months), Days: int64(days), Micros: int64(micros)}, nil
}

func intervals(m Registry) {
	m.Add("negate", "interval", "interval", func(_ *Env, a []any) (any, error) { return types.Interval{}.Minus(a[0].(types.Interval)) })
	for n := range len(IntervalParts) + 1 {
		args := slices.Repeat([]string{"integer"}, n)
		if n == len(IntervalParts) {
			args[n-1] = "float8" // seconds
		}
		m.Add("make_interval", strings.Join(args, " "), "interval", makeInterval)
	}
	m.Add("date_trunc", "text interval", "interval", func(_ *Env, a []any) (any, error) {
		return truncatedInterval(unitName(a[0].(string)), a[1].(types.Interval))
	})
	justify := func(name string, hours, days bool) {
		m.Add(name, "interval", "interval", func(_ *Env, a []any) (any, error) {
			return types.FitInterval(types.Of(types.IntervalKind), justified(a[0].(types.Interval), hours, days))
		})
	}
	justify("justify_hours", true, false)
	justify("justify_days", false, true)
	justify("justify_interval", true, true)
}

// IntervalParts are the names of the arguments of make_interval.
var IntervalParts = []string{"years", "months", "weeks", "days", "hours", "mins", "secs"}

func makeInterval(_ *Env, a []any) (any, error) {
	var n [6]int64
	for i, v := range a[:min(len(a), len(n))] {
		n[i] = v.(int64)
	}
	hours, ok := multiply(n[4], 3600e6)
	seconds := 0.0
	if len(a) > len(n) {
		seconds = math.RoundToEven(a[6].(float64) * 1e6)
	}
	if !ok || !(math.Abs(seconds) < math.MaxInt64) {
		return nil, errIntervalRange()
	}
	i, err := types.Interval{Months: n[0]*12 + n[1], Days: n[2]*7 + n[3], Micros: hours}.Plus(types.Interval{Micros: n[5] * 60e6})
	if err != nil {
		return nil, err
	}
	return i.(types.Interval).Plus(types.Interval{Micros: int64(seconds)})
}

// truncatedInterval leaves out what is less than a unit.
func truncatedInterval(name string, i types.Interval) (any, error) {
	months := map[string]int64{"millennium": 12000, "century": 1200, "decade": 120, "year": 12, "quarter": 3, "month": 1}
	micros := map[string]int64{"day": dayMicros, "hour": 3600e6, "minute": 60e6, "second": 1e6, "milliseconds": 1000, "microseconds": 1}
	switch {
	case i.InfinitySign() != 0 && months[name]+micros[name] > 0:
		return i, nil
	case months[name] > 0:
		return types.Interval{Months: i.Months - i.Months%months[name]}, nil
	case name == "day":
		return types.Interval{Months: i.Months, Days: i.Days}, nil
	case micros[name] > 0:
		i.Micros -= i.Micros % micros[name]
		return i, nil
	}
	return nil, badUnit(name, types.IntervalKind, false)
}

// justified makes days of 24 hours, and months of 30 days, and gives all of them the same sign.
func justified(i types.Interval, hours, days bool) types.Interval {
	if i.InfinitySign() != 0 {
		return i
	}
	carry := func(great, small *int64, size int64) {
		*great, *small = *great+*small/size, *small%size
		switch {
		case *great > 0 && *small < 0:
			*great, *small = *great-1, *small+size
		case *great < 0 && *small > 0:
			*great, *small = *great+1, *small-size
		}
	}
	if hours && days { // the sign of the months counts for the hours too
		days := i.Days + i.Micros/dayMicros
		all := days%monthDays*dayMicros + i.Micros%dayMicros
		i.Months += days / monthDays
		carry(&i.Months, &all, monthDays*dayMicros)
		i.Days, i.Micros = all/dayMicros, all%dayMicros
		return i
	}
	if hours {
		carry(&i.Days, &i.Micros, dayMicros)
	}
	if days {
		carry(&i.Months, &i.Days, monthDays)
	}
	return i
}

// sumInterval adds lengths of time. They come as text.
type sumInterval struct {
	average bool
	n       int64
	sum     types.Interval
}

func (s *sumInterval) add(v driver.Value, sign int64) error {
	text, ok := v.(string)
	if !ok {
		return nil
	}
	i, err := types.ParseInterval(text)
	if err != nil {
		return err
	}
	change := s.sum.Plus
	if sign < 0 {
		if i.(types.Interval).InfinitySign() != 0 {
			return errRemove
		}
		change = s.sum.Minus
	}
	if i, err = change(i.(types.Interval)); err != nil {
		return err
	}
	s.n, s.sum = s.n+sign, i.(types.Interval)
	return nil
}

func (s *sumInterval) Add(args []driver.Value) error    { return s.add(args[0], 1) }
func (s *sumInterval) Remove(args []driver.Value) error { return s.add(args[0], -1) }

func (s *sumInterval) Value() (driver.Value, error) {
	if s.n == 0 {
		return nil, nil
	}
	if !s.average {
		return s.sum.String(), nil
	}
	i, err := divided(s.sum, float64(s.n))
	if err != nil {
		return nil, err
	}
	return i.(types.Interval).String(), nil
}
