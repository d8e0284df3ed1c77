package sql

import (
	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// cast gives a node another type.
func (b *binder) cast(n *node, to types.Type, how int) (*node, error) {
	from := n.typ
	switch {
	case to.Kind == types.Unresolved:
		return b.castToUserType(n, to, how)
	case n.param > 0 && from.Kind == types.Unknown:
		if b.params[n.param-1].Kind == types.Unknown {
			b.params[n.param-1] = to.Plain()
		}
		n = &node{typ: b.params[n.param-1], param: n.param, key: n.key, at: n.at}
		return b.cast(n, to, how)
	case n.isConst && n.value == nil:
		return constant(to, nil), nil
	case n.isConst && from.Kind == types.Unknown:
		v, err := types.Parse(to, n.value.(string))
		if (to.Kind == types.Varchar || to.Kind == types.Padded) && how == builtin.Explicitly && !to.Array {
			v, err = builtin.Convert(n.value, types.Of(types.Text), to, how) // it is cut
		}
		if to.IsRegistered() {
			v, err = b.session.registered(to.Kind, n.value.(string))
		}
		if err != nil {
			return nil, b.at(err, n.at)
		}
		return constant(to, v), nil
	case from == to:
		return n, nil
	case from.IsRegistered() && to.IsText() && how == builtin.Explicitly:
		m := apply("name", to, func(e *builtin.Env, a []any) (any, error) { return sessionOf(e).nameOf(from.Kind, a[0].(int64)) }, n)
		m.at = n.at
		return m, nil
	case from.IsText() && !n.isConst && to.IsRegistered() && how == builtin.Explicitly:
		m := apply("registered", to, func(e *builtin.Env, a []any) (any, error) { return sessionOf(e).registered(to.Kind, a[0].(string)) }, n)
		m.at = n.at
		return m, nil
	case !builtin.Converts(from, to, how):
		return nil, b.wrong(n.at, sqlstate.CannotCoerce, "cannot cast type %s to %s", from.Plain(), to.Plain())
	case from.Plain() == to.Plain() && to.Mod == 0:
		same := *n
		same.typ = to
		return &same, nil
	case from.IsText() && to.IsText() && to.Mod == 0 && (to.Kind != types.Padded || from.Kind == types.Padded), to.Kind == types.JSON && from.Kind == types.JSONB, from.IsInteger() && to.IsInteger() && builtin.Rank(from.Kind) <= builtin.Rank(to.Kind),
		from == types.Of(types.Float4) && to == types.Of(types.Float8):
		same := *n
		same.typ = to
		return &same, nil
	}
	do := func(_ *builtin.Env, args []any) (any, error) { return builtin.Convert(args[0], from, to, how) }
	if n.isConst {
		v, err := do(nil, []any{n.value})
		if err == nil {
			return constant(to, v), nil
		}
		if !b.late {
			return nil, b.at(err, n.at)
		}
	}
	m := apply("cast"+itoa(how), to, do, n)
	m.at = n.at
	return m, nil
}

// common finds the type that several expressions become in a CASE, a UNION, or an IN.
func (b *binder) common(what string, list ...*node) (types.Type, error) {
	t := types.Of(types.Unknown)
	for _, n := range list {
		switch {
		case n == nil || n.typ.Kind == types.Unknown || n.isConst && n.value == nil && t.Kind != types.Unknown:
		case t.Kind == types.Unknown, t.Plain() != n.typ.Plain() && builtin.Converts(t, n.typ, builtin.Implicitly) && !builtin.Converts(n.typ, t, builtin.Implicitly):
			t = n.typ
		case builtin.Converts(n.typ, t, builtin.Implicitly):
			if t != n.typ {
				t = t.Plain()
			}
		case builtin.Converts(t, n.typ, builtin.Implicitly):
			t = n.typ.Plain()
		default:
			return t, b.wrong(n.at, sqlstate.DatatypeMismatch, "%s types %s and %s cannot be matched", what, t.Plain(), n.typ.Plain())
		}
	}
	if t.Kind == types.Unknown {
		t = types.Of(types.Text)
	}
	return t, nil
}
