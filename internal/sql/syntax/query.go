package syntax

import (
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
)

// query reads a query with WITH, ORDER BY and LIMIT.
func (p *parser) query() *Query {
	defer p.deeper()()
	q := &Query{At: p.peek().at}
	p.with(q, false)
	q.Body = p.unions()
	p.tail(q)
	return q
}

// with reads the queries that stand before another one. Where changes is set there may be statements that change rows.
func (p *parser) with(q *Query, changes bool) {
	if !p.takes("with") {
		return
	}
	q.Recursive = p.takes("recursive")
	for {
		c := CTE{At: p.peek().at, Name: p.name()}
		if p.is("(") {
			c.Columns = p.names()
		}
		p.want("as")
		if c.Materialized = p.takes("materialized"); !c.Materialized {
			p.takes("not materialized")
		}
		p.want("(")
		switch at := p.peek().at; {
		case p.is("insert"), p.is("update"), p.is("delete"):
			if c.Change = p.statement(); !changes {
				panic(wrongAt(p.text, at, sqlstate.FeatureNotSupported, "WITH clause containing a data-modifying statement must be at the top level"))
			}
		default:
			c.Query = p.query()
		}
		p.want(")")
		if t := p.peek(); p.is("search") || p.is("cycle") {
			p.refuse(t.at, strings.ToUpper(t.text)+" in a recursive query")
		}
		if q.With = append(q.With, c); !p.takes(",") {
			return
		}
	}
}

// changeWith reads a statement that changes rows, and the queries before it; nil: it is a query.
func (p *parser) changeWith() Statement {
	from := p.at
	before := &Query{At: p.peek().at}
	p.with(before, true)
	if slices.ContainsFunc(before.With, func(c CTE) bool { return c.Change != nil }) {
		at := p.peek().at
		if !p.is("select") && !p.is("values") && !p.is("(") && !p.is("insert") && !p.is("update") && !p.is("delete") {
			p.fail(p.peek())
		}
		c := &Chain{before, p.statement()}
		if _, is := c.Then.(*CreateTableAs); is {
			p.refuse(at, "SELECT INTO after a WITH that changes rows")
		}
		return c
	}
	switch {
	case p.takes("insert"):
		s := p.insert().(*Insert)
		if readAfterChange(s, before.With) || s.Query != nil && (s.Query.With != nil || isValues(s.Query)) {
			return &Chain{before, s}
		}
		if s.Query != nil {
			s.Query.With, s.Query.Recursive = before.With, before.Recursive
		}
		return s
	case p.takes("update"):
		s := p.update().(*Update)
		if readAfterChange(s, before.With) {
			return &Chain{before, s}
		}
		s.With = before
		return s
	case p.takes("delete"):
		s := p.delete().(*Delete)
		if readAfterChange(s, before.With) {
			return &Chain{before, s}
		}
		s.With = before
		return s
	}
	p.at = from
	return nil
}

func isValues(q *Query) bool {
	_, is := q.Body.(*Values)
	return is
}

// tail reads ORDER BY, LIMIT, OFFSET and FETCH.
func (p *parser) tail(q *Query) {
	if p.takes("order by") {
		q.Order = p.order()
	}
	for {
		switch {
		case q.Limit != nil && (p.is("limit") || p.is("fetch")), q.Offset != nil && p.is("offset"):
			p.fail(p.peek())
		case p.takes("limit"):
			if !p.takes("all") {
				q.Limit = p.expr()
			}
		case p.takes("offset"):
			q.Offset = p.expr()
			_ = p.takes("rows") || p.takes("row")
		case p.takes("fetch"):
			_ = p.takes("first") || p.takes("next")
			sign := p.peek()
			switch {
			case p.is("row"), p.is("rows"):
				q.Limit = &Const{Kind: NumberConst, Text: "1"}
			case p.takes("-"), p.takes("+"):
				q.Limit = p.signed(sign)
			default:
				q.Limit = p.primary()
			}
			_ = p.takes("rows") || p.takes("row")
			if q.Ties = p.takes("with ties"); !q.Ties {
				p.want("only")
			} else if q.Order == nil {
				panic(wrongAt(p.text, sign.at, sqlstate.Syntax, "WITH TIES cannot be specified without ORDER BY clause"))
			}
		case p.is("for update"), p.is("for share"), p.is("for no"), p.is("for key"):
			q.Locks = append(q.Locks, p.locking())
		default:
			return
		}
	}
}

func (p *parser) order() (list []Order) {
	for {
		o := Order{Expr: p.expr()}
		switch {
		case p.takes("desc"), p.takes("using >"):
			o.Desc = true
		default:
			_ = p.takes("asc") || p.takes("using <")
		}
		if p.takes("nulls") {
			o.Nulls = p.label()
			if o.Nulls != "first" && o.Nulls != "last" {
				p.fail(p.peek())
			}
		}
		row, ok := o.Expr.(*Row)
		if !ok {
			row = &Row{List: []Expr{o.Expr}}
		}
		for _, x := range row.List { // rows have the order of what is in them
			p.collations.end(x)
			list = append(list, Order{x, o.Desc, o.Nulls})
		}
		if !p.takes(",") {
			return list
		}
	}
}

// unions reads queries that are combined: INTERSECT binds closer than UNION and EXCEPT.
func (p *parser) unions() Body {
	left := p.intersections()
	for n := 0; p.is("union") || p.is("except"); n++ {
		p.chained(10 * n) // each of them is a query
		left = p.combine(left, p.intersections)
	}
	return left
}

func (p *parser) intersections() Body {
	left := p.operand()
	for n := 0; p.is("intersect"); n++ {
		p.chained(10 * n)
		left = p.combine(left, p.operand)
	}
	return left
}

func (p *parser) combine(left Body, right func() Body) Body {
	t := p.next()
	s := &SetOp{Op: t.text, At: t.at, Left: asQuery(left)}
	if p.takes("all") {
		s.All = true
	} else {
		p.takes("distinct")
	}
	s.Right = asQuery(right())
	return s
}

func asQuery(b Body) *Query {
	if q, ok := b.(*Query); ok {
		return q
	}
	return &Query{Body: b}
}

// operand reads a SELECT, VALUES, TABLE or a query in parentheses, which may have an order of its own.
func (p *parser) operand() Body {
	t := p.peek()
	switch {
	case p.takes("("):
		q := p.query()
		p.want(")")
		return q
	case p.takes("values"):
		v := &Values{At: t.at}
		for width := 1; ; width = len(v.Rows[0]) {
			p.want("(")
			v.Rows = append(v.Rows, p.row(width))
			p.want(")")
			if !p.takes(",") {
				return v
			}
		}
	case p.takes("table"):
		r := &TableRef{Name: p.qualified()}
		r.At = p.extent(r.Name.At, p.peek().at)
		return &Select{At: t.at, Items: []Item{{Star: true, At: t.at}}, From: []From{r}}
	case p.takes("select"):
		return p.selection(t.at)
	}
	p.fail(t)
	return nil
}

func (p *parser) selection(at int) *Select {
	s := &Select{At: at}
	if p.takes("distinct") {
		if s.Distinct = !p.takes("on"); !s.Distinct {
			p.want("(")
			s.DistinctOn = p.exprs()
			p.want(")")
		}
	} else {
		p.takes("all")
	}
	if t := p.peek(); t.kind != end && !p.is("from") && !p.is(")") && !p.is(";") && !p.is("where") && !p.is("union") && !p.is("intersect") && !p.is("except") {
		s.Items = p.items()
	}
	if p.takes("into") {
		temporary := p.takes("temp") || p.takes("temporary")
		p.takes("unlogged")
		p.takes("table")
		name := p.qualified()
		if temporary && name.Schema != "" && name.Schema != "pg_temp" {
			panic(wrongAt(p.text, name.At, sqlstate.BadTableDefinition, "cannot create temporary relation in non-temporary schema"))
		}
		if temporary {
			name.Schema = "pg_temp"
		}
		s.Into = &name
	}
	if p.takes("from") {
		s.From = p.from()
	}
	if p.takes("where") {
		s.Where = p.expr()
	}
	if p.takes("group by") {
		if s.GroupDistinct = p.takes("distinct"); !s.GroupDistinct {
			p.takes("all")
		}
		s.Group = p.groups()
		p.collations.end(s.Group...)
	}
	if p.takes("having") {
		s.Having = p.expr()
	}
	if p.takes("window") {
		for {
			name := p.name()
			p.want("as")
			w := p.window()
			w.Name = name
			s.Windows = append(s.Windows, *w)
			if !p.takes(",") {
				break
			}
		}
	}
	return s
}

// groups reads what stands in GROUP BY, or in GROUPING SETS.
func (p *parser) groups() (list []Expr) {
	for {
		t := p.peek()
		switch {
		case p.takes("( )"):
			list = append(list, &Row{At: t.at})
		case p.takes("rollup ("), p.takes("cube ("):
			list = append(list, &Grouping{t.text, p.exprs(), t.at})
			p.want(")")
		case p.takes("grouping sets ("):
			list = append(list, &Grouping{"sets", p.groups(), t.at})
			p.want(")")
		default:
			list = append(list, p.expr())
		}
		if !p.takes(",") {
			return list
		}
	}
}

func (p *parser) from() (list []From) {
	for {
		list = append(list, p.joined())
		if !p.takes(",") {
			return list
		}
	}
}

// joined reads a table and what is joined to it, from left to right.
func (p *parser) joined() From {
	defer p.deeper()()
	return p.joins(p.table())
}

func (p *parser) joins(left From) From {
	defer p.deeper()()
	for n := 0; ; n++ {
		p.chained(n)
		j := &Join{Kind: "inner", Left: left, At: p.peek().at}
		switch {
		case p.takes("cross join"):
			j.Kind, j.Right = "cross", p.table()
			left = j
			continue
		case p.takes("natural"):
			j.Natural = true
		}
		switch {
		case p.takes("join"), p.takes("inner join"):
		case p.is("left"), p.is("right"), p.is("full"):
			j.Kind = p.next().text
			p.takes("outer")
			p.want("join")
		default:
			if j.Natural {
				p.fail(p.peek())
			}
			return left
		}
		j.Right = p.table()
		if !j.Natural && !p.is("on") && !p.is("using") { // the condition stands behind other joins, which are its right side
			j.Right = p.joins(j.Right)
		}
		switch {
		case j.Natural:
		case p.takes("on"):
			j.On = p.expr()
		case p.is("using"):
			p.next()
			if j.Using = p.names(); p.is("as") {
				p.refuse(p.peek().at, "an alias for the columns of USING")
			}
		default:
			p.fail(p.peek())
		}
		left = j
	}
}

// table reads what stands between commas and joins.
func (p *parser) table() From {
	t := p.peek()
	lateral := p.takes("lateral")
	if p.takes("(") {
		if p.is("select") || p.is("with") || p.is("values") || p.is("(") && p.queryAhead() || p.is("table") {
			s := &SubQuery{At: t.at, Lateral: lateral, Query: p.query()}
			p.want(")")
			p.noAsOf("a subquery")
			s.Alias, s.Columns = p.alias()
			p.noAsOf("a subquery")
			if s.Alias == "" {
				panic(wrongAt(p.text, t.at, sqlstate.Syntax, "subquery in FROM must have an alias"))
			}
			return s
		}
		f := p.joined()
		p.want(")")
		j, ok := f.(*Join)
		if !ok {
			p.at--
			p.fail(p.peek())
		}
		p.noAsOf("a join")
		if j.Alias == "" {
			j.Alias, j.Columns = p.alias()
		}
		p.noAsOf("a join")
		return j
	}
	if p.is("rows from (") {
		p.refuse(t.at, "ROWS FROM")
	}
	p.takes("only")
	name := p.qualified()
	if p.takes("(") {
		f := &FuncRef{Call: p.call(name)}
		p.collations.follow(f.Call)
		f.Ordinal = p.takes("with ordinality")
		p.noAsOf("a function")
		alias := p.peek().at
		p.definedAs(f)
		f.At = p.extent(t.at, alias)
		p.noAsOf("a function")
		return f
	}
	p.takes("*")
	r := &TableRef{Name: name}
	p.asOf(r)
	alias := p.peek().at
	r.Alias, r.Columns = p.alias()
	r.At = p.extent(t.at, alias)
	if r.AsOf == nil {
		p.asOf(r)
	}
	if r.At.End = p.peek().at; p.takes("tablesample") {
		return p.sample(r, t.at)
	}
	return r
}

// extent returns the extent of a table whose alias was just read.
func (p *parser) extent(start, alias int) Extent {
	return Extent{Start: start, End: p.peek().at, Alias: alias, AliasEnd: p.peek().at}
}

// definedAs reads a function's alias. It may say the columns: AS t(id int, name text).
func (p *parser) definedAs(f *FuncRef) {
	if !p.takes("as (") {
		if f.Alias = p.aliasName(); f.Alias == "" || !p.is("(") {
			return
		}
		if t := p.ahead(2); t.text == "," || t.text == ")" {
			f.Columns = p.names()
			return
		}
		p.next()
	}
	if f.Ordinal {
		panic(wrongAt(p.text, f.Call.At, sqlstate.Syntax, "WITH ORDINALITY cannot be used with a column definition list"))
	}
	for {
		f.Columns, f.Types = append(f.Columns, p.name()), append(f.Types, p.typeName())
		if !p.takes(",") {
			break
		}
	}
	p.want(")")
}

// sample reads how many percent of a table's rows are wanted. It is a query that keeps each row by chance.
func (p *parser) sample(r *TableRef, at int) From {
	if !p.takes("system") && !p.takes("bernoulli") {
		p.refuse(p.peek().at, "this TABLESAMPLE method")
	}
	p.want("(")
	part := &Binary{Op: "/", L: p.expr(), R: &Const{NumberConst, "100.0", at, false}, At: at}
	p.want(")")
	if p.is("repeatable") {
		p.refuse(p.peek().at, "REPEATABLE")
	}
	s := &SubQuery{At: at, Alias: r.Alias, Columns: r.Columns}
	if s.Alias == "" {
		s.Alias, s.Of = r.Name.Name, &r.Name
	}
	r.Alias, r.Columns = "", nil
	r.At.End, r.At.Sampled = p.peek().at, true
	chance := &Call{Name: Name{Name: "random", At: at}, At: at}
	s.Query = &Query{At: at, Body: &Select{At: at, Items: []Item{{Star: true, At: at}}, From: []From{r}, Where: &Binary{Op: "<", L: chance, R: part, At: at}}}
	return s
}

// queryAhead reports whether the parentheses that follow begin a query, and not a join or an expression whose first
// operand is a query, as in ((SELECT 1) + 1).
func (p *parser) queryAhead() bool {
	is := func(n int, mark string) bool { return p.ahead(n).kind == punctuation && p.ahead(n).text == mark }
	n := 0
	for is(n, "(") {
		n++
	}
	if t := p.ahead(n); t.kind != word || t.text != "select" && t.text != "with" && t.text != "values" && t.text != "table" {
		return false
	}
	for open, depth := n, n; open > 0 && p.ahead(n).kind != end; n++ { // open counts the leading parentheses that are left
		if is(n, "(") {
			depth++
		}
		if !is(n, ")") {
			continue
		}
		if depth--; depth < open {
			open = depth
			if t := p.ahead(n + 1); !is(n+1, ")") && (t.kind != word || !afterQuery[t.text]) {
				return false
			}
		}
	}
	return true
}

// afterQuery are the words with which a query continues after a part of it in parentheses.
var afterQuery = wordSet("union intersect except order limit offset fetch for")

// row reads the expressions of one row of VALUES. A literal alone need not go through all levels of operators.
func (p *parser) row(width int) []Expr {
	list := make([]Expr, 0, width)
	for {
		t, after := p.peek(), p.ahead(1)
		if alone := after.kind == punctuation && (after.text == "," || after.text == ")"); alone && (t.kind == number || t.kind == literal || t.kind == param) {
			list = append(list, p.primary())
		} else {
			list = append(list, p.expr())
		}
		if !p.takes(",") {
			return list
		}
	}
}

// asOf reads FOR SYSTEM_TIME with a position or a period, or AS OF SYSTEM TIME X.
func (p *parser) asOf(r *TableRef) {
	switch closed := p.is("for system_time between"); {
	case p.takes("for system_time as of"), p.takes("as of system time"):
		r.AsOf = p.above(bindOther)
	case p.takes("for system_time all"):
		r.AsOf = &Period{}
	case p.takes("for system_time between"), p.takes("for system_time from"):
		if p.is("symmetric") {
			p.refuse(p.peek().at, "FOR SYSTEM_TIME BETWEEN SYMMETRIC")
		}
		_ = closed && p.takes("asymmetric")
		from := p.above(bindOther)
		p.want(map[bool]string{true: "and", false: "to"}[closed])
		r.AsOf = &Period{From: from, To: p.above(bindOther), Closed: closed}
	}
}

// noAsOf refuses AS OF after something that is not the name of a table or view.
func (p *parser) noAsOf(what string) {
	if p.is("for system_time") || p.is("as of system time") {
		panic(wrongAt(p.text, p.peek().at, sqlstate.FeatureNotSupported, "AS OF is not supported on %s; put it after the name of each table or view", what))
	}
}

// window reads (PARTITION BY … ORDER BY … frame).
func (p *parser) window() *Window {
	w := &Window{}
	p.want("(")
	if t := p.peek(); t.kind == quoted || t.kind == word && !reserved[t.text] && t.text != "partition" && t.text != "rows" && t.text != "range" && t.text != "groups" {
		w.Name = p.name()
		w.Base = w.Name
	}
	if p.takes("partition by") {
		w.Partition = p.exprs()
	}
	if p.takes("order by") {
		w.Order = p.order()
	}
	if p.is("rows") || p.is("range") || p.is("groups") {
		w.Frame = p.next().text
		for !p.is(")") {
			if len(w.Frame) > maxFrame {
				p.fail(p.peek())
			}
			if p.is("between") || p.is("and") || p.is("unbounded") || p.is("current row") || p.is("row") || p.is("preceding") || p.is("following") ||
				p.is("exclude") || p.is("no others") || p.is("others") || p.is("ties") || p.is("group") {
				w.Frame += " " + p.next().text
				continue
			}
			w.Frame += " ?"
			w.Offsets = append(w.Offsets, p.above(bindIn+1))
		}
	}
	p.want(")")
	return w
}
