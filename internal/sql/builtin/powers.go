package builtin

import (
	"math"

	"github.com/cockroachdb/apd/v3"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// powerFunctions are those whose results have digits without end. Of numeric numbers PostgreSQL gives 16 of them that
// count, or as many behind the point as the arguments have.
func powerFunctions(m Registry) {
	whole := []string{"smallint", "integer", "bigint"} // which PostgreSQL rather makes floats of
	one := func(name string, float func(float64) (any, error), exact func(types.Decimal) (any, error)) {
		for _, t := range append(whole, "float8") {
			m.Add(name, t, "float8", func(_ *Env, a []any) (any, error) {
				if n, is := a[0].(int64); is {
					return float(float64(n))
				}
				return float(a[0].(float64))
			})
		}
		m.Add(name, "numeric", "numeric", func(_ *Env, a []any) (any, error) {
			d := a[0].(types.Decimal)
			if !d.IsFinite() {
				return asNumeric(float(d.Float()))
			}
			return exact(d)
		})
	}
	one("exp", func(x float64) (any, error) {
		if math.Exp(x) == 0 && !math.IsInf(x, 0) {
			return nil, errUnderflow()
		}
		return Finite(math.Exp(x), x)
	}, exp)
	one("sqrt", func(x float64) (any, error) {
		if x < 0 {
			return nil, badRoot
		}
		return math.Sqrt(x), nil
	}, root)
	for name, do := range map[string]func(float64) float64{"ln": floatLn, "log": floatLog10, "log10": floatLog10} {
		one(name, func(x float64) (any, error) {
			if x <= 0 {
				return nil, badLogarithm(x)
			}
			return do(x), nil
		}, func(d types.Decimal) (any, error) { return logarithm(d, name != "ln") })
	}
	m.Add("log", "numeric numeric", "numeric", func(_ *Env, a []any) (any, error) { return logarithmTo(a[0].(types.Decimal), a[1].(types.Decimal)) })
	for _, name := range []string{"power", "pow"} {
		m[name] = append(m[name], Operators()["^"]...)
	}
}

// floatLn is math.Log, which is wrong for subnormal numbers on some processors.
func floatLn(x float64) float64 {
	if x < 0x1p-1022 {
		return math.Log(x*0x1p64) - 64*math.Ln2
	}
	return math.Log(x)
}

// floatLog10 is exact for powers of ten, which math.Log10 is not.
func floatLog10(x float64) float64 {
	const (
		log2High = 0x1.34413509f6p-2 // log10(2), cut so that its multiples are exact
		log2Low  = math.Ln2/math.Ln10 - log2High
	)
	m, k := math.Frexp(x)
	if k > 0 {
		m, k = 2*m, k-1
	}
	y := float64(k)*log2Low + math.Log10E*math.Log(m) + float64(k)*log2High
	if whole := math.Round(y); math.Abs(whole) <= 308 && math.Pow10(int(whole)) == x {
		return whole
	}
	return y
}

// powerOperators are ^ between numbers of two types.
func powerOperators(m Registry) {
	float := func(v any) any {
		if n, is := v.(int64); is {
			return float64(n)
		}
		return v
	}
	for _, x := range []string{"smallint", "integer", "bigint"} {
		for _, y := range []string{"smallint", "integer", "bigint"} {
			m.Add("^", x+" "+y, "float8", func(e *Env, a []any) (any, error) { return power(e, []any{float(a[0]), float(a[1])}) })
		}
	}
	m.Add("^", "float8 float8", "float8", power)
	m.Add("^", "numeric numeric", "numeric", func(_ *Env, a []any) (any, error) { return exactPower(a[0].(types.Decimal), a[1].(types.Decimal)) })
}

var (
	badRoot     = sqlstate.New(sqlstate.BadPower, "cannot take square root of a negative number")
	tooLarge    = sqlstate.New(sqlstate.OutOfRange, "value overflows numeric format")
	zeroToMinus = sqlstate.New(sqlstate.BadPower, "zero raised to a negative power is undefined")
	notReal     = sqlstate.New(sqlstate.BadPower, "a negative number raised to a non-integer power yields a complex result")
)

func badLogarithm(x float64) error {
	return sqlstate.New(sqlstate.BadLogarithm, "cannot take logarithm of %s", map[bool]string{true: "zero", false: "a negative number"}[x == 0])
}

const (
	digitsThatCount = 16
	mostDecimals    = 1000 // that a result has
	log10e          = 0.434294481903252
)

// decimals is how many digits a result gets behind the point: weight is about the power of ten of its first one.
func decimals(weight int, of ...types.Decimal) int {
	n := max(digitsThatCount-weight, 0)
	for _, d := range of {
		n = max(n, d.Scale())
	}
	return min(n, mostDecimals)
}

// compute does something with enough digits for a result that has some before and some behind the point.
func compute(before, behind int, do func(c *apd.Context, z *apd.Decimal) (apd.Condition, error)) (any, error) {
	const spare = 12
	c := apd.BaseContext.WithPrecision(uint32(max(before, 0) + behind + spare))
	z := new(apd.Decimal)
	if how, err := do(c, z); how.Overflow() {
		return nil, tooLarge
	} else if err != nil && !how.Underflow() && !how.Subnormal() {
		return nil, sqlstate.New(sqlstate.LimitExceeded, "the numbers have too many digits for this function: %v", err)
	}
	d, err := types.ParseDecimal(z.Text('f'))
	return d.Round(behind), err
}

func apdOf(d types.Decimal) *apd.Decimal {
	return apd.NewWithBigInt(new(apd.BigInt).SetMathBigInt(d.Coefficient()), -int32(d.Scale()))
}

func root(d types.Decimal) (any, error) {
	if d.Sign() < 0 {
		return nil, badRoot
	}
	weight, _ := d.Leading()
	half := (weight+1)*2 - 1
	return d.Sqrt(decimals(half, d)), nil
}

func exp(d types.Decimal) (any, error) {
	weight := d.Float() * log10e
	if math.Abs(weight) > 6000*log10e {
		if weight > 0 {
			return nil, tooLarge
		}
		return types.DecimalOf(0).Round(mostDecimals), nil
	}
	return compute(int(weight)+1, decimals(int(weight), d), func(c *apd.Context, z *apd.Decimal) (apd.Condition, error) { return c.Exp(z, apdOf(d)) })
}

// naturalWeight is about the power of ten of the first digit of a number's natural logarithm.
func naturalWeight(d types.Decimal) int {
	x := d.Float()
	if x >= 0.9 && x <= 1.1 {
		off, _ := d.Sub(types.DecimalOf(1))
		return off.Exponent()
	}
	return int(math.Log10(math.Abs(naturalLogarithm(d))))
}

// naturalLogarithm is right to some digits, also of numbers that no float holds.
func naturalLogarithm(d types.Decimal) float64 {
	f, _ := head(d, 17).Float64()
	return math.Log(f) + float64(d.Exponent())*math.Ln10
}

// head makes a number from 1 to 10 of the first digits of one above 0.
func head(d types.Decimal, digits int) *apd.Decimal {
	text := d.Coefficient().String()
	z, _, _ := apd.NewFromString(text[:1] + "." + text[1:min(len(text), digits)]) // it is one
	return z
}

// ln is the natural logarithm, also of numbers with more digits than apd takes: those far from 1 lose what does not count.
func ln(c *apd.Context, z *apd.Decimal, d types.Decimal) (apd.Condition, error) {
	const far = 1000
	e := d.Exponent()
	if e > -far && e < far {
		return c.Ln(z, apdOf(d))
	}
	all, ten := apd.MakeErrDecimal(c), new(apd.Decimal)
	all.Ln(z, head(d, int(c.Precision)))
	all.Ln(ten, apd.New(10, 0))
	all.Mul(ten, ten, apd.New(int64(e), 0))
	all.Add(z, z, ten)
	return all.Flags, all.Err()
}

func logarithm(d types.Decimal, ten bool) (any, error) {
	if ten {
		return logarithmTo(types.DecimalOf(10), d)
	}
	if d.Sign() <= 0 {
		return nil, badLogarithm(float64(d.Sign()))
	}
	weight := naturalWeight(d)
	return compute(weight+1, decimals(weight, d), func(c *apd.Context, z *apd.Decimal) (apd.Condition, error) { return ln(c, z, d) })
}

func logarithmTo(base, d types.Decimal) (any, error) {
	for _, x := range []types.Decimal{base, d} {
		if x.Sign() <= 0 && !base.IsNaN() && !d.IsNaN() {
			return nil, badLogarithm(float64(x.Sign()))
		}
	}
	if !base.IsFinite() || !d.IsFinite() {
		return d.Div(base) // PostgreSQL gives 0, Infinity or NaN, as this quotient does
	}
	if base.Cmp(types.DecimalOf(1)) == 0 {
		return nil, sqlstate.New(sqlstate.DivisionByZero, "division by zero")
	}
	weight := naturalWeight(d) - naturalWeight(base)
	return compute(weight+2, decimals(weight, base, d), func(c *apd.Context, z *apd.Decimal) (apd.Condition, error) {
		below := new(apd.Decimal)
		if how, err := ln(c, below, base); err != nil {
			return how, err
		}
		if how, err := ln(c, z, d); err != nil {
			return how, err
		}
		return c.Quo(z, z, below)
	})
}

func exactPower(x, y types.Decimal) (any, error) {
	if !x.IsFinite() || !y.IsFinite() {
		return specialPower(x, y)
	}
	whole := y.Cmp(y.Trunc(0)) == 0
	switch {
	case x.Sign() == 0 && y.Sign() < 0:
		return nil, zeroToMinus
	case x.Sign() < 0 && !whole:
		return nil, notReal
	case x.Sign() == 0 && y.Sign() == 0:
		return types.DecimalOf(1).Round(decimals(0, x, y)), nil
	case x.Sign() == 0:
		return types.DecimalOf(0).Round(digitsThatCount), nil
	}
	size := x
	if x.Sign() < 0 {
		size = x.Neg()
	}
	weight := 0.0
	if x.Sign() != 0 {
		weight = naturalLogarithm(size) * y.Float() * log10e
	}
	if weight > 131072 {
		return nil, tooLarge
	}
	behind := decimals(int(weight), x, y)
	if whole {
		behind = decimals(0, x, y)
	}
	if weight < -float64(behind)-1 {
		return types.DecimalOf(0).Round(behind), nil
	}
	return compute(int(weight)+2, behind, func(c *apd.Context, z *apd.Decimal) (apd.Condition, error) { return c.Pow(z, apdOf(x), apdOf(y)) })
}
