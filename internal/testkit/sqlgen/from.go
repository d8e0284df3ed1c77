package sqlgen

import (
	"slices"
	"strconv"
)

// named is a view or a WITH query.
type named struct {
	name    string
	columns scope
	tables  int // that it reads
}

func (g *generator) alias() string {
	g.aliases++
	return "t" + strconv.Itoa(g.aliases)
}

// from joins up to n relations. Their subqueries are at most depth levels deep, and may use outer.
func (g *generator) from(outer scope, n, depth int) (*Node, scope) {
	from, s := g.relation(outer, depth)
	for ; n > 1 && g.room > 0; n-- {
		kind := pick(g, "JOIN", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
		mayUseLeft := kind == "JOIN" || kind == "LEFT JOIN"
		var right, on *Node
		var added scope
		switch n := g.IntN(100); {
		case n < 15 && mayUseLeft:
			right, added = g.lateral(s, depth)
			on = pick(g, nil, seq("true"))
		case n < 22 && g.room > 1:
			right, added = g.from(nil, 2, 0)
			if added[0].alias != added[len(added)-1].alias {
				right = seq("(", right, ")")
			}
		default:
			right, added = g.relation(outer, depth)
		}
		if on == nil && g.percent(6) && s.hasOne("int_1") && added.hasOne("int_1") {
			from, s = as(roleSource, from, " ", as(roleJoin, kind), " ", right, " USING (int_1)"), slices.Concat(s, added)
			continue
		}
		if on == nil {
			visible := s
			if kind != "FULL JOIN" && g.percent(20) {
				visible = slices.Concat(s, outer)
			}
			on = g.link(added, visible, kind == "FULL JOIN")
		}
		from, s = as(roleSource, from, " ", as(roleJoin, kind), " ", right, " ON ", on), slices.Concat(s, added)
	}
	return from, s
}

// relation returns anything in FROM but a join.
func (g *generator) relation(outer scope, depth int) (*Node, scope) {
	if depth > 0 && g.percent(30) {
		q, s := g.query(pick(g, nil, nil, outer), depth-1, false)
		return g.withAlias(seq("(", q, ")"), s)
	}
	fitting := slices.DeleteFunc(slices.Clone(g.named), func(v named) bool { return v.tables > g.room })
	if len(fitting) > 0 && g.percent(g.namedShare) {
		v := pick(g, pick(g, fitting...), fitting[len(fitting)-1])
		g.room -= v.tables
		return g.withAlias(seq(v.name), v.columns)
	}
	g.room--
	t := pick(g, g.tables...)
	switch n := g.IntN(100); {
	case n < 9:
		return g.function(pick(g, nil, outer))
	case n < 13:
		return g.withAlias(g.ledgerTable())
	case n < 13+g.pastShare:
		return g.withAlias(g.past(t))
	}
	return g.withAlias(seq(t.name), t.columns)
}

func (g *generator) withAlias(source *Node, s scope) (*Node, scope) {
	alias := g.alias()
	return as(roleSource, source, " AS ", alias), s.aliased(alias)
}

// lateral returns a relation that uses the columns on its left.
func (g *generator) lateral(left scope, depth int) (*Node, scope) {
	switch n := g.IntN(100); {
	case n < g.pastShare && left != nil:
		g.room--
		return g.withAlias(g.asOfColumn(pick(g, g.tables...), left))
	case n < 50:
		g.room--
		return g.function(left)
	}
	q, s := g.query(left, max(depth-1, 0), false)
	return g.withAlias(seq("LATERAL (", q, ")"), s)
}

// function returns a function in FROM whose arguments may use s, or a VALUES list.
func (g *generator) function(s scope) (*Node, scope) {
	var call *Node
	second := "int"
	switch g.IntN(6) {
	case 0:
		call = seq("generate_series(", g.columnOf(s, "int"), " % 3, 4) WITH ORDINALITY")
	case 1:
		call = seq(pick(g, seq("unnest(", g.columnOf(s, "array")), seq("generate_subscripts(", g.columnOf(s, "array"), ", 1")), ") WITH ORDINALITY")
	case 2, 3:
		second = pick(g, "int", "int", "numeric", "text", "time")
		more := pick(g, 0, 0, 0, 0, 16) // SQLite treats the first 16 arguments differently
		further := g.several(more, more, func() *Node { return g.literal("array") })
		call = seq("unnest(", list(append([]*Node{g.columnOf(s, "array"), g.array(second)}, further...)...), ")")
	default:
		second = pick(g, "int", "numeric", "text", "float", "time")
		row := func(family string) *Node { return seq("(", g.literal("int"), ", ", g.literal(family), ")") }
		rows := g.several(0, 4, func() *Node { return row(g.narrower(second)) })
		call = seq("(VALUES ", list(append(rows, row(second))...), ")")
	}
	alias := g.alias()
	return as(roleSource, call, " AS ", alias, " (x, y)"), scope{{name: "x", family: "int"}, {name: "y", family: second}}.aliased(alias)
}
