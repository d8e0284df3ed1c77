package builtin

import (
	"cmp"
	"math"
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// This file has the rules for operands that are NaN or infinite. Those for infinite intervals follow PostgreSQL 17.

// EngineNaN stands for a floating-point NaN in the engine, which would turn a real one into NULL. There, a string equals
// itself and is greater than all numbers, as NaN is in PostgreSQL.
const EngineNaN = "NaN"

// IsFinite reports whether a float is neither NaN nor an infinity.
func IsFinite(f float64) bool { return math.Abs(f) <= math.MaxFloat64 }

// asNumeric converts the result of a function of floats.
func asNumeric(v any, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return types.DecimalOfFloat(types.Of(types.Float8), v.(float64))
}

// specialPower is x ^ y where one of them is not finite. The other may not fit a float, so it is replaced by a small
// number that gives the same result.
func specialPower(x, y types.Decimal) (any, error) {
	base, exponent := x.Float(), y.Float()
	if x.IsFinite() { // its sign matters, and whether its magnitude is below, at or above 1
		base = math.Ldexp(float64(x.Sign()), x.Sign()*x.Cmp(types.DecimalOf(int64(x.Sign()))))
	}
	if y.IsFinite() { // its sign matters, and whether it is a fraction, odd or even
		exponent = float64(y.Sign())
		if whole := y.Trunc(0); whole.Cmp(y) != 0 {
			exponent /= 2
		} else if whole.Coefficient().Bit(0) == 0 {
			exponent *= 2
		}
	}
	return asNumeric(power(nil, []any{base, exponent}))
}

// addDays is date + integer.
func addDays(date, days int64) (any, error) {
	if types.InfinitySign(date) != 0 {
		return date, nil
	}
	return types.FitDate(date + days)
}

// daysBetween is date - date.
func daysBetween(_ *Env, a []any) (any, error) {
	x, y := a[0].(int64), a[1].(int64)
	if types.InfinitySign(x) != 0 || types.InfinitySign(y) != 0 {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "cannot subtract infinite dates")
	}
	return x - y, nil
}

// timeBetween is timestamp - timestamp.
func timeBetween(x, y int64) (any, error) {
	infinite, d := types.InfinitySign(x) != 0 || types.InfinitySign(y) != 0, x-y
	switch {
	case infinite && x != y:
		return types.InfiniteInterval(cmp.Compare(x, y)), nil
	case infinite, (d < 0) != (x < y):
		return nil, errIntervalRange()
	}
	return types.Interval{Days: d / dayMicros, Micros: d % dayMicros}, nil
}

// inZone converts a timestamp to or from the clocks of a zone. An infinity is the same in all zones.
func inZone(at int64, convert func(int64) int64) (any, error) {
	if types.InfinitySign(at) != 0 {
		return at, nil
	}
	return types.FitTimestamp(convert(at))
}

// scaledInfinitely is [scaled] where the interval or the factor is infinite.
func scaledInfinitely(i types.Interval, change func(n float64) float64) (any, error) {
	length := float64(types.Cmp(types.Of(types.IntervalKind), i, types.Interval{}))
	if length = change(length * math.Inf(1)); math.IsNaN(length) {
		return nil, errIntervalRange()
	}
	return types.InfiniteInterval(cmp.Compare(length, 0)), nil
}

// extractor returns a field of a date, time or interval as a numeric.
type extractor func(e *Env, unit string, v any) (any, error)

// orInfinite extends an extractor to infinite values. A field that grows with the value is infinite, and one that
// repeats is NULL.
func orInfinite(part extractor) extractor {
	growing := []string{"epoch", "julian", "year", "isoyear", "decade", "century", "millennium"}
	return func(e *Env, unit string, v any) (any, error) {
		var sign int
		var zero any
		i, isInterval := v.(types.Interval)
		if isInterval {
			sign, zero = i.InfinitySign(), types.Interval{}
		} else {
			sign, zero = types.InfinitySign(v.(int64)), int64(0)
		}
		if sign == 0 {
			return part(e, unit, v)
		}
		_, err := part(e, unit, zero) // the type must have the unit
		if slices.Contains(growing, unit) || isInterval && (unit == "day" || unit == "hour") {
			return asNumeric(math.Inf(sign), err)
		}
		return nil, err
	}
}
