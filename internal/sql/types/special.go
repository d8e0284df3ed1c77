package types

import (
	"math"
	"math/big"
	"slices"
	"strings"
)

// The infinite values of Date, Timestamp and TimestampTZ. They compare correctly as integers. Check [InfinitySign]
// before doing arithmetic with a value of these types.
const (
	InfinitePast   int64 = math.MinInt64
	InfiniteFuture int64 = math.MaxInt64
)

// InfinitySign returns -1 for [InfinitePast], 1 for [InfiniteFuture], and 0 for any other date or timestamp.
func InfinitySign(v int64) int { return boolInt(v == InfiniteFuture) - boolInt(v == InfinitePast) }

// InfiniteTime returns the infinite date or timestamp with a sign, which is -1 or 1.
func InfiniteTime(sign int) int64 {
	if sign < 0 {
		return InfinitePast
	}
	return InfiniteFuture
}

// InfiniteInterval returns the infinite interval with a sign, which is -1 or 1. Its fields have no meaning.
func InfiniteInterval(sign int) Interval { return Interval{Months: int64(sign) * math.MaxInt64} }

// InfinitySign returns the sign of an infinite interval, and 0 for a finite one.
func (i Interval) InfinitySign() int {
	return boolInt(i.Months == math.MaxInt64) - boolInt(i.Months == -math.MaxInt64)
}

// binaryInfinity returns the fields by which PostgreSQL 17 sends an infinite interval. They are not used in memory,
// because tables may hold the finite interval with these fields.
func binaryInfinity(sign int) Interval {
	if sign < 0 {
		return Interval{math.MinInt32, math.MinInt32, math.MinInt64}
	}
	return Interval{math.MaxInt32, math.MaxInt32, math.MaxInt64}
}

// parseInfinity returns the sign of the text of an infinite date, timestamp or interval, and 0 for any other text.
func parseInfinity(text string) int {
	return boolInt(strings.EqualFold(strings.TrimPrefix(text, "+"), "infinity")) - boolInt(strings.EqualFold(text, "-infinity"))
}

func formatInfinity(sign int) string {
	if sign < 0 {
		return "-infinity"
	}
	return "infinity"
}

// nonFinite is the scale of a Decimal that is -Infinity, NaN or Infinity. Its coefficient is then -1, 0 or 1.
const nonFinite = -1

// binarySigns are the sign fields of -Infinity, NaN and Infinity in the binary format of numeric.
var binarySigns = []uint16{0xf000, 0xc000, 0xd000}

// specialDecimal returns the infinity with a sign, or NaN for 0.
func specialDecimal(sign int) Decimal { return Decimal{big.NewInt(int64(sign)), nonFinite} }

// IsFinite reports whether d is neither NaN nor an infinity. Arithmetic, rounding, comparison and conversion treat those
// as PostgreSQL does, and the sign of NaN is 0. Scale, Coefficient, Leading, Exponent and Sqrt require a finite number.
func (d Decimal) IsFinite() bool { return d.scale != nonFinite }

// IsNaN reports whether d is NaN, which equals itself and is greater than all other values.
func (d Decimal) IsNaN() bool { return !d.IsFinite() && d.Sign() == 0 }

// coarse returns NaN and the infinities as floats, and only the sign of a finite number. That is enough to compute with
// two numbers of which one is not finite.
func (d Decimal) coarse() float64 {
	if d.IsFinite() {
		return float64(d.Sign())
	}
	return float64(d.Sign()) * math.Inf(1)
}

// ParseNumeric is [ParseDecimal] for all values of numeric, including NaN and the infinities.
func ParseNumeric(s string) (Decimal, error) {
	d, err := ParseDecimal(s)
	if err == nil {
		return d, nil
	}
	switch strings.ToLower(strings.Trim(s, blanks)) {
	case "nan":
		return specialDecimal(0), nil
	case "inf", "+inf", "infinity", "+infinity":
		return specialDecimal(1), nil
	case "-inf", "-infinity":
		return specialDecimal(-1), nil
	}
	return d, err
}

// canonicalNaN gives every NaN the same bits. Those of a computed NaN depend on the processor.
func canonicalNaN(f float64) float64 {
	if math.IsNaN(f) {
		return math.Float64frombits(0x7ff8 << 48)
	}
	return f
}

// IsFinite reports whether a value that is not an array is neither NaN nor an infinity.
func IsFinite(t Type, v any) bool {
	switch x := v.(type) {
	case float64:
		return !math.IsNaN(x) && !math.IsInf(x, 0)
	case Decimal:
		return x.IsFinite()
	case Interval:
		return x.InfinitySign() == 0
	case int64:
		return InfinitySign(x) == 0 || !slices.Contains([]Kind{Date, Timestamp, TimestampTZ}, t.Kind)
	}
	return true
}
