package sql

import (
	"slices"
	"strconv"
)

// nesting writes queries in which every kind of query can appear in every place. All have two integer columns, x and
// y, and results that do not depend on the plan.
type nesting struct {
	generator
	aliases int
}

func (g generator) nestedQuery() []string {
	return []string{(&nesting{generator: g}).query(2+g.IntN(2), nil)}
}

func (g *nesting) alias() string {
	g.aliases++
	return "n" + strconv.Itoa(g.aliases)
}

// table writes a FROM item, and returns its columns. before are the columns that it may use with LATERAL.
func (g *nesting) table(depth int, outer, before []string) (string, []string) {
	name := g.alias()
	columns, all := []string{name + ".x", name + ".y"}, slices.Concat(outer, before)
	switch g.IntN(4 + 4*min(max(depth, 0), 1)) {
	case 0, 1:
		return "c AS " + name + "(x, y)", columns
	case 2:
		return "(VALUES (1, " + g.value(0, outer) + "), (2, NULL::int), (1, 3)) " + name + "(x, y)", columns
	case 3:
		return "unnest(ARRAY[1, " + g.value(0, all) + "], ARRAY[2]) " + name + "(x, y)", columns
	case 4, 5:
		return "LATERAL (" + g.query(depth-1, all) + ") " + name + "(x, y)", columns
	}
	return "(" + g.query(depth-1, outer) + ") " + name + "(x, y)", columns
}

func (g *nesting) from(depth int, outer []string) (string, []string) {
	text, columns := g.table(depth, outer, nil)
	for range g.IntN(5) / 2 {
		kind, before := g.one("JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"), columns
		if kind == "RIGHT JOIN" || kind == "FULL JOIN" {
			before = nil
		}
		right, more := g.table(depth-1, outer, before)
		text += " " + kind + " " + right + " ON " + g.one(columns...) + " = " + g.one(more...)
		if columns = slices.Concat(columns, more); kind != "FULL JOIN" && g.IntN(4) == 0 {
			text += g.one(" AND ", " OR ") + g.condition(depth-1, slices.Concat(outer, columns))
		}
	}
	return text, columns
}

func (g *nesting) value(depth int, columns []string) string {
	switch n := g.IntN(10); {
	case n == 0 || len(columns) == 0:
		return "(" + strconv.Itoa(g.IntN(4)) + " + 0)"
	case n == 1 && depth > 0:
		return "(SELECT " + g.one("max(x)", "count(y)::int", "min(x + y)") + " FROM (" + g.query(depth-1, columns) + ") " + g.alias() + "(x, y))"
	case n == 2 && depth > 0:
		return "CASE WHEN " + g.condition(depth-1, columns) + " THEN " + g.one(columns...) + " END"
	case n == 3:
		return "coalesce(" + g.one(columns...) + ", 2)"
	case n == 4:
		return "(" + g.one(columns...) + " + " + g.one(columns...) + ")"
	}
	return g.one(columns...)
}

func (g *nesting) condition(depth int, columns []string) string {
	x, y := g.value(depth-1, columns), g.value(0, columns)
	if depth <= 0 || g.IntN(2) == 0 {
		return "(" + g.one(x+" < "+y, x+" = "+y, x+" IS NULL", x+" IS DISTINCT FROM "+y, x+" IN (1, 2, "+y+")", x+" > 1 OR "+y+" = 1") + ")"
	}
	query := "(" + g.query(depth-1, columns) + ")"
	column := "(SELECT y FROM " + query + " " + g.alias() + "(x, y))"
	return "(" + g.one("EXISTS "+query, "NOT EXISTS "+query, "("+x+", "+y+") IN "+query, x+" NOT IN "+column, x+" IN "+column, x+" < ANY "+column, x+" >= ALL "+column) + ")"
}

func (g *nesting) query(depth int, outer []string) string {
	if depth > 0 && g.IntN(8) == 0 {
		return "SELECT * FROM ((" + g.query(depth-1, outer) + ") " + g.one("UNION", "UNION ALL", "EXCEPT", "EXCEPT ALL", "INTERSECT", "INTERSECT ALL") + " (" + g.query(depth-1, outer) + ")) " + g.alias()
	}
	if depth > 0 && g.IntN(10) == 0 {
		w := g.alias()
		return "WITH " + w + "(x, y) AS " + g.one("", "MATERIALIZED ") + "(" + g.query(depth-1, outer) + ") SELECT x, (SELECT max(o.y) FROM " + w + " o WHERE o.x <= " + w + ".x) FROM " + w
	}
	from, own := g.from(depth, outer)
	columns := slices.Concat(own, own, outer)
	if from = " FROM " + from; g.IntN(2) == 0 {
		from += " WHERE " + g.condition(depth, columns)
	}
	x, y, key := g.value(depth, columns), g.value(depth-1, columns), g.one(own...)
	total := g.one("count(*)", "sum("+g.one(own...)+" + "+g.value(0, columns)+")", "count(DISTINCT "+g.one(own...)+")", "max("+g.one(own...)+")")
	switch g.IntN(12) {
	case 0:
		return "SELECT DISTINCT " + x + ", " + y + from
	case 1:
		return "SELECT " + key + ", " + total + "::int" + from + " GROUP BY " + g.one(key, "1", "ROLLUP ("+key+")") + g.one("", " HAVING count(*) > 1")
	case 2:
		return "SELECT " + total + "::int, " + g.value(0, outer) + from
	case 3:
		return "SELECT " + key + ", " + g.value(depth, append([]string{key}, outer...)) + from + " GROUP BY " + key
	case 4:
		return "SELECT " + x + ", (" + g.one("count(*)", "sum("+y+")", "rank()") + " OVER (" + g.one("", "PARTITION BY "+key, "ORDER BY "+g.value(0, columns)) + "))::int" + from
	case 5:
		return "SELECT " + x + ", " + y + from + " ORDER BY 1, 2 DESC LIMIT " + g.one("1", "3", "2 OFFSET 1", "abs(coalesce("+g.value(0, outer)+", 1))")
	case 6:
		return "SELECT " + x + ", generate_series(1, " + key + " % 3)" + from
	case 7:
		return "SELECT DISTINCT ON (1) " + x + ", " + y + from + " ORDER BY 1, 2"
	}
	return "SELECT " + x + ", " + y + from
}
