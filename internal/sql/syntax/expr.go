package syntax

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// How close operators bind, from the loosest on (chapter 4.1.6 of PostgreSQL's manual).
const (
	bindOr = iota + 1
	bindAnd
	bindNot
	bindIs
	bindCompare
	bindIn // BETWEEN, IN, LIKE
	bindOther
	bindSum
	bindProduct
	bindPower
	bindZone // AT TIME ZONE
	bindSign
	bindCast
)

func (p *parser) exprs() (list []Expr) {
	for {
		list = append(list, p.expr())
		if !p.takes(",") {
			return list
		}
	}
}

func (p *parser) expr() Expr { return p.above(bindOr) }

// above reads an expression whose operators bind at least so close.
func (p *parser) above(least int) Expr {
	defer p.deeper()()
	beside := p.height
	p.height = 0
	defer func() { p.height = max(p.height, beside) }()
	t := p.peek()
	var x Expr
	switch {
	case least <= bindNot && p.takes("not"):
		x = &Unary{"not", p.above(bindNot), t.at}
	case p.takes("-"), p.takes("+"):
		x = p.signed(t)
	case t.kind == operator && strings.Contains("~ @ |/ ||/ !!", t.text) && t.text != "|":
		p.next()
		x = &Unary{t.text, p.above(bindOther), t.at}
	default:
		x = p.postfix(p.primary())
	}
	for {
		y := p.infix(x, least)
		if y == nil {
			return x
		}
		x = p.collations.follow(y)
		p.taller()
	}
}

// signed reads what stands behind a sign. A number gets it at once, so that the least one can be written.
func (p *parser) signed(sign token) Expr {
	if n := p.peek(); n.kind == number && sign.text == "-" && p.ahead(1).text != "::" && p.ahead(1).text != "^" {
		p.next()
		return &Const{NumberConst, "-" + n.text, sign.at, false}
	}
	return &Unary{sign.text, p.above(bindSign), sign.at}
}

// postfix reads ::type, [i], .name and COLLATE.
func (p *parser) postfix(x Expr) Expr {
	for ; ; p.taller() {
		p.collations.follow(x)
		t := p.peek()
		switch {
		case p.takes("::"):
			x = castOf(x, p.typeName(), t.at)
		case p.takes("."):
			if p.takes("*") {
				return &Field{x, "*", t.at, false}
			}
			x = &Field{x, p.label(), t.at, false}
		case p.takes("["):
			x = p.subscript(x, t.at)
		case p.takes("collate"):
			p.collations.collate(x, p.collation(t.at))
		default:
			return x
		}
	}
}

// infix reads an operator that binds closely enough, with what stands behind it; nil: there is none.
func (p *parser) infix(x Expr, least int) Expr {
	t := p.peek()
	binary := func(op string, bind int) Expr {
		if bind < least {
			return nil
		}
		p.next()
		return &Binary{Op: op, L: x, R: p.above(bind + 1), At: t.at}
	}
	if t.kind == word {
		return p.infixWord(x, least)
	}
	if t.kind != operator {
		return nil
	}
	if p.ahead(1).kind == word && (p.ahead(1).text == "any" || p.ahead(1).text == "some" || p.ahead(1).text == "all") && p.ahead(2).text == "(" && least <= bindCompare {
		return p.quantified(x, p.next())
	}
	switch t.text {
	case "=", "<", ">", "<=", ">=", "<>":
		return binary(t.text, bindCompare)
	case "+", "-":
		return binary(t.text, bindSum)
	case "*", "/", "%":
		return binary(t.text, bindProduct)
	case "^":
		return binary(t.text, bindPower)
	case "::":
		return nil
	}
	return binary(t.text, bindOther)
}

func (p *parser) quantified(x Expr, op token) Expr {
	q := &Quantified{Op: op.text, L: x, All: p.next().text == "all", At: op.at}
	p.want("(")
	if p.is("select") || p.is("values") || p.is("with") {
		q.Query = p.query()
	} else {
		q.R = p.expr()
	}
	p.want(")")
	return q
}

func (p *parser) infixWord(x Expr, least int) Expr {
	t := p.peek()
	switch t.text {
	case "or":
		if least <= bindOr {
			p.next()
			return &Binary{Op: "or", L: x, R: p.above(bindOr + 1), At: t.at}
		}
	case "and":
		if least <= bindAnd {
			p.next()
			return &Binary{Op: "and", L: x, R: p.above(bindAnd + 1), At: t.at}
		}
	case "overlaps":
		if l, ok := x.(*Row); ok && p.ahead(1).text == "(" {
			p.next()
			r, ok := p.primary().(*Row)
			if !ok || len(l.List) != 2 || len(r.List) != 2 {
				panic(wrongAt(p.text, t.at, sqlstate.Syntax, "each side of OVERLAPS must have two values"))
			}
			return &Call{Name: Name{Name: "overlaps", At: t.at}, Args: slices.Concat(l.List, r.List), At: t.at}
		}
	case "at":
		if least <= bindZone && p.takes("at time zone") {
			return &Call{Name: Name{Name: "timezone", At: t.at}, Args: []Expr{p.above(bindZone + 1), x}, At: t.at}
		}
	case "isnull", "notnull":
		if least <= bindIs {
			p.next()
			return &Is{x, "null", t.text == "notnull"}
		}
	case "is":
		if least <= bindIs {
			p.next()
			not := p.takes("not")
			if p.takes("distinct from") {
				op := "is distinct from"
				if not {
					op = "is not distinct from"
				}
				return &Binary{Op: op, L: x, R: p.above(bindIs + 1), At: t.at}
			}
			what := p.next()
			if what.text != "null" && what.text != "true" && what.text != "false" && what.text != "unknown" {
				p.at--
				p.fail(what)
			}
			return &Is{x, what.text, not}
		}
	case "not", "between", "in", "like", "ilike", "similar":
		if least <= bindIn {
			return p.membership(x)
		}
	case "operator":
		if least <= bindOther && p.ahead(1).text == "(" {
			p.next()
			p.want("(")
			for p.peek().kind == word {
				p.next()
				p.want(".")
			}
			op := p.next()
			p.want(")")
			if p.is("any (") || p.is("all (") || p.is("some (") {
				return p.quantified(x, op)
			}
			return &Binary{Op: op.text, L: x, R: p.above(bindOther + 1), At: t.at}
		}
	}
	return nil
}

// membership reads [NOT] BETWEEN, IN, LIKE and their like.
func (p *parser) membership(x Expr) Expr {
	t := p.peek()
	not := p.takes("not")
	switch {
	case p.takes("between"):
		b := &Between{X: x, Not: not, Symmetric: p.takes("symmetric"), At: t.at}
		p.takes("asymmetric")
		b.Low = p.above(bindIn + 1)
		p.want("and")
		b.High = p.above(bindIn + 1)
		return b
	case p.takes("in"):
		in := &In{X: x, Not: not, At: t.at}
		p.want("(")
		if p.is("select") || p.is("values") || p.is("with") || p.is("(") && p.queryAhead() {
			in.Query = p.query()
		} else {
			in.List = p.exprs()
		}
		p.want(")")
		return in
	case p.is("like"), p.is("ilike"):
		if next := p.ahead(1).text; p.ahead(1).kind == word && (next == "any" || next == "some" || next == "all") {
			op := p.next()
			op.text = map[bool]string{true: "!"}[not] + map[string]string{"like": "~~", "ilike": "~~*"}[op.text]
			return p.quantified(x, op)
		}
		op := p.next().text
		var y Expr = &Binary{Op: op, L: x, R: p.above(bindIn + 1), At: t.at}
		if p.takes("escape") {
			y = &Call{Name: Name{Name: op + "_escape"}, Args: []Expr{x, y.(*Binary).R, p.above(bindIn + 1)}, At: t.at}
		}
		if not {
			return &Unary{"not", y, t.at}
		}
		return y
	case p.takes("similar to"):
		call := &Call{Name: Name{Name: "similar_to"}, Args: []Expr{x, p.above(bindIn + 1)}, At: t.at}
		if p.takes("escape") {
			call.Args = append(call.Args, p.above(bindIn+1))
		}
		if not {
			return &Unary{"not", call, t.at}
		}
		return call
	}
	p.fail(p.peek())
	return nil
}

// primary reads what has no operator.
func (p *parser) primary() Expr {
	t := p.next()
	switch t.kind {
	case number:
		return &Const{NumberConst, t.text, t.at, false}
	case literal:
		return &Const{StringConst, t.text, t.at, false}
	case param:
		n, err := strconv.Atoi(t.text)
		if err != nil || n < 1 || n > 65535 {
			panic(wrongAt(p.text, t.at, sqlstate.UndefinedParameter, "there is no parameter $%s", t.text))
		}
		p.noteParam(n, t.at)
		return &Param{N: n, At: t.at}
	case punctuation:
		if t.text == "(" {
			return p.parentheses(t)
		}
	case word:
		if x := p.keyword(t); x != nil {
			return x
		}
	}
	p.at--
	if t.kind == end {
		p.at++
	}
	if t.kind != quoted && (t.kind != word || reserved[t.text]) {
		p.fail(t)
	}
	if x := p.typedLiteral(); x != nil {
		return x
	}
	if p.ahead(1).text == "." && p.ahead(2).text == "*" && p.ahead(2).kind == operator {
		p.next()
		return &Column{Name: Name{Name: t.text, At: t.at}}
	}
	n := p.qualified()
	if p.takes("(") {
		if n.Name == "gen_random_uuid" || strings.HasPrefix(n.Name, "uuid_") { // extensions put these into any schema
			n.Schema = ""
		}
		return p.over(p.call(n))
	}
	if s := p.peek(); s.kind == literal { // mood 'happy'
		p.next()
		return &Cast{&Const{StringConst, s.text, s.at, false}, UserType(n), t.at, false}
	}
	return &Column{Name: n}
}

// parentheses reads a query, a row or an expression.
func (p *parser) parentheses(t token) Expr {
	if p.is("select") || p.is("values") || p.is("with") || p.is("(") && p.queryAhead() {
		at := p.at
		q := p.query()
		if p.takes(")") {
			return &Scalar{q, t.at, false}
		}
		p.at = at // it was an operand: ((select 1) + 1)
	}
	x := p.expr()
	if !p.takes(",") {
		p.want(")")
		return x
	}
	r := &Row{List: append([]Expr{x}, p.exprs()...), At: t.at}
	p.want(")")
	return r
}

// keyword reads what begins with a word of the grammar; nil: the word is a name.
func (p *parser) keyword(t token) Expr {
	switch t.text {
	case "null":
		return &Const{Kind: NullConst, At: t.at}
	case "true", "false":
		return &Const{BoolConst, t.text, t.at, false}
	case "case":
		return p.cases(t)
	case "default":
		return &Default{t.at}
	case "current_timestamp", "current_date", "localtimestamp", "localtime", "current_user", "session_user", "current_role", "user", "current_catalog", "current_schema":
		now := &Call{Name: Name{Name: t.text, At: t.at}, At: t.at}
		if p.takes("( )") {
			return now
		}
		kind := types.Of(types.TimestampTZ)
		switch t.text {
		case "localtimestamp":
			kind = types.Of(types.Timestamp)
		case "localtime":
			kind = types.Of(types.Time64)
		}
		if kind.Mod = p.digits(); kind.Mod > 0 {
			return &Cast{X: now, Type: kind, At: t.at}
		}
		return now
	case "current_time":
		p.refuse(t.at, "current_time, which has type time with time zone,")
	case "exists":
		if p.takes("(") {
			q := p.query()
			p.want(")")
			return &Exists{q}
		}
	case "array":
		if p.is("[") {
			return p.array(t.at)
		}
		p.want("(")
		q := p.query()
		p.want(")")
		return &ArrayQuery{q, t.at}
	case "row":
		if p.takes("(") {
			r := &Row{List: p.exprs(), At: t.at, Explicit: true}
			p.want(")")
			return r
		}
	case "cast":
		p.want("(")
		x := p.expr()
		p.want("as")
		c := castOf(x, p.typeName(), t.at)
		p.want(")")
		return c
	case "extract", "substring", "position", "trim", "overlay":
		if p.is("(") {
			return p.spelledOut(t)
		}
	}
	return nil
}

func (p *parser) cases(t token) Expr {
	c := &Case{At: t.at}
	if !p.is("when") {
		c.X = p.expr()
	}
	for p.takes("when") {
		w := When{If: p.expr()}
		p.want("then")
		w.Then = p.expr()
		c.When = append(c.When, w)
	}
	if len(c.When) == 0 {
		p.fail(p.peek())
	}
	if p.takes("else") {
		c.Else = p.expr()
	}
	p.want("end")
	return c
}

// spelledOut reads functions whose arguments have words between them.
func (p *parser) spelledOut(t token) Expr {
	p.want("(")
	c := &Call{Name: Name{Name: t.text, At: t.at}, At: t.at}
	switch t.text {
	case "extract":
		field := p.next()
		p.want("from")
		c.Args = []Expr{&Const{StringConst, field.text, field.at, false}, p.expr()}
	case "position":
		needle := p.above(bindIn + 1)
		p.want("in")
		c.Args = []Expr{p.expr(), needle}
		c.Name.Name = "strpos"
	case "trim":
		c.Name.Name = "btrim"
		switch {
		case p.takes("leading"):
			c.Name.Name = "ltrim"
		case p.takes("trailing"):
			c.Name.Name = "rtrim"
		default:
			p.takes("both")
		}
		var chars Expr
		if !p.takes("from") {
			chars = p.expr()
			if !p.takes("from") {
				c.Args = []Expr{chars}
				if p.takes(",") {
					c.Args = append(c.Args, p.exprs()...)
				}
				break
			}
		}
		c.Args = []Expr{p.expr()}
		if chars != nil {
			c.Args = append(c.Args, chars)
		}
	case "substring", "overlay":
		c.Args = []Expr{p.expr()}
		if p.is("for") { // from the beginning
			c.Args = append(c.Args, &Const{NumberConst, "1", t.at, false})
		}
		for p.takes("from") || p.takes("for") || p.takes(",") || p.takes("placing") {
			c.Args = append(c.Args, p.expr())
		}
	}
	p.want(")")
	return c
}

// call reads the arguments of a function, behind the opening parenthesis.
func (p *parser) call(name Name) *Call {
	c := &Call{Name: name, At: name.At}
	switch {
	case p.takes("*"):
		c.Star = true
	case !p.is(")"):
		c.Distinct = p.takes("distinct")
		p.takes("all")
		p.arguments(c)
		if p.takes("order by") {
			c.Order = p.order()
		}
	}
	p.want(")")
	return c
}

// arguments reads those of a function. Behind one that has a name, as in days => 7, all have one.
func (p *parser) arguments(c *Call) {
	for {
		t := p.peek()
		if p.is("variadic") {
			p.refuse(t.at, "VARIADIC")
		}
		if op := p.ahead(1); op.kind == operator && (op.text == "=>" || op.text == ":=") {
			if c.Name.Name != "make_interval" {
				p.refuse(t.at, "a named argument for function "+c.Name.Name)
			}
			name := p.name()
			p.next()
			if slices.Contains(c.Names, name) {
				panic(wrongAt(p.text, t.at, sqlstate.Syntax, "argument name %q used more than once", name))
			}
			c.Names = append(slices.Grow(c.Names, len(c.Args))[:len(c.Args)], name)
		} else if c.Names != nil {
			panic(wrongAt(p.text, t.at, sqlstate.Syntax, "positional argument cannot follow named argument"))
		}
		c.Args = append(c.Args, p.expr())
		if !p.takes(",") {
			return
		}
	}
}

// over reads FILTER and OVER.
func (p *parser) over(c *Call) Expr {
	if p.takes("within group") {
		p.want("( order by")
		c.Order, c.Within = p.order(), true
		p.want(")")
	}
	if p.takes("filter") {
		p.want("(")
		p.want("where")
		c.Filter = p.expr()
		p.want(")")
	}
	if p.takes("over") {
		if p.is("(") {
			c.Over = p.window()
		} else {
			c.Over = &Window{Name: p.name()}
		}
	}
	return c
}
