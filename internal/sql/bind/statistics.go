package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// statistic computes one of a list, which stands for the aggregate; any other aggregate is returned as it is. direct
// are arguments that are the same for all rows: the fraction of a percentile.
func (b *Binder) statistic(x *syntax.Call, list *Node, direct []syntax.Expr, s *Scope) (*Node, error) {
	name := x.Name.Name
	do := builtin.Statistics[name]
	if do == nil {
		return list, nil
	}
	if want := map[bool]int{true: 1}[strings.HasPrefix(name, "percentile")]; len(direct) != want || builtin.Ordered[name] && len(x.Order) != 1 {
		return nil, b.Wrong(x.At, sqlstate.UndefinedFunction, "function %s with these arguments does not exist", name)
	}
	args, err := b.Exprs(direct, s)
	if err != nil {
		return nil, err
	}
	t, fraction := list.Typ.Elem(), types.Of(types.Float8)
	returns := t
	if args != nil {
		if args[0].Typ.Array { // one result for each fraction
			returns, fraction = list.Typ, types.ArrayOf(fraction)
		}
		if args[0], err = b.Cast(args[0], fraction, builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	one := func(values, direct []any) (any, error) {
		if len(direct) > 0 && !(direct[0].(float64) >= 0 && direct[0].(float64) <= 1) {
			return nil, sqlstate.New(sqlstate.OutOfRange, "percentile value %v is not between 0 and 1", direct[0])
		}
		if len(values) == 0 {
			return nil, nil
		}
		return do(t, values, direct)
	}
	return Apply(name, returns, func(_ *builtin.Env, a []any) (any, error) {
		values := slices.DeleteFunc(slices.Clone(a[0].([]any)), func(v any) bool { return v == nil })
		if !fraction.Array {
			return one(values, a[1:])
		}
		if len(values) == 0 {
			return nil, nil
		}
		if types.IsNested(a[1].([]any)) {
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "%s is not supported for an array of fractions with more than one dimension", name)
		}
		results := slices.Clone(a[1].([]any))
		for i, f := range results {
			if f == nil {
				continue
			}
			var err error
			if results[i], err = one(values, []any{f}); err != nil {
				return nil, err
			}
		}
		return results, nil
	}, append([]*Node{list}, args...)...), nil
}
