package sql

import (
	"slices"

	"graven/sql/internal/builtin"
	"graven/sql/types"
)

// appendElement is array || element, or the reverse.
func (b *binder) appendElement(l, r *node, at int) (*node, error) {
	array, one := l, r
	if r.typ.Array {
		array, one = r, l
	}
	one, err := b.cast(one, array.typ.Elem(), builtin.Implicitly)
	if err != nil {
		return nil, b.noOperator("||", l, r, at)
	}
	before := r.typ.Array
	n := apply(map[bool]string{true: "prepend", false: "append"}[before], array.typ, func(_ *builtin.Env, a []any) (any, error) {
		list, _ := a[0].([]any)
		if before {
			return append([]any{a[1]}, list...), nil
		}
		return append(slices.Clone(list), a[1]), nil
	}, array, one)
	n.lenient = true
	return n, nil
}

// arrays checks an operator between two arrays.
func (b *binder) arrays(op string, l, r *node, at int) (*node, error) {
	t, err := b.common("array", l, r)
	if err != nil {
		return nil, err
	}
	if l, err = b.cast(l, t, builtin.Implicitly); err != nil {
		return nil, err
	}
	if r, err = b.cast(r, t, builtin.Implicitly); err != nil {
		return nil, err
	}
	has := func(p *builtin.Patience, list []any, v any) bool {
		return v != nil && slices.ContainsFunc(list, func(e any) bool { return p.Ended() || e != nil && types.Cmp(t.Elem(), e, v) == 0 })
	}
	all := func(e *builtin.Env, list, in []any) (any, error) {
		p := &builtin.Patience{Ctx: e.Context()}
		return !slices.ContainsFunc(list, func(v any) bool { return !has(p, in, v) }), p.Err
	}
	boolean := types.Of(types.Bool)
	switch op {
	case "||":
		n := apply(op, t, func(_ *builtin.Env, a []any) (any, error) {
			switch {
			case a[0] == nil:
				return a[1], nil
			case a[1] == nil:
				return a[0], nil
			}
			return append(slices.Clone(a[0].([]any)), a[1].([]any)...), nil
		}, l, r)
		n.lenient = true
		return n, nil
	case "@>":
		return apply(op, boolean, func(e *builtin.Env, a []any) (any, error) { return all(e, a[1].([]any), a[0].([]any)) }, l, r), nil
	case "<@":
		return apply(op, boolean, func(e *builtin.Env, a []any) (any, error) { return all(e, a[0].([]any), a[1].([]any)) }, l, r), nil
	case "&&":
		return apply(op, boolean, func(e *builtin.Env, a []any) (any, error) {
			p := &builtin.Patience{Ctx: e.Context()}
			return slices.ContainsFunc(a[0].([]any), func(v any) bool { return has(p, a[1].([]any), v) }), p.Err
		}, l, r), nil
	}
	return nil, b.noOperator(op, l, r, at)
}

// quantify is value op ANY (array) or ALL (array).
func (b *binder) quantify(op string, all bool, l, r *node, at int) (*node, error) {
	if r.typ.Kind == types.Unknown {
		t := types.ArrayOf(l.typ.Plain())
		if l.typ.Kind == types.Unknown {
			t = types.ArrayOf(types.Of(types.Text))
		}
		var err error
		if r, err = b.cast(r, t, builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	if !r.typ.Array {
		return nil, b.wrong(at, "42809", "op ANY/ALL (array) requires array on right side")
	}
	one, _, err := b.match(op, l, &node{typ: r.typ.Elem(), text: "0", key: "element", at: r.at}, at)
	if err != nil {
		return nil, err
	}
	if r, err = b.cast(r, types.ArrayOf(one.typ), builtin.Implicitly); err != nil {
		return nil, err
	}
	t, which := one.typ, map[bool]string{true: " all", false: " any"}[all]
	if engineOps[op] == "" || op == "is distinct from" {
		f := pick(builtin.Operators[op], []*node{one, one})
		if f == nil {
			return nil, b.noOperator(op, l, r, at)
		}
		return apply(op+which, types.Of(types.Bool), builtin.AnyOf(all, func(e *builtin.Env, x, y any) (bool, error) {
			v, err := f.Do(e, []any{x, y})
			return v == true, err
		}), one, r), nil
	}
	return apply(op+which, types.Of(types.Bool), builtin.AnyOf(all, func(_ *builtin.Env, x, y any) (bool, error) {
		return holds(op, compareValues(t, x, y)), nil
	}), one, r), nil
}
