package deparse

import (
	"strings"

	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// compound makes a term of an operator. Without pretty, it carries its own parentheses.
func (p *printer) compound(f form, op, text string) term {
	if !p.pretty {
		text = "(" + text + ")"
	}
	return term{text: text, form: f, op: op, typ: types.Of(types.Bool)}
}

// operand writes a term inside an operator. PostgreSQL leaves out parentheses only inside AND, OR and NOT, and
// between the five arithmetic operators.
func (p *printer) operand(t term, parent form, op string, first bool) string {
	bare := !p.pretty || t.form == atom
	switch {
	case t.form == operation && parent == operation:
		inner, outer := priority(t.op), priority(op)
		bare = bare || outer > 0 && (inner > outer || inner == outer && first)
	case t.form == operation, t.form == test:
		bare = bare || parent == logic
	case t.form == logic && parent == logic:
		bare = bare || op == "OR" || op == "AND" && t.op != "OR"
	}
	if bare {
		return t.text
	}
	return "(" + t.text + ")"
}

func priority(op string) int {
	switch op {
	case "+", "-":
		return 1
	case "*", "/", "%":
		return 2
	}
	return 0
}

func (p *printer) infix(f form, op string, l, r term) term {
	return p.compound(f, op, p.operand(l, f, op, true)+" "+op+" "+p.operand(r, f, op, false))
}

func (p *printer) junction(op string, parts ...term) term {
	var texts []string
	for _, t := range parts {
		texts = append(texts, p.operand(p.convert(t, types.Of(types.Bool)), logic, op, false))
	}
	t := p.compound(logic, op, strings.Join(texts, " "+op+" "))
	t.parts = parts
	return t
}

func likeOperator(word string) string { return map[string]string{"like": "~~", "ilike": "~~*"}[word] }

func (p *printer) unary(x *syntax.Unary) term {
	if like, is := x.X.(*syntax.Binary); is && x.Op == "not" && like.At == x.At && likeOperator(like.Op) != "" {
		return p.binary("!"+likeOperator(like.Op), like.L, like.R)
	}
	t := p.expr(x.X)
	if x.Op == "not" {
		return p.compound(logic, "NOT", "NOT "+p.operand(t, logic, "NOT", true))
	}
	return p.compound(operation, "", x.Op+" "+p.operand(p.convert(t, t.typ), operation, "", true))
}

func (p *printer) compare(op string, l, r term) term {
	left, right := comparedAs(l.typ, r.typ)
	return p.infix(operation, op, p.convert(l, left), p.convert(r, right))
}

func (p *printer) binary(op string, left, right syntax.Expr) term {
	l, r := p.expr(left), p.expr(right)
	if like := likeOperator(op); like != "" {
		op = like
	}
	text := types.Of(types.Text)
	switch op {
	case "and", "or":
		if chain, is := left.(*syntax.Binary); is && chain.Op == op {
			return p.junction(strings.ToUpper(op), append(l.parts, r)...)
		}
		return p.junction(strings.ToUpper(op), l, r)
	case "=", "<>", "<", "<=", ">", ">=":
		return p.compare(op, l, r)
	case "is distinct from", "is not distinct from":
		lt, rt := comparedAs(l.typ, r.typ)
		t := p.infix(test, "IS DISTINCT FROM", p.convert(l, lt), p.convert(r, rt))
		if op == "is distinct from" {
			return t
		}
		return p.compound(logic, "NOT", "NOT "+p.operand(t, logic, "NOT", true))
	case "~~", "~~*", "!~~", "!~~*", "~", "~*", "!~", "!~*":
		if l.typ.Kind == types.Bytea {
			return p.compare(op, l, r)
		}
		if l.typ.Kind != types.Padded && l.typ.Kind != types.Name {
			l = p.convert(l, text)
		}
		return p.infix(operation, op, l, p.convert(r, text))
	}
	number := func(t term) bool { return t.typ.IsNumber() || t.literal != nil }
	switch {
	case priority(op) > 0 && number(l) && number(r), l.typ.Array && r.literal != nil, r.typ.Array && l.literal != nil:
		return p.compare(op, l, r)
	case op == "^" && l.typ.IsInteger() && r.typ.IsInteger():
		l, r = p.convert(l, types.Of(types.Float8)), p.convert(r, types.Of(types.Float8))
	case op == "||" && !l.typ.Array && !r.typ.Array && (l.typ.IsText() || r.typ.IsText() || l.literal != nil && r.literal != nil):
		for _, t := range []*term{&l, &r} {
			if t.typ.IsText() || t.literal != nil {
				*t = p.convert(*t, text)
			}
		}
	default:
		if want := p.Parameters(op, []syntax.Expr{left, right}); want != nil {
			l, r = p.argument(l, want[0]), p.argument(r, want[1])
		}
	}
	return p.infix(operation, op, l, r)
}

func (p *printer) is(x *syntax.Is) term {
	words := " IS "
	if x.Not {
		words += "NOT "
	}
	return p.compound(test, "", p.operand(p.expr(x.X), test, "", true)+words+strings.ToUpper(x.What))
}

func (p *printer) between(x *syntax.Between) term {
	subject, low, high := p.expr(x.X), p.expr(x.Low), p.expr(x.High)
	within := func(low, high term) term {
		if x.Not {
			return p.junction("OR", p.compare("<", subject, low), p.compare(">", subject, high))
		}
		return p.junction("AND", p.compare(">=", subject, low), p.compare("<=", subject, high))
	}
	switch {
	case !x.Symmetric:
		return within(low, high)
	case x.Not:
		return p.junction("AND", within(low, high), within(high, low))
	}
	return p.junction("OR", within(low, high), within(high, low))
}

// in writes a list of several constants as an array, and any other list as single comparisons.
func (p *printer) in(x *syntax.In) term {
	subject, op, junction := p.expr(x.X), "=", "OR"
	if x.Not {
		op, junction = "<>", "AND"
	}
	var constants, others []syntax.Expr
	for _, item := range x.List {
		if hasColumn(item) {
			others = append(others, item)
		} else {
			constants = append(constants, item)
		}
	}
	var tests []term
	if len(constants) > 1 {
		all, err := p.TypeOf(&syntax.Array{List: append([]syntax.Expr{x.X}, constants...)})
		if err != nil {
			p.fail(err)
		}
		tests = append(tests, p.quantify(op, x.Not, subject, p.array(p.exprs(constants), all.Elem().Plain())))
	} else {
		others = x.List
	}
	for _, item := range p.exprs(others) {
		tests = append(tests, p.compare(op, subject, item))
	}
	t := tests[0]
	for _, next := range tests[1:] {
		t = p.junction(junction, t, next)
	}
	return t
}

func hasColumn(x syntax.Expr) (found bool) {
	syntax.Walk(x, func(x any) bool {
		_, column := x.(*syntax.Column)
		found = found || column
		return true
	})
	return found
}

func (p *printer) quantify(op string, all bool, subject, array term) term {
	left, right := comparedAs(subject.typ, array.typ.Elem())
	word := " ANY ("
	if all {
		word = " ALL ("
	}
	array = p.convert(array, types.ArrayOf(right))
	return p.compound(enclosed, op, p.operand(p.convert(subject, left), enclosed, op, true)+" "+op+word+p.operand(array, enclosed, op, false)+")")
}
