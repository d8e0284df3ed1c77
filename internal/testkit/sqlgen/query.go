package sqlgen

import (
	"strconv"
	"strings"
)

// output is the select list of a query.
type output struct {
	items   []*Node
	columns scope
}

func (o *output) add(n *Node, family string) {
	name := "o" + strconv.Itoa(len(o.items)+1)
	o.items, o.columns = append(o.items, seq(n, " AS ", name)), append(o.columns, column{name: name, family: family})
}

// statement returns a query that is a whole statement.
func (g *generator) statement() *Node {
	switch n := g.IntN(100); {
	case n < 12:
		return g.lookup()
	case n < 14 && !g.large():
		return g.starJoin()
	case n < 20:
		return g.with()
	case n < 60:
		return g.probe()
	case n < 64:
		return g.wideTotal()
	}
	q, _ := g.query(nil, pick(g, 0, 1, 1, 2), true)
	return q
}

// namedQuery returns a query of at most two tables under a name.
func (g *generator) namedQuery(name string) (*Node, named) {
	defer func(room int) { g.room = room }(g.room)
	most := min(g.room/2, 2)
	g.room = most
	q, s := g.query(nil, 1, false)
	return q, named{name, s, most - g.room}
}

func (g *generator) with() *Node {
	body, w := g.namedQuery("w")
	head := seq("WITH w AS ", optional(pick(g, "", "MATERIALIZED ")), "(", body, ") ")
	if g.percent(20) && !g.large() {
		t := pick(g, g.tables...)
		w = named{"w", scope{{name: "id", family: "int"}}, 1}
		head = seq("WITH RECURSIVE w (id) AS (SELECT 1 UNION SELECT step.id FROM w JOIN ", t.name, " AS step ON ",
			g.link(t.columns.aliased("step"), w.columns.aliased("w"), false), ") ")
	}
	defer func(views []named, share int) { g.named, g.namedShare = views, share }(g.named, g.namedShare)
	g.named, g.namedShare = []named{w}, 60
	q, _ := g.query(nil, 1, true)
	return as(roleQuery, optional(head), q)
}

// query returns a query and its columns. Its WHERE uses outer, if that is not nil. top is true for a whole statement.
func (g *generator) query(outer scope, depth int, top bool) (*Node, scope) {
	tables := pick(g, 1, 1, 2)
	if top {
		tables = pick(g, 1, 1, 2, 2, 2, 3, 3, 4)
	}
	from, s := g.from(outer, tables, depth)
	rest := seq(" FROM ", from)
	if outer != nil {
		rest = seq(rest, optional(" WHERE ", g.link(s, outer, false)))
	} else if g.room > 0 && g.percent(8) {
		more, added := g.from(nil, pick(g, 1, 1, 2), depth)
		rest, s = seq(rest, optional(", ", more), " WHERE ", g.link(added, s, false)), append(s, added...)
	} else if g.percent(65) {
		rest = seq(rest, optional(" WHERE ", g.condition(s, pick(g, depth, 1))))
	}
	o := &output{}
	q := g.selection(o, s, rest)
	if g.room > 0 && g.percent(12) {
		q = g.combined(q, o.columns)
	}
	if g.percent(25) {
		q = as(roleQuery, q, g.order(o.columns, top))
	}
	return q, o.columns
}

// selection fills a select list, and returns the SELECT. rest is its FROM and WHERE.
func (g *generator) selection(o *output, s scope, rest *Node) *Node {
	n := g.IntN(100)
	for range 1 + g.IntN(3) {
		switch c := g.anyColumn(s); {
		case n < 10:
			family := g.aggregatable(s)
			o.add(g.aggregate(s, family), family)
		case n < 17:
			o.add(c.node(), c.family)
		case g.percent(5):
			o.add(g.literal(c.family), c.family)
		default:
			o.add(g.expression(s, c.family, pick(g, 0, 1, 2)), c.family)
		}
	}
	head := seq("SELECT ")
	switch {
	case n < 10:
	case n < 14 && len(s.stored()) == len(s):
		// PostgreSQL 15 confuses equal expressions in grouping sets, and may then also skip a sort that it needs.
		rest = seq(rest, g.grouping(o, s, true))
		before, after := either(seq(), seq("SELECT * FROM (WITH m AS MATERIALIZED (")), either(seq(), seq(") TABLE m) AS m"))
		return as(roleQuery, before, head, list(o.items...), rest, after)
	case n < 25:
		rest = seq(rest, g.grouping(o, s, false))
	case n < 35:
		head = seq(head, optional("DISTINCT "))
	case n < 38:
		return as(roleQuery, "SELECT * FROM (SELECT DISTINCT ON (1) ", list(o.items...), rest, " ORDER BY ", ordinals(len(o.items)), ") AS ", g.alias())
	case n < 46:
		o.add(g.window(s))
	case n < 48:
		o.add(seq("unnest(", g.columnOf(s, "array"), ")"), "int")
	case n < 58:
		o.add(g.condition(s, 1), "bool")
	}
	return as(roleQuery, head, list(o.items...), rest)
}

func ordinals(n int) string {
	var all []string
	for i := range n {
		all = append(all, strconv.Itoa(i+1))
	}
	return strings.Join(all, ", ")
}

// grouping groups by the select list so far, and adds an aggregate to it.
func (g *generator) grouping(o *output, s scope, rollup bool) *Node {
	clause := seq(" GROUP BY ", ordinals(len(o.items)))
	if rollup {
		clause = seq(" GROUP BY ROLLUP (", ordinals(len(o.items)), ")")
	}
	family := g.aggregatable(s)
	o.add(g.aggregate(s, family), family)
	if g.percent(20) {
		return seq(clause, optional(" HAVING ", g.aggregate(s, family), g.operator(), g.literal(family)))
	}
	return clause
}

func (g *generator) combined(left *Node, columns scope) *Node {
	from, s := g.from(nil, 1, 0)
	o := &output{}
	for _, c := range columns {
		o.add(g.expression(s, g.narrower(c.family), 1), c.family)
	}
	right := as(roleQuery, "SELECT ", list(o.items...), " FROM ", from, pick(g, nil, optional(" WHERE ", g.condition(s, 0))))
	left, right = g.shuffled(left, right)
	return as(roleQuery, left, pick(g, " UNION ", " UNION ALL ", " UNION ALL ", " EXCEPT ", " EXCEPT ALL ", " INTERSECT ", " INTERSECT ALL "), right)
}

// order sorts by all columns, so that a LIMIT has one answer.
func (g *generator) order(columns scope, top bool) *Node {
	usual, parts, separator := g.direction(), []any{}, " ORDER BY "
	for _, c := range columns {
		parts, separator = append(parts, separator, c.name, pick(g, usual, usual, usual, g.direction())), ", "
	}
	limit := pick(g, "", " LIMIT 1", " LIMIT 3", " LIMIT 3 OFFSET 2", " LIMIT 10", " OFFSET 1", " FETCH FIRST 2 ROWS WITH TIES")
	return optional(seq(parts...), optional(limit), &Node{write: func(w *writer) { w.Sorted = w.Sorted || top }})
}

// lookup returns what applications ask most: some columns or totals of one table, by its keys and in their order.
func (g *generator) lookup() *Node {
	t := pick(g, g.tables...)
	from, s := g.withAlias(seq(t.name), t.columns)
	g.room = 0
	rest, word := seq(" FROM ", from), " WHERE "
	for range g.IntN(3) {
		c := g.anyColumn(s)
		test := truth(c.node(), g.operator(), g.given(c))
		if t.searches != nil && g.percent(50) {
			test = pick(g, t.searches...)(c.alias)
		}
		rest, word = seq(rest, word, test), " AND "
	}
	o := &output{}
	if t.keys == nil || g.percent(40) {
		for range 1 + g.IntN(2) {
			family := g.aggregatable(s)
			o.add(g.aggregate(s, family), family)
		}
		return as(roleQuery, "SELECT ", list(o.items...), rest)
	}
	for _, c := range pick(g, t.keys...).aliased(s[0].alias) {
		o.add(c.node(), c.family)
	}
	return as(roleQuery, "SELECT ", list(o.items...), rest, pick(g, nil, g.order(o.columns, true), g.order(o.columns, true)))
}

// wideTotal returns totals over most of a partial or expression index, if a table has one.
func (g *generator) wideTotal() *Node {
	t := pick(g, g.tables...)
	if t.wide == nil {
		return g.lookup()
	}
	from, s := g.withAlias(seq(t.name), t.columns)
	g.room--
	rest := seq(" FROM ", from, " WHERE ", truth(strings.ReplaceAll(pick(g, t.wide...), "@", s[0].alias+".")))
	if g.percent(40) {
		rest = seq(rest, optional(" AND ", g.condition(s, 1)))
	}
	o, c := &output{}, g.anyColumn(s)
	o.add(c.node(), c.family)
	rest = seq(rest, g.grouping(o, s, false))
	return as(roleQuery, "SELECT ", list(o.items...), rest)
}

// starJoin returns a total over four tables that are joined by their ids, to each other or to a function.
func (g *generator) starJoin() *Node {
	g.room = 0
	t := pick(g, g.tables...)
	from, s := g.withAlias(seq(t.name), t.columns)
	var centre scope
	if g.percent(30) {
		var call *Node
		call, centre = g.function(s)
		from = as(roleSource, from, " JOIN ", call, " ON ", truth(centre[0].node(), " = ", g.columnOf(s, "int")))
	}
	for range 3 {
		t := pick(g, g.tables...)
		right, added := g.withAlias(seq(t.name), t.columns)
		on := truth(added[0].node(), " = ", g.columnOf(s, "int"))
		if centre != nil {
			on = truth(added[0].node(), " = ", g.columnOf(centre, "int"))
		}
		from, s = as(roleSource, from, " ", as(roleJoin, pick(g, "JOIN", "JOIN", "LEFT JOIN")), " ", right, " ON ", on), append(s, added...)
	}
	return seq("SELECT ", g.aggregate(s, g.aggregatable(s)), " FROM ", from, " WHERE ", g.condition(s, 1))
}
