package bind

import (
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/builtin"
	"graven/internal/sql/datetime"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// Cast gives a node another type.
func (b *Binder) Cast(n *Node, to types.Type, how int) (*Node, error) {
	from := n.Typ
	if to.Kind == types.Unresolved {
		return b.resolver.CastToUserType(n, to, how)
	}
	if from.Kind != types.Unknown && from.Plain() != to.Plain() && builtin.IsStableCast(from, to) {
		b.Env.Uses("cast from " + from.Plain().String() + " to " + to.Plain().String())
	}
	if m, err := b.resolver.RegisteredCast(n, to, how); m != nil || err != nil {
		return m, err
	}
	if how == builtin.Explicitly && showsAnyPadding(n, to) {
		to = b.selfPadded(to)
	}
	keepsLength := how == builtin.Explicitly && to.Kind == types.Padded && from.Plain() == to && (!to.Array || !b.EarlierTypes)
	switch {
	case n.isUntyped():
		return b.Cast(b.fix(n, to), to, how)
	case n.isNull():
		return Constant(to, nil), nil
	case n.IsConst && from.Kind == types.Unknown:
		v, err := b.literal(to, n.Value.(string), n.At)
		if text := n.Value.(string); to == types.Of(types.Padded) && how == builtin.Explicitly && strings.HasSuffix(text, " ") {
			to.Mod = int32(utf8.RuneCountInString(text)) + 1 // only the type can remember the spaces
		}
		switch {
		case to.IsText() && how != builtin.Implicitly && to.Kind != types.Text:
			v, err = builtin.Convert(n.Value, types.Of(types.Text), to, how) // it may be cut
		case to.Array && to.Elem().IsText() && to.Mod > 0 && how == builtin.Explicitly:
			if v, err = types.Parse(to.Plain(), n.Value.(string)); err == nil {
				v, err = builtin.Convert(v, to.Plain(), to, how)
			}
		}
		if err == nil && to.Kind == types.Enum {
			err = b.host.MayUse(to, v)
		}
		if err != nil {
			return nil, b.At(err, n.At)
		}
		return Constant(to, v), nil
	case from == to, keepsLength:
		return n, nil
	case !builtin.Converts(from, to, how):
		return nil, b.Wrong(n.At, sqlstate.CannotCoerce, "cannot cast type %s to %s", from.Plain(), to.Plain())
	case from.Kind == types.Padded && to == types.Of(types.Bytea) && !b.EarlierTypes:
		return b.convert(shown(n), to, how)
	case pgfmt.IsSelfPadded(to):
		return b.convert(n, to, how)
	case pgfmt.IsSelfPadded(from) && from.Array == to.Array:
		return b.Cast(b.Trimmed(n), to, how)
	case builtin.ChangesSign(from, to) && (how != builtin.Implicitly || to.Kind != types.Int4) && !b.EarlierTypes:
		return b.convert(n, to, how) // An identifier that is compared with an integer stays a column, for its index.
	case from.Plain() == to.Plain() && to.Mod == 0:
		same := *n
		same.Typ = to
		return &same, nil
	case from.IsText() && to.IsText() && to.Mod == 0 && to.Kind != types.Char && (to.Kind != types.Padded || from.Kind == types.Padded), to.Kind == types.JSON && from.Kind == types.JSONB, from.IsInteger() && to.IsInteger() && builtin.Rank(from.Kind) <= builtin.Rank(to.Kind),
		from == types.Of(types.Float4) && to == types.Of(types.Float8):
		same := *n
		same.Typ = to
		return &same, nil
	}
	return b.convert(n, to, how)
}

// writtenCast checks a cast that the statement has.
func (b *Binder) writtenCast(x *syntax.Cast, s *Scope) (*Node, error) {
	n, err := b.castOperand(x, s)
	if err != nil {
		return nil, err
	}
	return b.Cast(n, x.Type, builtin.Explicitly)
}

// castOperand checks what a cast converts. In ARRAY[$1]::date[], the cast gives the parameter its type.
func (b *Binder) castOperand(x *syntax.Cast, s *Scope) (*Node, error) {
	array, is := x.X.(*syntax.Array)
	if is {
		b.casts++
		defer func() { b.casts-- }()
	}
	if !is || !x.Type.Array || !slices.ContainsFunc(array.List, isParam) {
		return b.Expr(x.X, s)
	}
	list, err := b.Exprs(array.List, s)
	if err != nil {
		return nil, err
	}
	to := x.Type
	if !slices.ContainsFunc(list, func(n *Node) bool { return n.Typ.Array }) {
		to = to.Elem()
	}
	typed := &syntax.Array{At: array.At}
	for _, n := range list {
		if n, err = b.Cast(n, to, builtin.Explicitly); err != nil {
			return nil, err
		}
		typed.List = append(typed.List, checked{n})
	}
	return b.array(typed, s)
}

// convert is a cast that changes values.
func (b *Binder) convert(n *Node, to types.Type, how int) (*Node, error) {
	from, name := n.Typ, "cast"+itoa(how)
	if pgfmt.IsSelfPadded(to) { // its name is that of bpchar
		name = "pad"
	}
	do := func(e *builtin.Env, args []any) (any, error) { return e.Convert(args[0], from, to, how) }
	if n.IsConst && !dependsOnSettings(from, to) {
		v, err := do(b.Env, []any{n.Value})
		if err == nil {
			return Constant(to, v), nil
		}
		if !b.Late {
			return nil, b.At(err, n.At)
		}
	}
	m := Apply(name, to, do, n)
	m.At, m.op = n.At, "cast"
	return m, nil
}

// dependsOnSettings reports whether a cast must wait until the statement runs, when the time zone or the date style may be another.
func dependsOnSettings(from, to types.Type) bool {
	return builtin.IsStableCast(from, to) && (datetime.AffectsInput(from) || datetime.AffectsInput(to))
}

// common finds the type that several expressions become in a CASE, a UNION, or an IN.
func (b *Binder) common(what string, list ...*Node) (types.Type, error) {
	t, err := b.commonUnpadded(what, list)
	return b.withPadding(t, list), err
}

// commonUnpadded is common for expressions whose trailing spaces do not show.
func (b *Binder) commonUnpadded(what string, list []*Node) (types.Type, error) {
	t := types.Of(types.Unknown)
	for _, n := range list {
		switch {
		case n == nil || n.Typ.Kind == types.Unknown:
		case t.Kind == types.Unknown:
			t = n.Typ
		case builtin.Converts(t, n.Typ, builtin.Implicitly) && !builtin.Converts(n.Typ, t, builtin.Implicitly):
			t = b.widened(t, n)
		case n.isNull(): // it can widen the type, and otherwise fits any
		case builtin.Converts(n.Typ, t, builtin.Implicitly):
			if t != n.Typ {
				t = t.Plain()
			}
		default:
			return t, b.Wrong(n.At, sqlstate.DatatypeMismatch, "%s types %s and %s cannot be matched", what, t.Plain(), n.Typ.Plain())
		}
	}
	if t.Kind == types.Unknown {
		t = types.Of(types.Text)
	}
	if slices.ContainsFunc(list, func(n *Node) bool { return n != nil && n.needsPlain(t) }) {
		t = t.Plain()
	}
	return t, nil
}

// needsPlain reports whether a quoted literal or a parameter keeps others from giving it their length or precision,
// which would cut or round it. Only char(n) stays for a literal that fits, as the entries of indexes require.
func (n *Node) needsPlain(t types.Type) bool {
	if n.Typ.Kind != types.Unknown || n.isNull() {
		return false
	}
	text, _ := n.Value.(string)
	return t.Kind != types.Padded || !n.IsConst || utf8.RuneCountInString(text) >= int(t.Mod)
}
