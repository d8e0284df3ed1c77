package builtin

import (
	"database/sql/driver"
	"math"

	"graven/internal/sql/engine"
	"graven/internal/sql/types"
)

// Spread is a kind of variance. That of a sample is divided by one less, and its root is the standard deviation.
type Spread struct{ sample, root bool }

// Spreads are the variances by name. Each has two [Aggregates], whose names end in _numeric and _float.
var Spreads = map[string]*Spread{
	"var_pop": {}, "var_samp": {sample: true}, "variance": {sample: true},
	"stddev_pop": {root: true}, "stddev_samp": {true, true}, "stddev": {true, true},
}

func (s *Spread) divisor(n int64) int64 {
	if s.sample {
		return n - 1
	}
	return n
}

// withStatistics adds the statistics that keep only sums from row to row.
func withStatistics(all map[string]func() engine.Aggregate) map[string]func() engine.Aggregate {
	addWithMoving := func(name string, start func() engine.Aggregate) {
		all[name], all[Moving+name] = start, func() engine.Aggregate { return &moving{start: start} }
	}
	for name, kind := range Spreads {
		all[name+"_numeric"] = func() engine.Aggregate { return &exactSpread{Spread: kind} }
		addWithMoving(name+"_float", func() engine.Aggregate { return &floatSpread{Spread: kind} })
	}
	for name := range Regressions {
		addWithMoving(name, func() engine.Aggregate { return &regression{name: name} })
	}
	for name, join := range map[string]func(a, b int64) int64{
		"bit_and": func(a, b int64) int64 { return a & b },
		"bit_or":  func(a, b int64) int64 { return a | b },
		"bit_xor": func(a, b int64) int64 { return a ^ b },
	} {
		addWithMoving(name, func() engine.Aggregate { return &bitwise{join: join} })
	}
	return all
}

// exactSpread is a variance of integers or numerics.
type exactSpread struct {
	*Spread
	values, squares sumNumeric
}

func (s *exactSpread) add(v driver.Value, sign int64) (err error) {
	var d types.Decimal
	switch x := v.(type) {
	case int64:
		d = types.DecimalOf(x)
	case string:
		if d, err = types.ParseNumeric(x); err != nil {
			return err
		}
	default:
		return nil
	}
	square, err := d.Mul(d)
	if err != nil {
		return err
	}
	if err := s.values.addDecimal(d, sign); err != nil {
		return err
	}
	return s.squares.addDecimal(square, sign)
}

func (s *exactSpread) Add(args []driver.Value) error    { return s.add(args[0], 1) }
func (s *exactSpread) Remove(args []driver.Value) error { return s.add(args[0], -1) }

func (s *exactSpread) Value() (driver.Value, error) {
	switch {
	case s.divisor(s.values.n) <= 0:
		return nil, nil
	case s.values.special != [3]int64{}:
		return "NaN", nil
	}
	d, err := s.variance()
	if err == nil && s.root {
		d, err = squareRoot(d)
	}
	return d.String(), err
}

// variance is (n·Σx² − (Σx)²) / (n·divisor).
func (s *exactSpread) variance() (d types.Decimal, err error) {
	n, sum := types.DecimalOf(s.values.n), s.values.scaled()
	if sum, err = sum.Mul(sum); err != nil {
		return d, err
	}
	if d, err = s.squares.scaled().Mul(n); err != nil {
		return d, err
	}
	if d, err = d.Sub(sum); err != nil || d.Sign() <= 0 {
		return types.DecimalOf(0), err
	}
	if n, err = n.Mul(types.DecimalOf(s.divisor(s.values.n))); err != nil {
		return d, err
	}
	return d.Div(n)
}

// engineFloat reads a float of the engine. It reports false for NULL.
func engineFloat(v driver.Value) (float64, bool) {
	switch x := v.(type) {
	case int64:
		return float64(x), true
	case float64:
		return x, true
	}
	return math.NaN(), v != nil // EngineNaN
}

// floatSpread is a variance of floats. It uses the method of Youngs and Cramer, to round as PostgreSQL does.
type floatSpread struct {
	*Spread
	n            int64
	sum, squares float64
	special      bool // a value is not finite
}

func (s *floatSpread) Add(args []driver.Value) error {
	x, there := engineFloat(args[0])
	if !there {
		return nil
	}
	s.n, s.sum, s.special = s.n+1, s.sum+x, s.special || !IsFinite(x)
	if n := float64(s.n); n > 1 {
		d := x*n - s.sum
		s.squares += d * d / (n * (n - 1))
	}
	return nil
}

func (s *floatSpread) Remove([]driver.Value) error { return errRemove }

func (s *floatSpread) Value() (driver.Value, error) {
	switch {
	case s.divisor(s.n) <= 0:
		return nil, nil
	case s.special:
		return EngineNaN, nil
	case math.IsInf(s.sum, 0):
		return Finite(s.sum)
	}
	v := s.squares / float64(s.divisor(s.n))
	if s.root {
		v = math.Sqrt(v)
	}
	return Finite(v)
}

// regression is one of [Regressions], by the same method as floatSpread.
type regression struct {
	Pairs
	name    string
	special bool // a value that the result depends on is not finite
}

func (r *regression) Add(args []driver.Value) error {
	y, hasY := engineFloat(args[0])
	x, hasX := engineFloat(args[1])
	if !hasX || !hasY {
		return nil
	}
	if !IsFinite(x) {
		onlyY := r.name == "regr_avgy" || r.name == "regr_syy"
		r.XX, r.XY, r.special = math.NaN(), math.NaN(), r.special || !onlyY
	}
	if !IsFinite(y) {
		onlyX := r.name == "regr_avgx" || r.name == "regr_sxx"
		r.YY, r.XY, r.special = math.NaN(), math.NaN(), r.special || !onlyX
	}
	r.N, r.X, r.Y = r.N+1, r.X+x, r.Y+y
	if r.N > 1 {
		dx, dy, scale := x*r.N-r.X, y*r.N-r.Y, 1/(r.N*(r.N-1))
		r.XX, r.YY, r.XY = r.XX+dx*dx*scale, r.YY+dy*dy*scale, r.XY+dx*dy*scale
	}
	return nil
}

func (r *regression) Remove([]driver.Value) error { return errRemove }

func (r *regression) Value() (driver.Value, error) {
	v, defined := Regressions[r.name](r.Pairs)
	switch {
	case !defined:
		return nil, nil
	case r.name == "regr_count":
		return int64(v), nil
	case !r.special:
		return Finite(v)
	case math.IsNaN(v):
		return EngineNaN, nil
	}
	return v, nil
}

// bitwise joins the bits of integers.
type bitwise struct {
	join  func(a, b int64) int64
	value driver.Value
}

func (b *bitwise) Add(args []driver.Value) error {
	if b.value == nil {
		b.value = args[0]
	} else if n, there := args[0].(int64); there {
		b.value = b.join(b.value.(int64), n)
	}
	return nil
}

func (b *bitwise) Remove([]driver.Value) error  { return errRemove }
func (b *bitwise) Value() (driver.Value, error) { return b.value, nil }
