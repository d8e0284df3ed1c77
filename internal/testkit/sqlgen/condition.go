package sqlgen

import "slices"

func (g *generator) operator() string {
	return pick(g, " = ", " = ", " = ", " < ", " <= ", " > ", " >= ", " <> ")
}

func (g *generator) not() *Node { return optional(pick(g, "", "", " NOT")) }

func truth(parts ...any) *Node { return as("bool", "(", seq(parts...), ")") }

// condition combines comparisons and subqueries, at most depth levels deep.
func (g *generator) condition(s scope, depth int) *Node {
	switch n := g.IntN(100); {
	case depth <= 0:
	case n < 40:
		return truth(g.condition(s, depth-1), pick(g, " AND ", " OR "), g.condition(s, depth-1))
	case n < 44:
		return truth("NOT ", g.condition(s, depth))
	case n < 48:
		return truth(g.condition(s, depth), pick(g, " IS NOT TRUE", " IS NULL", " IS NOT FALSE"))
	case n < 78 && g.room > 0:
		return g.subqueryCondition(s, depth-1)
	}
	return g.comparison(s, pick(g, 0, 0, 1, 2))
}

// comparison tests an expression, mostly against given values.
func (g *generator) comparison(s scope, depth int) *Node {
	c := g.anyColumn(s)
	x, given := c.node(), func() *Node { return g.given(c) }
	if depth > 0 {
		x, given = g.expression(s, c.family, depth), func() *Node { return g.literal(g.kin(c.family)) }
	}
	switch n := g.IntN(100); {
	case n < 15 && c.table != nil && c.table.searches != nil:
		return pick(g, c.table.searches...)(c.alias)
	case n < 30 && c.family == "bool":
		return truth(g.not(), " ", x)
	case n < 45:
		a, b := g.shuffled(x, given())
		return truth(a, g.operator(), b)
	case n < 52:
		return truth(x, " IS", g.not(), " NULL")
	case n < 62:
		return truth(x, g.not(), " IN (", list(g.several(1, 4, given)...), ")")
	case n < 69 && c.family != "array":
		// Below an outer join, PostgreSQL 15 gives false for an empty array where the row is missing. coalesce prevents that.
		return truth(either(seq("("), seq("coalesce(")), x, pick(g, " = ANY (", " = ANY (", " <> ALL (", " > ANY ("), g.array(g.kin(c.family)), "))")
	case n < 76:
		return truth(x, g.not(), " BETWEEN ", given(), " AND ", given())
	case n < 81:
		return g.pattern(s)
	case n < 89:
		return g.rowComparison(c, g.anyColumn(s))
	case n < 91:
		return truth(pick(g, "true", "false", "NULL::bool", "1 = 0", "random() < 2"))
	case n < 93:
		return truth(x, " IS", g.not(), " DISTINCT FROM ", given())
	}
	return truth(x, g.operator(), g.expression(s, g.kin(c.family), depth))
}

// given returns a value to compare a column with.
func (g *generator) given(c column) *Node {
	switch {
	case c.typ == positionType:
		return g.position(false)
	case c.typ != "" && g.percent(40):
		return g.untyped(c.typ, 3)
	}
	return g.literal(g.kin(c.family))
}

func (g *generator) array(family string) *Node {
	if family == "int" && g.percent(50) {
		return g.literal("array")
	}
	typ := pick(g, families[family]...)
	return seq("ARRAY[", list(g.several(0, 4, func() *Node { return seq(g.untyped(typ, 10), "::", typ) })...), "]::", typ, "[]")
}

func (g *generator) pattern(s scope) *Node {
	x := g.spelled(s, pick(g, 0, 0, 1))
	switch g.IntN(5) {
	case 0:
		return truth(x, " ^@ ", g.untyped("text", 5))
	case 1:
		return truth(x, " LIKE ", g.untyped("text", 5), " || '%'")
	case 2:
		return truth(x, pick(g, " LIKE '_' ESCAPE '!'", " LIKE ANY ('{a,_b}')", " ~ ' $'"))
	}
	return truth(x, g.not(), " LIKE '", pick(g, "a%", "a", "a_", "1%", "%", `a\%`, "a %", "é%", ""), "'")
}

func (g *generator) rowComparison(columns ...column) *Node {
	row := func(field func(column) *Node) *Node {
		parts := []any{"ROW(", field(columns[0])}
		for _, c := range columns[1:] {
			parts = append(parts, ", ", field(c))
		}
		return seq(append(parts, ")")...)
	}
	if g.percent(25) {
		return truth(row(column.node), g.not(), " IN (", list(g.several(1, 4, func() *Node { return row(g.given) })...), ")")
	}
	a, b := g.shuffled(row(column.node), row(g.given))
	return truth(a, g.operator(), b)
}

func (g *generator) subqueryCondition(outer scope, depth int) *Node {
	if g.percent(10) {
		q, _ := g.query(outer, depth, false)
		return truth(g.not(), " EXISTS (", q, ")")
	}
	from, s := g.from(outer, pick(g, 1, 1, 1, 2), depth)
	if g.percent(35) {
		return truth(g.not(), " EXISTS (SELECT FROM ", from, " WHERE ", g.link(s, outer, false), ")")
	}
	rest := seq(" FROM ", from)
	switch g.IntN(3) {
	case 0:
		rest = seq(rest, optional(" WHERE ", g.link(s, outer, false)))
	case 1:
		rest = seq(rest, optional(" WHERE ", g.condition(s, depth)))
	}
	x, y := g.comparables(outer, s)
	switch g.IntN(4) {
	case 0:
		x2, y2 := g.comparables(outer, s)
		if g.percent(15) {
			return truth("(", x, ", ", x2, ")", g.operator(), "(SELECT ", y, ", ", y2, rest, " ORDER BY 1, 2 LIMIT 1)")
		}
		return truth("(", x, ", ", x2, ")", g.not(), " IN (SELECT ", y, ", ", y2, rest, ")")
	case 1:
		return truth(x, g.operator(), pick(g, "ANY", "ALL"), " (SELECT ", y, rest, ")")
	}
	return truth(x, g.not(), " IN (SELECT ", y, rest, ")")
}

// comparables returns an expression over each of two scopes.
func (g *generator) comparables(a, b scope) (x, y *Node) {
	family := "int"
	if shared := a.where(func(c column) bool { return len(b.of(c.family)) > 0 }); len(shared) > 0 {
		family = g.anyColumn(shared).family
	}
	other := g.kin(family)
	if len(b.of(other)) == 0 {
		other = family
	}
	depth := pick(g, 0, 1, 1, 2)
	return g.expression(a, family, depth), g.expression(b, other, depth)
}

// link returns a condition between two scopes. With equal, it implies an equality, as PostgreSQL's FULL JOIN requires.
func (g *generator) link(a, b scope, equal bool) *Node {
	x, y := g.shuffled(g.comparables(a, b))
	link := truth(x, " = ", y)
	oneSide := func() *Node { return g.comparison(pick(g, a, b), 0) }
	switch n := g.IntN(100); {
	case equal:
	case n < 15:
		link = truth(x, pick(g, g.operator(), " IS NOT DISTINCT FROM "), y)
	case n < 18:
		link = truth(g.columnOf(a, "int"), " = ANY (", g.columnOf(b, "array"), ")")
	case n < 22:
		c := g.anyColumn(a)
		link = truth(c.node(), " IN (", list(g.several(1, 3, func() *Node { return g.columnOf(b, g.kin(c.family)) })...), ")")
	case n < 26:
		link = truth(truth(link, " AND ", oneSide()), " OR ", truth(link, " AND ", oneSide()))
	case n < 29:
		link = truth(truth(oneSide(), " AND ", oneSide()), " OR ", truth(oneSide(), " AND ", oneSide()))
	case n < 40:
		x2, y2 := g.comparables(a, b)
		link = truth(link, " OR ", truth(x2, " = ", y2))
	}
	switch n := g.IntN(100); {
	case n < 10:
		return truth(link, " AND ", g.link(a, b, false))
	case n < 25:
		return truth(link, " AND ", g.condition(pick(g, a, b, slices.Concat(a, b)), pick(g, 0, 0, 1)))
	}
	return link
}
