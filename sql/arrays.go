package sql

import (
	"slices"

	"graven/sql/internal/builtin"
	"graven/sql/internal/pgfmt"
	"graven/sql/types"
)

// appendElement is array || element, or the reverse.
func (b *binder) appendElement(l, r *node, at int) (*node, error) {
	array, one := l, r
	if r.typ.Array {
		array, one = r, l
	}
	one, err := b.cast(one, array.typ.Plain().Elem(), builtin.Implicitly)
	if err != nil {
		return nil, b.noOperator("||", l, r, at)
	}
	n := apply("append", array.typ.Plain(), builtin.AppendElement, array, one)
	if r.typ.Array {
		n = apply("prepend", array.typ.Plain(), builtin.PrependElement, one, array)
	}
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
		return v != nil && slices.ContainsFunc(list, func(e any) bool { return p.Ended() || e != nil && pgfmt.Order(t.Elem(), e, v) == 0 })
	}
	all := func(e *builtin.Env, list, in []any) (any, error) {
		p := &builtin.Patience{Ctx: e.Context()}
		in = types.Elements(in)
		return !slices.ContainsFunc(types.Elements(list), func(v any) bool { return !has(p, in, v) }), p.Err
	}
	boolean := types.Of(types.Bool)
	switch op {
	case "||":
		n := apply(op, t, builtin.Concatenate, l, r)
		n.lenient = true
		return n, nil
	case "@>":
		return apply(op, boolean, func(e *builtin.Env, a []any) (any, error) { return all(e, a[1].([]any), a[0].([]any)) }, l, r), nil
	case "<@":
		return apply(op, boolean, func(e *builtin.Env, a []any) (any, error) { return all(e, a[0].([]any), a[1].([]any)) }, l, r), nil
	case "&&":
		return apply(op, boolean, func(e *builtin.Env, a []any) (any, error) {
			p := &builtin.Patience{Ctx: e.Context()}
			in := types.Elements(a[1].([]any))
			return slices.ContainsFunc(types.Elements(a[0].([]any)), func(v any) bool { return has(p, in, v) }), p.Err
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
	fits := func(_ *builtin.Env, x, y any) (bool, error) { return holds(op, pgfmt.Order(t, x, y)), nil }
	if engineOps[op] == "" || op == "is distinct from" {
		f := pick(builtin.Operators()[op], []*node{one, one})
		if f == nil {
			return nil, b.noOperator(op, l, r, at)
		}
		if f.Ret != types.Of(types.Bool) {
			return nil, b.wrong(at, "42809", "op ANY/ALL (array) requires operator to yield boolean")
		}
		fits = func(e *builtin.Env, x, y any) (bool, error) {
			v, err := f.Do(e, []any{x, y})
			return v == true, err
		}
	}
	n := apply(op+which, types.Of(types.Bool), builtin.AnyOf(all, fits), one, r)
	n.lenient = true
	return n, nil
}
