package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// statistic computes one of a list, which stands for the aggregate; any other aggregate is returned as it is. direct
// are arguments that are the same for all rows: the fraction of a percentile.
func (b *binder) statistic(x *syntax.Call, list *node, direct []syntax.Expr, s *scope) (*node, error) {
	name := x.Name.Name
	if builtin.Regressions[name] != nil {
		return regression(name, list), nil
	}
	do := builtin.Statistics[name]
	if do == nil {
		return list, nil
	}
	if want := map[bool]int{true: 1}[strings.HasPrefix(name, "percentile")]; len(direct) != want || builtin.Ordered[name] && len(x.Order) != 1 {
		return nil, b.wrong(x.At, sqlstate.UndefinedFunction, "function %s with these arguments does not exist", name)
	}
	args, err := b.exprs(direct, s)
	if err != nil {
		return nil, err
	}
	for i := range args {
		if args[i], err = b.cast(args[i], types.Of(types.Float8), builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	t := list.typ.Elem()
	return apply(name, t, func(_ *builtin.Env, a []any) (any, error) {
		if len(a) > 1 && !(a[1].(float64) >= 0 && a[1].(float64) <= 1) {
			return nil, sqlstate.New(sqlstate.OutOfRange, "percentile value %v is not between 0 and 1", a[1])
		}
		values := slices.DeleteFunc(slices.Clone(a[0].([]any)), func(v any) bool { return v == nil })
		if len(values) == 0 {
			return nil, nil
		}
		return do(t, values, a[1:])
	}, append([]*node{list}, args...)...), nil
}
