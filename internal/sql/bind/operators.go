package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/layers"
	"graven/internal/sql/leftout"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// binary checks an operator between two expressions.
func (b *Binder) binary(op string, l, r *Node, at int) (*Node, error) {
	switch op {
	case "and", "or":
		l, err := b.Boolean(l, strings.ToUpper(op))
		if err != nil {
			return nil, err
		}
		r, err := b.Boolean(r, strings.ToUpper(op))
		if err != nil {
			return nil, err
		}
		return Native(types.Of(types.Bool), "("+b.Emit(l)+" "+strings.ToUpper(op)+" "+b.Emit(r)+")", l, r).as(op, l, r), nil
	case "=", "<>", "<", "<=", ">", ">=", "is distinct from", "is not distinct from":
		return b.compare(op, l, r, at)
	}
	return b.operate(op, l, r, at)
}

// Boolean wants a condition.
func (b *Binder) Boolean(n *Node, what string) (*Node, error) {
	if n.Typ.Kind != types.Bool && n.Typ.Kind != types.Unknown || n.Typ.Array {
		return nil, b.Wrong(n.At, sqlstate.DatatypeMismatch, "argument of %s must be type boolean, not type %s", what, n.Typ.Plain())
	}
	return b.Cast(n, types.Of(types.Bool), builtin.Implicitly)
}

// engineOps are what the engine calls comparisons.
var engineOps = map[string]string{"=": "=", "<>": "<>", "<": "<", "<=": "<=", ">": ">", ">=": ">=", "is distinct from": "IS NOT", "is not distinct from": "IS"}

// compare checks a comparison. Values that the engine can order it compares itself: so it can use an index.
func (b *Binder) compare(op string, l, r *Node, at int) (*Node, error) {
	if b.mixesArrays(l, r) {
		return nil, b.noOperator(op, l, r, at)
	}
	left, right := l, r
	l, r, err := b.Match(op, l, r, at)
	if err != nil {
		return nil, err
	}
	if (op == "=" || op == "<>") && left.isDatabase() != right.isDatabase() {
		l, r = b.unaliased(right, l), b.unaliased(left, r)
	}
	t := l.Typ
	if pgfmt.Comparable(t) == nil {
		return Native(types.Of(types.Bool), "("+b.Ordered(l)+" "+engineOps[op]+" "+b.Emit(r)+")", l, r).as(op, l, r), nil
	}
	if t.Kind == types.JSON || t.Kind == types.Record {
		return nil, b.noOperator(op, l, r, at)
	}
	if t.Kind == types.JSONB && strings.ContainsAny(op[:1], "<>") && op != "<>" {
		return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "ordering jsonb values is not supported")
	}
	return comparedInGo(op, l, r), nil
}

// comparedInGo compares two expressions of one type in a function.
func comparedInGo(op string, l, r *Node) *Node {
	t := l.Typ
	n := Apply(op, types.Of(types.Bool), func(_ *builtin.Env, args []any) (any, error) {
		if args[0] == nil || args[1] == nil {
			switch op {
			case "is distinct from":
				return args[0] != args[1], nil
			case "is not distinct from":
				return args[0] == args[1], nil
			}
			return nil, nil
		}
		return Holds(op, pgfmt.Order(t, args[0], args[1])), nil
	}, l, r)
	n.Lenient = true
	return n
}

func Holds(op string, c int) bool {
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

// comparedAs returns the type in which values of two types are compared. ok is false if there is none.
func comparedAs(lt, rt types.Type) (t types.Type, ok bool) {
	t = lt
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
		return t, false
	}
	if t.IsText() && t.Kind != types.Padded {
		t = types.Of(types.Text)
	}
	return t, true
}

// Match gives two expressions one type in which they compare.
func (b *Binder) Match(op string, l, r *Node, at int) (*Node, *Node, error) {
	t, ok := comparedAs(l.Typ, r.Typ)
	if !ok {
		return nil, nil, b.noOperator(op, l, r, at)
	}
	if b.typesAny(l, r) {
		t = operatorType(t)
	}
	l, err := b.Cast(l, t.Plain(), builtin.Implicitly)
	if err != nil {
		return nil, nil, err
	}
	r, err = b.Cast(r, t.Plain(), builtin.Implicitly)
	return l, r, err
}

func (b *Binder) noOperator(op string, l, r *Node, at int) error {
	err := b.Wrong(at, sqlstate.UndefinedFunction, "operator does not exist: %s %s %s", l.Typ.Plain(), op, r.Typ.Plain())
	err.Hint = "No operator matches the given name and argument types. You might need to add explicit type casts."
	if (op == "@@" || op == "@@@") && (l.Typ.IsText() || l.Typ.Kind == types.Unknown) { // beside jsonb, it tests a path
		err.Hint = leftout.TextSearchHint
	}
	return err
}

// operate checks an operator that computes something.
func (b *Binder) operate(op string, l, r *Node, at int) (*Node, error) {
	if op == "^" && b.typesAny(l, r) { // it has no form for integers, which a parameter beside one could take
		if f := preferred(builtin.Operators()[op], []*Node{l, r}); f != nil {
			return b.applied(op, f, []*Node{l, r})
		}
	}
	if l.Typ.Kind == types.Unknown && r.Typ.Kind == types.Unknown && strings.Contains("+-*/%^", op) {
		return nil, b.Wrong(at, sqlstate.AmbiguousFunction, "operator is not unique: unknown %s unknown", op)
	}
	if l.Typ.Kind == types.Unknown && r.Typ.Kind != types.Unknown && builtin.Operators()[op] != nil && r.Typ.IsNumber() && strings.Contains("+-*/%^", op) {
		if l2, err := b.beside(l, r); err == nil {
			l = l2
		}
	} else if r.Typ.Kind == types.Unknown && l.Typ.IsNumber() && strings.Contains("+-*/%^", op) {
		r2, err := b.beside(r, l)
		if err != nil {
			return nil, err
		}
		r = r2
	}
	if short := types.Of(types.Float4); l.Typ.IsNumber() && r.Typ.IsNumber() && (l.Typ == short) != (r.Typ == short) { // both become the longer one
		for _, n := range []**Node{&l, &r} {
			var err error
			if *n, err = b.Cast(*n, types.Of(types.Float8), builtin.Implicitly); err != nil {
				return nil, err
			}
		}
	}
	if op == "||" && l.Typ.Array != r.Typ.Array && l.Typ.Kind != types.Unknown && r.Typ.Kind != types.Unknown {
		return b.appendElement(l, r, at)
	}
	literal := l.Typ.Array && r.Typ.Kind == types.Unknown || r.Typ.Array && l.Typ.Kind == types.Unknown // it is an array too
	if l.Typ.Array && r.Typ.Array || literal && strings.Contains(" || @> <@ && ", " "+op+" ") {
		return b.arrays(op, l, r, at)
	}
	f := Alike(builtin.Operators()[op], l.Typ, r.Typ)
	if f == nil {
		f = b.pick(builtin.Operators()[op], []*Node{l, r})
	}
	if f == nil {
		return nil, b.noOperator(op, l, r, at)
	}
	n, err := b.applied(op, f, []*Node{l, r})
	if err == nil {
		n.At, n.op = at, op
	}
	return n, err
}

// Alike finds the operator for two values of one type, which a quoted literal beside such a value is taken for.
func Alike(list []*builtin.Overload, l, r types.Type) *builtin.Overload {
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
func (b *Binder) unary(op string, x *Node, at int) (*Node, error) {
	switch op {
	case "not":
		x, err := b.Boolean(x, "NOT")
		if err != nil {
			return nil, err
		}
		return Native(types.Of(types.Bool), "(NOT "+b.Emit(x)+")", x), nil
	case "+":
		if x.Typ.Kind == types.Unknown {
			return b.Cast(x, types.Of(types.Float8), builtin.Implicitly)
		}
		if x.Typ.IsNumber() {
			return x, nil
		}
	case "-":
		if x.Typ.Kind == types.Unknown {
			var err error
			if x, err = b.Cast(x, types.Of(types.Float8), builtin.Implicitly); err != nil {
				return nil, err
			}
		}
		op = "negate"
	case "@":
		op = "abs"
	case "|/":
		var err error
		if x, err = b.Cast(x, types.Of(types.Float8), builtin.Implicitly); err != nil {
			return nil, err
		}
		op = "sqrt"
	}
	list := b.host.Functions()[op]
	f := b.pick(list, []*Node{x})
	if f == nil {
		return nil, b.Wrong(at, sqlstate.UndefinedFunction, "operator does not exist: %s %s", op, x.Typ.Plain())
	}
	return b.applied(op, f, []*Node{x})
}

// guard writes the condition of a CASE. Given x = 1 elsewhere in WHERE, the engine would put 1 in place of x in
// comparisons, but not in other expressions. CASE WHEN x <> 0 THEN 1 / x would then divide by zero. A unary plus prevents that.
func (b *Binder) guard(condition *Node) string {
	text := b.Emit(condition)
	hasQuery := layers.Mentions(text, "SELECT") // its own columns must stay searchable
	return layers.Rewrite(text, func(r layers.Ref) string {
		if hasQuery && !slices.ContainsFunc(condition.Cols, func(a *Attribute) bool { return a.Text == r.Text }) {
			return r.Text
		}
		return "+" + r.Text
	})
}
