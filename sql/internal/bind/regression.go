package bind

import (
	"math"

	"graven/sql/internal/builtin"
	"graven/sql/types"
)

// pair makes an array of two numbers; with a NULL among them there is none.
func (b *Binder) pair(args []*Node) (*Node, error) {
	for i := range args {
		var err error
		if args[i], err = b.Cast(args[i], types.Of(types.Float8), builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	return Apply("pair", types.ArrayOf(types.Of(types.Float8)), func(_ *builtin.Env, a []any) (any, error) { return []any{a[0], a[1]}, nil }, args...), nil
}

// regression computes one of a list that has all pairs, one behind the other.
func regression(name string, list *Node) *Node {
	t := types.Of(types.Float8)
	if name == "regr_count" {
		t = types.Of(types.Int8)
	}
	onlyX, onlyY := name == "regr_avgx" || name == "regr_sxx", name == "regr_avgy" || name == "regr_syy"
	n := Apply(name, t, func(_ *builtin.Env, a []any) (any, error) {
		var p builtin.Pairs
		infinite := false
		values, _ := a[0].([]any)
		for ; len(values) > 0; values = values[2:] { // Youngs and Cramer: as PostgreSQL does it
			y, x := values[0].(float64), values[1].(float64)
			if !builtin.IsFinite(x) {
				p.XX, p.XY, infinite = math.NaN(), math.NaN(), infinite || !onlyY
			}
			if !builtin.IsFinite(y) {
				p.YY, p.XY, infinite = math.NaN(), math.NaN(), infinite || !onlyX
			}
			p.N, p.X, p.Y = p.N+1, p.X+x, p.Y+y
			if p.N > 1 {
				dx, dy, scale := x*p.N-p.X, y*p.N-p.Y, 1/(p.N*(p.N-1))
				p.XX, p.YY, p.XY = p.XX+dx*dx*scale, p.YY+dy*dy*scale, p.XY+dx*dy*scale
			}
		}
		v, ok := builtin.Regressions[name](p)
		switch {
		case !ok:
			return nil, nil
		case name == "regr_count":
			return int64(v), nil
		case infinite:
			return v, nil
		}
		return builtin.Finite(v)
	}, list)
	n.Lenient = true
	return n
}
