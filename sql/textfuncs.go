package sql

import (
	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// slice is x[a:b]. The lists of numbers in catalogues begin with 0, other arrays with 1.
func (b *binder) slice(x *syntax.Call, s *scope) (*node, error) {
	args, err := b.exprs(x.Args, s)
	if err != nil {
		return nil, err
	}
	t := args[0].typ
	if !t.Array {
		return nil, b.wrong(x.At, sqlstate.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", t)
	}
	first := int64(1)
	if t == types.Int2Vector || t == types.OIDVector {
		first = 0
	}
	for i := range args[1:] {
		if args[i+1], err = b.cast(args[i+1], types.Of(types.Int4), builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	return apply("slice", t.Plain(), func(_ *builtin.Env, a []any) (any, error) {
		list := a[0].([]any)
		low, high := max(a[1].(int64)-first, 0), min(a[2].(int64)-first+1, int64(len(list)))
		if low >= high {
			return []any{}, nil
		}
		return list[low:high], nil
	}, args...), nil
}
