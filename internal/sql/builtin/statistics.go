package builtin

import (
	"math"
	"math/big"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Statistics are the aggregates that are computed of all values of a group at once: values are never NULL, and there is
// at least one. t is their type, and that of the answer.
var Statistics = map[string]func(t types.Type, values, direct []any) (any, error){
	"percentile_cont": func(_ types.Type, values, direct []any) (any, error) {
		at := direct[0].(float64) * float64(len(values)-1)
		low, high := values[int(math.Floor(at))].(float64), values[int(math.Ceil(at))].(float64)
		if at == math.Floor(at) {
			return low, nil // interpolation would make NaN of an infinity
		}
		return low + (at-math.Floor(at))*(high-low), nil
	},
	"percentile_disc": func(_ types.Type, values, direct []any) (any, error) {
		return values[max(int(math.Ceil(direct[0].(float64)*float64(len(values))))-1, 0)], nil
	},
	"mode": func(t types.Type, values, _ []any) (any, error) {
		var best any
		most, n := 0, 0
		for i, v := range values {
			if n++; i > 0 && types.Cmp(t, v, values[i-1]) != 0 {
				n = 1
			}
			if n > most {
				best, most = v, n
			}
		}
		return best, nil
	},
}

// Ordered are those of them that are written with WITHIN GROUP.
var Ordered = map[string]bool{"percentile_cont": true, "percentile_disc": true, "mode": true}

// WholeNumbers are rounded to floating point, as PostgreSQL prefers that.
func WholeNumbers(m Registry) {
	for _, name := range []string{"ceil", "ceiling", "floor", "round", "trunc", "sign"} {
		for _, t := range []string{"smallint", "integer", "bigint"} {
			sign := name == "sign"
			m.Add(name, t, "float8", func(_ *Env, a []any) (any, error) {
				if n := a[0].(int64); sign {
					return float64(min(max(n, -1), 1)), nil
				}
				return float64(a[0].(int64)), nil
			})
		}
	}
}

// squareRoot has as many digits behind the point as d.
func squareRoot(d types.Decimal) (types.Decimal, error) {
	digits, ok := new(big.Int).SetString(strings.Replace(d.String(), ".", "", 1), 10)
	if !ok {
		return d, sqlstate.New(sqlstate.Internal, "%s is not a number", d)
	}
	digits.Mul(digits, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(d.Scale())), nil))
	root := new(big.Int).Sqrt(digits)
	if digits.Sub(digits, new(big.Int).Mul(root, root)).Cmp(root) > 0 { // the next one is nearer
		root.Add(root, big.NewInt(1))
	}
	text := root.String()
	if missing := d.Scale() + 1 - len(text); missing > 0 {
		text = strings.Repeat("0", missing) + text
	}
	return types.ParseDecimal(text[:len(text)-d.Scale()] + "." + text[len(text)-d.Scale():])
}
