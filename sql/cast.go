package sql

import (
	"slices"
	"strings"
	"unicode/utf8"

	"graven/sql/internal/builtin"
	"graven/sql/internal/datetime"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// cast gives a node another type.
func (b *binder) cast(n *node, to types.Type, how int) (*node, error) {
	from := n.typ
	if to.Kind == types.Unresolved {
		return b.resolver.castToUserType(n, to, how)
	}
	if from.Kind != types.Unknown && from.Plain() != to.Plain() && builtin.IsStableCast(from, to) {
		b.env.Uses("cast from "+from.Plain().String()+" to "+to.Plain().String(), false, from, to)
	}
	if m, err := b.resolver.registeredCast(n, to, how); m != nil || err != nil {
		return m, err
	}
	switch {
	case n.param > 0 && from.Kind == types.Unknown:
		if b.params[n.param-1].Kind == types.Unknown {
			b.params[n.param-1] = to.Plain()
		}
		n = &node{typ: b.params[n.param-1], param: n.param, key: n.key, at: n.at}
		return b.cast(n, to, how)
	case n.isConst && n.value == nil:
		return constant(to, nil), nil
	case n.isConst && from.Kind == types.Unknown:
		v, err := b.literal(to, n.value.(string), n.at)
		if text := n.value.(string); to == types.Of(types.Padded) && how == builtin.Explicitly && strings.HasSuffix(text, " ") {
			to.Mod = int32(utf8.RuneCountInString(text)) + 1 // only the type can remember the spaces
		}
		switch {
		case to.IsText() && how != builtin.Implicitly && to.Kind != types.Text:
			v, err = builtin.Convert(n.value, types.Of(types.Text), to, how) // it may be cut
		case to.Array && to.Elem().IsText() && to.Mod > 0 && how == builtin.Explicitly:
			if v, err = types.Parse(to.Plain(), n.value.(string)); err == nil {
				v, err = builtin.Convert(v, to.Plain(), to, how)
			}
		}
		if err != nil {
			return nil, b.at(err, n.at)
		}
		return constant(to, v), nil
	case from == to, to == types.Of(types.Padded) && from.Plain() == to && how == builtin.Explicitly:
		return n, nil
	case !builtin.Converts(from, to, how):
		return nil, b.wrong(n.at, sqlstate.CannotCoerce, "cannot cast type %s to %s", from.Plain(), to.Plain())
	case from.Plain() == to.Plain() && to.Mod == 0:
		same := *n
		same.typ = to
		return &same, nil
	case from.IsText() && to.IsText() && to.Mod == 0 && to.Kind != types.Char && (to.Kind != types.Padded || from.Kind == types.Padded), to.Kind == types.JSON && from.Kind == types.JSONB, from.IsInteger() && to.IsInteger() && builtin.Rank(from.Kind) <= builtin.Rank(to.Kind),
		from == types.Of(types.Float4) && to == types.Of(types.Float8):
		same := *n
		same.typ = to
		return &same, nil
	}
	do := func(e *builtin.Env, args []any) (any, error) { return e.Convert(args[0], from, to, how) }
	if n.isConst && !dependsOnSettings(from, to) {
		v, err := do(b.env, []any{n.value})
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

// dependsOnSettings reports whether a cast must wait until the statement runs, when the time zone or the date style may be another.
func dependsOnSettings(from, to types.Type) bool {
	return builtin.IsStableCast(from, to) && (datetime.AffectsInput(from) || datetime.AffectsInput(to))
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
	if slices.ContainsFunc(list, func(n *node) bool { return n != nil && n.needsPlain(t) }) {
		t = t.Plain()
	}
	return t, nil
}

// needsPlain reports whether a quoted literal or a parameter keeps others from giving it their length or precision,
// which would cut or round it. Only char(n) stays for a literal that fits, because its padding is shown by its type.
func (n *node) needsPlain(t types.Type) bool {
	if n.typ.Kind != types.Unknown || n.isConst && n.value == nil {
		return false
	}
	text, _ := n.value.(string)
	return t.Kind != types.Padded || !n.isConst || utf8.RuneCountInString(text) >= int(t.Mod)
}
