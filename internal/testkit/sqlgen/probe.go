package sqlgen

import "slices"

// In a large query, one part often hides a fault of another by filtering out its rows. A probe has a single condition,
// draws the kinds of its relations and of that condition evenly, and shows each row that passes.

func (g *generator) probe() *Node {
	g.room = 0
	left, a := g.probeRelation(nil)
	shown := func(s scope) *Node { return list(s[0].node(), s[len(s)-1].node(), g.anyColumn(s).node()) }
	if g.percent(20) {
		return seq("SELECT ", shown(a), " FROM ", left, " WHERE ", truth(g.keyTest(a), " OR ", pick(g, g.keyTest(a), g.comparison(a, 1))))
	}
	kind := pick(g, "JOIN", "LEFT JOIN", "RIGHT JOIN", "EXISTS")
	visible := a
	if kind == "RIGHT JOIN" {
		visible = nil
	}
	right, b := g.probeRelation(visible)
	link := g.probeLink(b, a)
	if kind == "EXISTS" {
		return seq("SELECT ", shown(a), " FROM ", left, " WHERE", g.not(), " EXISTS (SELECT FROM ", right, " WHERE ", link, ")")
	}
	return seq("SELECT ", shown(slices.Concat(a, b)), " FROM ", left, " ", as(roleJoin, kind), " ", right, " ON ", link)
}

func (g *generator) probeRelation(left scope) (*Node, scope) {
	t := pick(g, g.tables...)
	switch g.IntN(10) {
	case 0, 1:
		return g.function(pick(g, nil, left))
	case 2:
		return g.withAlias(g.past(t))
	case 3:
		return g.withAlias(g.difference(t))
	case 4:
		if !g.large() {
			return g.lateral(left, 0)
		}
	case 5:
		if g.percent(50) {
			return g.withAlias(g.ledgerTable())
		}
	}
	return g.withAlias(seq(t.name), t.columns)
}

// keyTest compares a column with a value. It prefers a column with an index, and gives each family the same chance.
func (g *generator) keyTest(s scope) *Node {
	if indexed := s.where(func(c column) bool { return c.indexed }); len(indexed) > 0 {
		s = indexed
	}
	c := g.evenColumn(s)
	x, y := g.shuffled(c.node(), g.given(c))
	return truth(x, g.operator(), y)
}

func (g *generator) evenColumn(s scope) column {
	var present []string
	for _, c := range s {
		present = append(present, c.family)
	}
	slices.Sort(present)
	return pick(g, s.of(pick(g, slices.Compact(present)...))...)
}

func (g *generator) probeLink(a, b scope) *Node {
	c := g.evenColumn(a)
	equal := func(c column) *Node { return truth(c.node(), " = ", g.columnOf(b, c.family)) }
	switch g.IntN(6) {
	case 0:
		return truth(equal(c), " OR ", equal(g.anyColumn(a)))
	case 1:
		return truth(g.keyTest(a), " = ", g.keyTest(b))
	case 2:
		return truth("CASE WHEN ", g.keyTest(a), " THEN 1 ELSE 2 END = ", g.columnOf(b, "int"))
	case 3:
		return truth(c.node(), g.not(), " IN (", list(g.columnOf(b, g.kin(c.family)), g.literal(g.kin(c.family))), ")")
	}
	return g.link(a, b, false)
}
