package bind

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/types"
)

// appendElement is array || element, or the reverse.
func (b *Binder) appendElement(l, r *Node, at int) (*Node, error) {
	array, one := l, r
	if r.Typ.Array {
		array, one = r, l
	}
	element := array.Typ.Elem()
	eitherPadded := l.Typ.Kind == types.Padded || r.Typ.Kind == types.Padded
	if eitherPadded && element.IsText() && one.Typ.IsText() && !b.EarlierTypes { // each converts to the other, so the left decides
		element = l.Typ.Elem()
	}
	t := types.ArrayOf(b.selfPadded(element))
	one, err := b.Cast(one, t.Elem(), builtin.Implicitly)
	if err == nil {
		array, err = b.Cast(array, t, builtin.Implicitly)
	}
	if err != nil {
		return nil, b.noOperator("||", l, r, at)
	}
	n := Apply("append", t, builtin.AppendElement, array, one)
	if r.Typ.Array {
		n = Apply("prepend", t, builtin.PrependElement, one, array)
	}
	n.Lenient = true
	return n, nil
}

// mixesArrays reports whether a new statement compares arrays of two types of numbers. PostgreSQL has no such operator.
func (b *Binder) mixesArrays(l, r *Node) bool {
	return l.Typ.Array && r.Typ.Array && l.Typ.Kind != r.Typ.Kind && l.Typ.Elem().IsNumber() && r.Typ.Elem().IsNumber() && !b.Env.Stored
}

// arrays checks an operator between two arrays.
func (b *Binder) arrays(op string, l, r *Node, at int) (*Node, error) {
	if op != "||" && b.mixesArrays(l, r) {
		return nil, b.noOperator(op, l, r, at)
	}
	t, err := b.commonUnpadded("array", []*Node{l, r})
	if err != nil {
		return nil, err
	}
	if t = pgfmt.Declarable(t); op == "||" {
		t = b.withPadding(t, []*Node{l, r})
	}
	if l, err = b.Cast(l, t, builtin.Implicitly); err != nil {
		return nil, err
	}
	if r, err = b.Cast(r, t, builtin.Implicitly); err != nil {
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
		n := Apply(op, t, builtin.Concatenate, l, r)
		n.Lenient = true
		return n, nil
	case "@>":
		return Apply(op, boolean, func(e *builtin.Env, a []any) (any, error) { return all(e, a[1].([]any), a[0].([]any)) }, l, r), nil
	case "<@":
		return Apply(op, boolean, func(e *builtin.Env, a []any) (any, error) { return all(e, a[0].([]any), a[1].([]any)) }, l, r), nil
	case "&&":
		return Apply(op, boolean, func(e *builtin.Env, a []any) (any, error) {
			p := &builtin.Patience{Ctx: e.Context()}
			in := types.Elements(a[1].([]any))
			return slices.ContainsFunc(types.Elements(a[0].([]any)), func(v any) bool { return has(p, in, v) }), p.Err
		}, l, r), nil
	}
	return nil, b.noOperator(op, l, r, at)
}

// quantify is value op ANY (array) or ALL (array).
func (b *Binder) quantify(op string, all bool, l, r *Node, at int) (*Node, error) {
	seesPadding := func(f *builtin.Overload) bool { return f.Args[0] == types.Of(types.Padded) }
	if slices.ContainsFunc(builtin.Operators()[op], seesPadding) {
		l = b.matchedText(l)
	}
	if r.Typ.Kind == types.Unknown {
		t := types.ArrayOf(l.Typ.Plain())
		if l.Typ.Kind == types.Unknown {
			t = types.ArrayOf(types.Of(types.Text))
		} else if b.typesAny(r) && (l.Typ.Kind != types.CIDR || b.Inferring()) { // no index on a cidr serves an inet[]
			t = types.ArrayOf(operatorType(l.Typ))
		}
		var err error
		if r, err = b.Cast(r, t, builtin.Implicitly); err != nil {
			return nil, err
		}
	}
	if !r.Typ.Array {
		return nil, b.Wrong(at, "42809", "op ANY/ALL (array) requires array on right side")
	}
	one, _, err := b.Match(op, l, &Node{Typ: r.Typ.Elem(), Text: "0", Key: "element", At: r.At}, at)
	if err != nil {
		return nil, err
	}
	if r, err = b.Cast(r, types.ArrayOf(one.Typ), builtin.Implicitly); err != nil {
		return nil, err
	}
	t, which := one.Typ, map[bool]string{true: " all", false: " any"}[all]
	fits := func(_ *builtin.Env, x, y any) (bool, error) { return Holds(op, pgfmt.Order(t, x, y)), nil }
	if engineOps[op] == "" || op == "is distinct from" {
		f := Pick(builtin.Operators()[op], []*Node{one, one})
		if f == nil {
			return nil, b.noOperator(op, l, r, at)
		}
		if f.Ret != types.Of(types.Bool) {
			return nil, b.Wrong(at, "42809", "op ANY/ALL (array) requires operator to yield boolean")
		}
		var do builtin.Function
		op, do = b.ruled(op, f.Do)
		fits = func(e *builtin.Env, x, y any) (bool, error) {
			v, err := do(e, []any{x, y})
			return v == true, err
		}
	}
	n := Apply(op+which, types.Of(types.Bool), builtin.AnyOf(all, fits), one, r)
	n.Lenient = true
	return n, nil
}
