package sql

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// generator writes random statements over tables a and b, which have the columns below.
type generator struct{ *rand.Rand }

var randomColumns = map[string][]string{
	"int":  {"i", "j", "id"},
	"num":  {"n"},
	"text": {"s", "v"},
	"bool": {"b"},
	"date": {"d"},
}

func (g generator) one(list ...string) string { return list[g.IntN(len(list))] }

func (g generator) column(kind string, from []string) string {
	return g.one(from...) + "." + g.one(randomColumns[kind]...)
}

// expr writes an expression of a kind over some tables.
func (g generator) expr(kind string, depth int, from []string) string {
	if depth <= 0 || g.IntN(4) == 0 {
		if g.IntN(3) > 0 && len(from) > 0 {
			return g.column(kind, from)
		}
		return g.constant(kind)
	}
	sub := func(k string) string { return g.expr(k, depth-1, from) }
	if g.IntN(6) == 0 {
		return g.one(
			"CASE WHEN "+sub("bool")+" THEN "+sub(kind)+" ELSE "+sub(kind)+" END",
			"coalesce("+sub(kind)+", "+sub(kind)+")",
			"nullif("+sub(kind)+", "+sub(kind)+")",
		)
	}
	switch kind {
	case "int":
		return g.one("("+sub("int")+g.one(" + ", " - ", " * ")+sub("int")+")", "abs("+sub("int")+")", "length("+sub("text")+")", "("+sub("int")+" % 7)", "("+sub("int")+" / 3)", "("+sub("date")+" - "+sub("date")+")", "("+sub("num")+")::int")
	case "num":
		return g.one("("+sub("num")+g.one(" + ", " - ", " * ")+sub("num")+")", "("+sub("num")+" + "+sub("int")+")", "round("+sub("num")+", 1)", "floor("+sub("num")+")", "("+sub("num")+" / 4)", "("+sub("int")+")::numeric", "greatest("+sub("num")+", "+sub("num")+")")
	case "text":
		return g.one("("+sub("text")+" || "+sub("text")+")", "upper("+sub("text")+")", "substr("+sub("text")+", 2, 2)", "("+sub("int")+")::text", "("+sub("num")+")::text", "replace("+sub("text")+", 'a', 'xy')", "left("+sub("text")+", 2)")
	case "date":
		return "(" + sub("date") + " + " + g.one("1", "30", "(i % 5)")[0:1] + ")"
	}
	k := g.one("int", "num", "text", "date")
	return g.one(
		"("+sub(k)+g.one(" = ", " < ", " > ", " <> ", " <= ", " IS DISTINCT FROM ")+sub(k)+")", "("+sub("bool")+g.one(" AND ", " OR ")+sub("bool")+")", "(NOT "+sub("bool")+")",
		"("+sub(k)+" IS "+g.one("", "NOT ")+"NULL)", "("+sub(k)+" BETWEEN "+sub(k)+" AND "+sub(k)+")", "("+sub(k)+" IN ("+sub(k)+", "+g.constant(k)+"))", "("+sub("text")+" LIKE '"+g.one("%a%", "b%", "_", "%")+"')",
	)
}

func (g generator) constant(kind string) string {
	if g.IntN(12) == 0 {
		return "NULL::" + map[string]string{"int": "int", "num": "numeric", "text": "text", "bool": "boolean", "date": "date"}[kind]
	}
	switch kind {
	case "int":
		return strconv.Itoa(g.IntN(12) - 3)
	case "num":
		return g.one("0", "1.5", "2.50", "-3.25", "10") + "::numeric"
	case "text":
		return "'" + g.one("", "a", "ab", "b c", "Zz", "ä") + "'"
	case "date":
		return "'2026-0" + strconv.Itoa(1+g.IntN(9)) + "-1" + strconv.Itoa(g.IntN(9)) + "'::date"
	}
	return g.one("true", "false")
}

// query writes a SELECT whose whole order is known, or does not matter.
func (g generator) query() string {
	kind := func() string { return g.one("int", "num", "text", "bool", "date") }
	from, text := []string{"a"}, "a"
	switch g.IntN(4) {
	case 0:
		from, text = []string{"a", "b"}, "a "+g.one("JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")+" b ON a.i = b.i"
	case 1:
		from, text = []string{"a", "b"}, "a JOIN b ON a.id = b.id + "+strconv.Itoa(g.IntN(3))
	}
	where := ""
	if g.IntN(3) > 0 {
		where = " WHERE " + g.expr("bool", 2, from)
	}
	switch g.IntN(10) {
	case 6:
		by, more := g.column(kind(), from)+" IS NULL", g.expr(kind(), 1, from) // of two constants PostgreSQL shows one
		how := g.one("ROLLUP (%s, %s)", "CUBE (%s, %s)", "GROUPING SETS ((%s), (%s), ())", "%s, ROLLUP (%s)", "GROUPING SETS ((%s), (%s))")
		return "SELECT " + by + ", " + more + ", grouping(" + by + "), count(*), sum(" + g.expr("int", 1, from) + "), string_agg(a.s, ',' ORDER BY a.s), max(" + g.column("num", from[:1]) + ") FROM " +
			text + where + " GROUP BY " + fmt.Sprintf(how, by, more) + g.one("", " HAVING grouping("+more+") = 1", " HAVING count(*) > 1")
	case 7:
		inner := "SELECT " + g.expr(kind(), 1, []string{"a", "b"}) + " AS x, " + g.one("b.id", "count(*) OVER ()", "a.n") + " AS y FROM b WHERE " + g.expr("bool", 1, []string{"a", "b"}) + g.one("", " ORDER BY b.id LIMIT 2")
		if g.IntN(3) == 0 {
			inner = "SELECT max(" + g.expr("int", 1, []string{"a", "b"}) + " + b.id) AS x, count(*) AS y FROM b WHERE " + g.expr("bool", 1, []string{"a", "b"})
		}
		return "SELECT a.id, t.x, t.y" + g.one("", ", t") + " FROM a " + g.one("", "LEFT ") + "JOIN LATERAL (" + inner + ") AS t ON " + g.one("true", "t.y > 3", g.expr("bool", 1, []string{"a"}))
	case 8:
		return "SELECT " + g.one("a", "to_jsonb(a)", "row_to_json(a)", "a IS NULL", "a IS NOT NULL", "(a).s") + " FROM " + text + where
	case 9:
		x, y := kind(), kind()
		row := func() string { return "(" + g.expr(x, 1, from) + ", " + g.expr(y, 1, from) + ")" }
		return "SELECT " + row() + g.one(" < ", " <= ", " = ", " <> ", " >= ", " IS DISTINCT FROM ") + row() + " FROM " + text + where
	case 0: // groups
		by := g.expr(kind(), 1, from)
		return "SELECT " + by + ", count(*), sum(" + g.expr("int", 1, from) + "), max(" + g.expr("num", 1, from) + "), avg(" + g.column("int", from) + ") FROM " + text + where + " GROUP BY " + by
	case 1:
		return "SELECT DISTINCT " + g.expr(kind(), 2, from) + " FROM " + text + where
	case 2:
		k := kind()
		return "SELECT " + g.expr(k, 1, from) + " FROM " + text + where + g.one(" UNION ", " EXCEPT ", " INTERSECT ", " UNION ALL ") + "SELECT " + g.expr(k, 1, []string{"b"}) + " FROM b"
	case 3:
		return "SELECT a.id, (SELECT count(*) FROM b WHERE " + g.expr("bool", 1, []string{"a", "b"}) + ") FROM a WHERE " + g.one("", "NOT ") + "EXISTS (SELECT 1 FROM b WHERE b.i = a.i AND " + g.expr("bool", 1, []string{"b"}) + ")"
	case 4:
		return "SELECT id, " + g.one("row_number()", "rank()", "sum(i)", "count(i)", "max(n)", "lag(s)") + " OVER (" + g.one("", "PARTITION BY b ") + "ORDER BY " + g.one("id", "id DESC") + ") FROM a"
	}
	return "SELECT " + g.expr(kind(), 3, from) + ", " + g.expr(kind(), 2, from) + " FROM " + text + where
}

// TestRandomQueries asks random questions of random tables, here and in PostgreSQL.
func TestRandomQueries(t *testing.T) {
	tally.FromCI(t)
	first, n := tally.Seed(1), tally.RareCases(200, 400, 3000, 100_000)
	if text := os.Getenv("GRAVEN_SEED"); text != "" {
		first, _ = strconv.ParseUint(text, 10, 64)
	}
	k, o := newKit(t), newOracle(t)
	g := generator{rand.New(rand.NewPCG(first, 5))}
	both := func(text string) {
		if d := differs(k, o, text); d != "" {
			t.Fatal(d)
		}
	}
	for _, name := range []string{"a", "b"} {
		both("CREATE TABLE " + name + " (id int PRIMARY KEY, i int, j bigint, n numeric(8,2), s text, v varchar(20), b boolean, d date)")
		for id := range 30 {
			var values []string
			for _, kind := range []string{"int", "int", "num", "text", "text", "bool", "date"} {
				values = append(values, g.constant(kind))
			}
			both(fmt.Sprintf("INSERT INTO %s VALUES (%d, %s)", name, id, strings.Join(values, ", ")))
		}
		both("CREATE INDEX ON " + name + " (i); CREATE INDEX ON " + name + " (s, n)")
	}
	for _, text := range g.stepTables() {
		both(text)
	}
	compareKinds(t, k, o, g, n)
}
