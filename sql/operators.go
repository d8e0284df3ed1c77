package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/types"
)

// binary checks an operator between two expressions.
func (b *binder) binary(op string, l, r *node, at int) (*node, error) {
	switch op {
	case "and", "or":
		l, err := b.boolean(l, strings.ToUpper(op))
		if err != nil {
			return nil, err
		}
		r, err := b.boolean(r, strings.ToUpper(op))
		if err != nil {
			return nil, err
		}
		return native(types.Of(types.Bool), "("+b.emit(l)+" "+strings.ToUpper(op)+" "+b.emit(r)+")", l, r), nil
	case "=", "<>", "<", "<=", ">", ">=", "is distinct from", "is not distinct from":
		return b.compare(op, l, r, at)
	}
	return b.operate(op, l, r, at)
}

// boolean wants a condition.
func (b *binder) boolean(n *node, what string) (*node, error) {
	if n.typ.Kind != types.Bool && n.typ.Kind != types.Unknown || n.typ.Array {
		return nil, b.wrong(n.at, sqlstate.DatatypeMismatch, "argument of %s must be type boolean, not type %s", what, n.typ.Plain())
	}
	return b.cast(n, types.Of(types.Bool), builtin.Implicitly)
}

// engineOps are what the engine calls comparisons.
var engineOps = map[string]string{"=": "=", "<>": "<>", "<": "<", "<=": "<=", ">": ">", ">=": ">=", "is distinct from": "IS NOT", "is not distinct from": "IS"}

// compare checks a comparison. Values that the engine can order it compares itself: so it can use an index.
func (b *binder) compare(op string, l, r *node, at int) (*node, error) {
	l, r, err := b.match(op, l, r, at)
	if err != nil {
		return nil, err
	}
	t := l.typ
	if pgfmt.Comparable(t) == nil {
		return native(types.Of(types.Bool), "("+b.ordered(l)+" "+engineOps[op]+" "+b.emit(r)+")", l, r), nil
	}
	if t.Kind == types.JSON || t.Kind == types.Record {
		return nil, b.noOperator(op, l, r, at)
	}
	if t.Kind == types.JSONB && strings.ContainsAny(op[:1], "<>") && op != "<>" {
		return nil, b.wrong(at, sqlstate.FeatureNotSupported, "ordering jsonb values is not supported")
	}
	n := apply(op, types.Of(types.Bool), func(_ *builtin.Env, args []any) (any, error) {
		if args[0] == nil || args[1] == nil {
			switch op {
			case "is distinct from":
				return args[0] != args[1], nil
			case "is not distinct from":
				return args[0] == args[1], nil
			}
			return nil, nil
		}
		return holds(op, pgfmt.Order(t, args[0], args[1])), nil
	}, l, r)
	n.lenient = true
	return n, nil
}

func holds(op string, c int) bool {
	switch op {
	case "=", "is not distinct from":
		return c == 0
	case "<>", "is distinct from":
		return c != 0
	case "<":
		return c < 0
	case "<=":
		return c <= 0
	case ">":
		return c > 0
	}
	return c >= 0
}

// match gives two expressions one type in which they compare.
func (b *binder) match(op string, l, r *node, at int) (*node, *node, error) {
	lt, rt := l.typ, r.typ
	t := lt
	switch {
	case lt.Kind == types.Unknown && rt.Kind == types.Unknown:
		t = types.Of(types.Text)
	case lt.Kind == types.Unknown:
		t = rt
	case rt.Kind == types.Unknown, lt.Plain() == rt.Plain():
	case lt.Kind == types.Varchar && rt.Kind == types.Padded:
		t = rt
	case lt.Kind == types.Padded && rt.Kind == types.Varchar:
	case lt.Kind == types.Text && rt.Kind == types.Padded, lt.Kind == types.Padded && rt.Kind == types.Text:
		t = types.Of(types.Text)
	case lt.IsNumber() && rt.IsNumber() && (lt.Kind == types.Float4 || rt.Kind == types.Float4):
		t = types.Of(types.Float8) // so a real is not 0.1
	case builtin.Converts(lt, rt, builtin.Implicitly) && (builtin.Rank(lt.Kind) < builtin.Rank(rt.Kind) || !builtin.Converts(rt, lt, builtin.Implicitly)):
		t = rt
	case builtin.Converts(rt, lt, builtin.Implicitly):
	default:
		return nil, nil, b.noOperator(op, l, r, at)
	}
	if t.IsText() && t.Kind != types.Padded {
		t = types.Of(types.Text)
	}
	l, err := b.cast(l, t.Plain(), builtin.Implicitly)
	if err != nil {
		return nil, nil, err
	}
	r, err = b.cast(r, t.Plain(), builtin.Implicitly)
	return l, r, err
}

func (b *binder) noOperator(op string, l, r *node, at int) error {
	err := b.wrong(at, sqlstate.UndefinedFunction, "operator does not exist: %s %s %s", l.typ.Plain(), op, r.typ.Plain())
	err.Hint = "No operator matches the given name and argument types. You might need to add explicit type casts."
	return err
}

// operate checks an operator that computes something.
func (b *binder) operate(op string, l, r *node, at int) (*node, error) {
	if l.typ.Kind == types.Unknown && r.typ.Kind == types.Unknown && strings.Contains("+-*/%^", op) {
		return nil, b.wrong(at, sqlstate.AmbiguousFunction, "operator is not unique: unknown %s unknown", op)
	}
	if l.typ.Kind == types.Unknown && r.typ.Kind != types.Unknown && builtin.Operators()[op] != nil && r.typ.IsNumber() && strings.Contains("+-*/%^", op) {
		if l2, err := b.cast(l, r.typ, builtin.Implicitly); err == nil {
			l = l2
		}
	} else if r.typ.Kind == types.Unknown && l.typ.IsNumber() && strings.Contains("+-*/%^", op) {
		r2, err := b.cast(r, l.typ, builtin.Implicitly)
		if err != nil {
			return nil, err
		}
		r = r2
	}
	if short := types.Of(types.Float4); l.typ.IsNumber() && r.typ.IsNumber() && (l.typ == short) != (r.typ == short) { // both become the longer one
		for _, n := range []**node{&l, &r} {
			var err error
			if *n, err = b.cast(*n, types.Of(types.Float8), builtin.Implicitly); err != nil {
				return nil, err
			}
		}
	}
	if op == "||" && l.typ.Array != r.typ.Array && l.typ.Kind != types.Unknown && r.typ.Kind != types.Unknown {
		return b.appendElement(l, r, at)
	}
	literal := l.typ.Array && r.typ.Kind == types.Unknown || r.typ.Array && l.typ.Kind == types.Unknown // it is an array too
	if l.typ.Array && r.typ.Array || literal && strings.Contains(" || @> <@ && ", " "+op+" ") {
		return b.arrays(op, l, r, at)
	}
	f := alike(builtin.Operators()[op], l.typ, r.typ)
	if f == nil {
		f = pick(builtin.Operators()[op], []*node{l, r})
	}
	if f == nil {
		return nil, b.noOperator(op, l, r, at)
	}
	n, err := b.applied(op, f, []*node{l, r})
	if err == nil {
		n.at = at
	}
	return n, err
}

// alike finds the operator for two values of one type, which a quoted literal beside such a value is taken for.
func alike(list []*builtin.Overload, l, r types.Type) *builtin.Overload {
	t := l.Plain()
	if l.Kind == types.Unknown {
		t = r.Plain()
	} else if r.Kind != types.Unknown {
		return nil
	}
	i := slices.IndexFunc(list, func(f *builtin.Overload) bool { return f.Args[0] == t && f.Args[1] == t })
	if i < 0 || t.Kind == types.Unknown {
		return nil
	}
	return list[i]
}

// unary checks an operator before its operand.
func (b *binder) unary(op string, x *node, at int) (*node, error) {
	switch op {
	case "not":
		x, err := b.boolean(x, "NOT")
		if err != nil {
			return nil, err
		}
		return native(types.Of(types.Bool), "(NOT "+b.emit(x)+")", x), nil
	case "+":
		if x.typ.Kind == types.Unknown {
			return b.cast(x, types.Of(types.Float8), builtin.Implicitly)
		}
		if x.typ.IsNumber() {
			return x, nil
		}
	case "-":
		if x.typ.Kind == types.Unknown {
			var err error
			if x, err = b.cast(x, types.Of(types.Float8), builtin.Implicitly); err != nil {
				return nil, err
			}
		}
		op = "negate"
	case "@":
		op = "abs"
	case "|/":
		var err error
		if x, err = b.cast(x, types.Of(types.Float8), builtin.Implicitly); err != nil {
			return nil, err
		}
		op = "sqrt"
	}
	f := pick(b.host.Functions()[op], []*node{x})
	if f == nil {
		return nil, b.wrong(at, sqlstate.UndefinedFunction, "operator does not exist: %s %s", op, x.typ.Plain())
	}
	return b.applied(op, f, []*node{x})
}
