package deparse

import (
	"strings"

	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

func (p *printer) constant(x *syntax.Const, typ types.Type) term {
	switch x.Kind {
	case syntax.NullConst:
		return term{text: "NULL", literal: x}
	case syntax.StringConst:
		return term{text: quote(x.Text), literal: x}
	}
	return p.typed(x, typ)
}

// typed writes a constant. It has no cast if reading it back gives the same type.
func (p *printer) typed(x *syntax.Const, typ types.Type) term {
	t := term{text: "NULL::" + p.TypeName(typ), typ: typ}
	if x.Kind == syntax.NullConst {
		return t
	}
	text, err := p.Literal(x.Text, typ.Plain())
	if err != nil {
		p.fail(err)
		return t
	}
	negative := strings.HasPrefix(text, "-")
	switch {
	case typ == types.Of(types.Bool):
		t.text = map[string]string{"t": "true", "f": "false"}[text]
	case typ == types.Of(types.Int4) && !negative, typ == types.Of(types.Numeric) && !negative && strings.Contains(text, "."):
		t.text = text
	default:
		t.text = quote(text) + "::" + p.TypeName(typ)
	}
	return t
}

func (p *printer) cast(t term, to types.Type, name string) term {
	if !p.pretty || t.form != atom {
		t.text = "(" + t.text + ")"
	}
	cast := term{text: t.text + "::" + name, typ: to}
	// PostgreSQL converts to and from strings without a function, and looks through such a cast at its operand.
	if t.form != atom && (t.typ.IsText() || to.IsText()) && to.Mod == 0 && t.typ.Kind != types.Padded && t.typ.Kind != types.Bool {
		cast.form = enclosed
	}
	return cast
}

// convert writes an implicit conversion. A target of the kind Unknown leaves the term as it is.
func (p *printer) convert(t term, to types.Type) term {
	to = to.Plain()
	switch {
	case to.Kind == types.Unknown:
		return t
	case t.literal != nil:
		return p.typed(t.literal, to)
	case t.typ.Plain().Same(to) && !t.domain:
		return t
	}
	return p.cast(t, to, p.TypeName(to))
}

func (p *printer) explicitCast(x *syntax.Cast, to types.Type) term {
	if domain := p.Domain(x); domain != "" {
		t := p.expr(x.X)
		if t.literal != nil {
			t = p.typed(t.literal, to.Plain())
		}
		return p.cast(t, to, domain)
	}
	switch operand := x.X.(type) {
	case *syntax.Call:
		if operand.At == x.At && to.Mod > 0 { // The parser reads CURRENT_TIMESTAMP(3) as a cast.
			return term{text: p.expr(operand).text + "(" + types.Format(types.Of(types.Int4), int64(to.Modifier())) + ")"}
		}
	case *syntax.Array:
		if to.Array && to.Mod == 0 {
			return p.array(p.exprs(operand.List), to.Elem())
		}
	}
	t := p.expr(x.X)
	switch {
	case t.literal != nil:
		return p.typed(t.literal, to)
	case t.typ.Same(to) && !t.domain:
		return t
	}
	return p.cast(t, to, p.TypeName(to))
}

func isFloat(t types.Type) bool {
	return !t.Array && (t.Kind == types.Float4 || t.Kind == types.Float8)
}

// operandType returns the type whose operators are used for values of t.
func operandType(t types.Type) types.Type {
	switch {
	case t.Array:
	case t.Kind == types.Varchar:
		return types.Of(types.Text)
	case t.String() == "cidr":
		inet, _ := types.Named("inet")
		return inet
	}
	return t.Plain()
}

// comparedAs returns the types that PostgreSQL compares two values as. It has operators between all integer types,
// between both float types, and between dates and timestamps, so those need no cast.
func comparedAs(l, r types.Type) (left, right types.Type) {
	text := types.Of(types.Text)
	switch {
	case l.Kind == types.Unknown && r.Kind == types.Unknown:
		return text, text
	case l.Kind == types.Unknown:
		return operandType(r), operandType(r)
	case r.Kind == types.Unknown:
		return operandType(l), operandType(l)
	case l.IsNumber() && r.IsNumber():
		return widened(l, r), widened(r, l)
	case l.IsText() && r.IsText():
		return asString(l, r), asString(r, l)
	}
	return operandType(l), operandType(r)
}

// widened returns the type that a number has when it is combined with another.
func widened(t, other types.Type) types.Type {
	switch {
	case isFloat(other) && !isFloat(t):
		return types.Of(types.Float8)
	case other.Kind == types.Numeric && t.IsInteger():
		return other.Plain()
	}
	return t.Plain()
}

// asString returns the type that a string has when it is compared with another.
func asString(t, other types.Type) types.Type {
	switch {
	case t.Kind == types.Varchar && other.Kind == types.Padded:
		return other.Plain()
	case t.Kind == types.Padded && other.Kind == types.Text:
		return other.Plain()
	}
	return operandType(t)
}

// argument converts a term for a parameter. Graven's functions take wider integers than some of PostgreSQL's, and
// take any string type as text, so only conversions that both make are written.
func (p *printer) argument(t term, want types.Type) term {
	switch {
	case want.Kind == types.Unknown:
		return t
	case t.literal != nil && want.IsInteger() && !want.IsRegistered():
		return t
	case t.literal != nil, t.typ.IsText() && want.IsText(), t.typ.IsNumber() && want.IsNumber() && !want.IsInteger():
		return p.convert(t, want)
	}
	return p.convert(t, t.typ)
}
