package builtin

import (
	"math"
	"math/big"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// moreNumbers adds the functions of divisors, scales and angles, and those that count NULLs.
func moreNumbers(m Registry) {
	for _, t := range []string{"integer", "bigint"} {
		typ := TypeNamed(t)
		for _, name := range []string{"gcd", "lcm"} {
			m.Add(name, t+" "+t, t, func(_ *Env, a []any) (any, error) {
				x, y := big.NewInt(a[0].(int64)), big.NewInt(a[1].(int64))
				n := new(big.Int).GCD(nil, nil, x, y)
				if name == "lcm" && n.Sign() != 0 {
					n.Abs(x.Mul(x.Quo(x, n), y))
				}
				if !n.IsInt64() {
					return nil, sqlstate.New(sqlstate.OutOfRange, "%s out of range", typ)
				}
				return types.FitInt(typ, n.Int64())
			})
		}
	}
	for name, nulls := range map[string]bool{"num_nulls": true, "num_nonnulls": false} {
		m.Add(name, "any any ...", "integer", func(_ *Env, a []any) (any, error) {
			n := int64(0)
			for _, v := range a {
				if (v == nil) == nulls {
					n++
				}
			}
			return n, nil
		}).Lenient = true
	}
	minScale := func(v any) int {
		_, fraction, _ := strings.Cut(v.(types.Decimal).String(), ".")
		return len(strings.TrimRight(fraction, "0"))
	}
	for name, scale := range map[string]func(v any) int{"scale": func(v any) int { return v.(types.Decimal).Scale() }, "min_scale": minScale} {
		m.Add(name, "numeric", "integer", func(_ *Env, a []any) (any, error) {
			if !a[0].(types.Decimal).IsFinite() {
				return nil, nil
			}
			return int64(scale(a[0])), nil
		})
	}
	m.Add("trim_scale", "numeric", "numeric", func(_ *Env, a []any) (any, error) { return a[0].(types.Decimal).Round(minScale(a[0])), nil })
	const radiansPerDegree = math.Pi / 180
	m.Add("radians", "float8", "float8", func(_ *Env, a []any) (any, error) { return a[0].(float64) * radiansPerDegree, nil })
	m.Add("degrees", "float8", "float8", func(_ *Env, a []any) (any, error) { return Finite(a[0].(float64)/radiansPerDegree, a[0].(float64)) })
}
