package bind

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// array is ARRAY[…]. Elements that are arrays give it another dimension.
func (b *Binder) array(x *syntax.Array, s *Scope) (*Node, error) {
	if len(x.List) == 0 && b.casts == 0 && !b.Env.Stored {
		err := b.Wrong(x.At, "42P18", "cannot determine type of empty array")
		err.Hint = "Explicitly cast to the desired type, for example ARRAY[]::integer[]."
		return nil, err
	}
	list, err := b.Exprs(x.List, s)
	if err != nil {
		return nil, err
	}
	t, err := b.common("ARRAY", list...)
	if err != nil {
		return nil, err
	}
	t = keepingPadding(t)
	for i := range list {
		if list[i], err = b.Cast(list[i], operandType(t), builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	do := func(_ *builtin.Env, a []any) (any, error) { return slices.Clone(a), nil }
	if t.Array {
		do = builtin.Stack
	}
	n := Apply("array", types.ArrayOf(t), do, list...)
	n.Lenient = true
	return n, nil
}

// subscript is x[i], or x[i][j] for an array of several dimensions.
func (b *Binder) subscript(x *syntax.Subscript, s *Scope) (*Node, error) {
	exprs := []syntax.Expr{x.X, x.I}
	for inner, ok := x.X.(*syntax.Subscript); ok; inner, ok = inner.X.(*syntax.Subscript) {
		exprs = append([]syntax.Expr{inner.X, inner.I}, exprs[1:]...)
	}
	args, err := b.Exprs(exprs, s)
	if err != nil {
		return nil, err
	}
	n, subscripts := args[0], args[1:]
	if c, ok := exprs[0].(*syntax.Cast); ok && (n.Typ == types.Int2Vector.Plain() || n.Typ == types.OIDVector.Plain()) {
		if vector, err := b.Expr(c.X, s); err == nil && vector.Typ.Plain() == n.Typ { // the cast keeps a vector's first subscript
			n = vector
		}
	}
	if n.Typ.Array && len(subscripts) > types.MaxDimensions {
		return nil, b.Wrong(x.At, sqlstate.LimitExceeded, "number of array dimensions (%d) exceeds the maximum allowed (%d)", len(subscripts), types.MaxDimensions)
	}
	if n.Typ.Array {
		count := len(subscripts)
		if n.Typ.Kind == types.JSONB || n.Typ.Kind == types.Name { // (x[1])['a']: the others apply to the element
			count = 1
		}
		if n, err = b.element(n, subscripts[:count]); err != nil {
			return nil, err
		}
		subscripts = subscripts[count:]
	}
	for _, i := range subscripts {
		switch {
		case n.Typ.Kind == types.Name: // its letters, from 0
			n, err = b.function("name_letter", []*Node{n, i}, x.At)
		case n.Typ.Kind != types.JSONB:
			err = b.Wrong(x.At, sqlstate.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", n.Typ)
		case i.Typ.Kind != types.Unknown && !i.Typ.IsText() && !builtin.Converts(i.Typ, types.Of(types.Int4), builtin.Implicitly):
			err = b.Wrong(x.At, sqlstate.DatatypeMismatch, "subscript type %s is not supported", i.Typ.Plain())
		default:
			if i, err = b.Cast(i, types.Of(types.Text), builtin.Assigned); err == nil {
				n, err = b.operate("[]", n, i, x.At)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return n, nil
}

// subscripted returns an array with its subscripts as integers, and the subscript of its first element. The lists of
// numbers in catalogues begin with 0, other arrays with 1.
func (b *Binder) subscripted(array *Node, subscripts []*Node) (args []*Node, first int64, err error) {
	args = []*Node{array}
	for _, i := range subscripts {
		if !builtin.Converts(i.Typ, types.Of(types.Int4), builtin.Assigned) {
			return nil, 0, b.Wrong(i.At, sqlstate.DatatypeMismatch, "array subscript must have type integer")
		}
		if i, err = b.Cast(i, types.Of(types.Int4), builtin.Assigned); err != nil {
			return nil, 0, err
		}
		args = append(args, i)
	}
	if array.Typ == types.Int2Vector || array.Typ == types.OIDVector {
		return args, 0, nil
	}
	return args, 1, nil
}

// element is NULL unless there is one subscript for each dimension, and all are in range.
func (b *Binder) element(array *Node, subscripts []*Node) (*Node, error) {
	args, first, err := b.subscripted(array, subscripts)
	if err != nil {
		return nil, err
	}
	return Apply("subscript", array.Typ.Elem(), func(_ *builtin.Env, a []any) (any, error) {
		v := a[0]
		for _, i := range a[1:] {
			list, _ := v.([]any)
			at := i.(int64) - first
			if at < 0 || at >= int64(len(list)) {
				return nil, nil
			}
			v = list[at]
		}
		if _, nested := v.([]any); nested {
			return nil, nil
		}
		return v, nil
	}, args...), nil
}

// slice is x[a:b], with a pair of bounds for each dimension that is cut.
func (b *Binder) slice(x *syntax.Call, s *Scope) (*Node, error) {
	args, err := b.Exprs(x.Args, s)
	if err != nil {
		return nil, err
	}
	t := args[0].Typ
	if !t.Array {
		return nil, b.Wrong(x.At, sqlstate.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", t)
	}
	args, first, err := b.subscripted(args[0], args[1:])
	if err != nil {
		return nil, err
	}
	return Apply("slice", keepingPadding(t), func(_ *builtin.Env, a []any) (any, error) {
		var bounds []int64
		for _, v := range a[1:] {
			bounds = append(bounds, v.(int64)+1-first)
		}
		return builtin.Slice(a[0].([]any), bounds), nil
	}, args...), nil
}

// picksByColumn reports whether an expression has a subscript, a slice or a -> whose position depends on a column.
func picksByColumn(x syntax.Expr) (found bool) {
	position := func(at syntax.Expr) {
		syntax.Walk(at, func(x any) bool {
			_, is := x.(*syntax.Column)
			found = found || is
			return !found
		})
	}
	syntax.Walk(x, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Subscript:
			position(x.I)
		case *syntax.Call:
			for i := 1; x.Slice && i < len(x.Args); i++ {
				position(x.Args[i])
			}
		case *syntax.Binary:
			if x.Op == "->" || x.Op == "->>" {
				position(x.R)
			}
		case *syntax.Query:
			return false
		}
		return !found
	})
	return found
}
