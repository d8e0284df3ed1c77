package sql

import (
	"strconv"
	"strings"
)

// The generators in this file use table c, which has no index but its primary key, so that both databases read it in
// the same order.

// volatileInt writes a bigint expression with calls of nextval, whose result shows how often and in which order they ran.
func (g generator) volatileInt(depth int) string {
	if depth <= 0 {
		return g.one("nextval('q')", "nextval('q')", "(nextval('q') % 3)", "(SELECT nextval('q') + c.id)")
	}
	sub := func() string { return g.volatileInt(depth - 1 - g.IntN(2)) }
	switch g.IntN(9) {
	case 0:
		return "nullif(" + sub() + ", " + g.one("1", "c.i", sub()) + ")"
	case 1:
		return "CASE " + sub() + " WHEN 1 THEN 10 WHEN c.i THEN " + sub() + " WHEN " + sub() + " THEN 30 ELSE 40 END"
	case 2:
		return "coalesce(" + g.one("c.i", sub()) + ", " + sub() + ")"
	case 3:
		return g.one("greatest(", "least(") + sub() + ", " + sub() + ")"
	case 4:
		return "(" + g.volatileBool(depth-1) + ")::int::bigint"
	case 5:
		same := sub()
		return "(" + same + " - " + same + ")"
	}
	return "(" + g.one("c.i", sub()) + g.one(" + ", " - ") + sub() + ")"
}

func (g generator) volatileBool(depth int) string {
	x, y := g.volatileInt(depth), g.volatileInt(depth-1)
	return "(" + g.one(
		x+" % 2 = 0", x+" BETWEEN 2 AND 9", x+" IN (1, 2, 7)", x+" IN (c.id, c.i)", "c.i IN ("+x+", "+y+")", x+" IS DISTINCT FROM "+y,
		"("+x+", 1) = (c.id, 1)", "(c.i, "+x+") <> (1, 2)", "c.i > 2"+g.one(" AND ", " OR ")+x+" > 4", x+" > "+y,
	) + ")"
}

// volatileQuery writes a query over the sequence q, between statements that reset it and show how far it has advanced.
func (g generator) volatileQuery() []string {
	x := g.volatileInt(g.IntN(3))
	rows := "SELECT c.id, " + x + " AS k FROM c"
	order := " ORDER BY " + g.one("c.i, c.id", "c.s DESC, c.id") + g.one("", " LIMIT 3", " LIMIT 2 OFFSET 3")
	// Whether PostgreSQL runs a subquery before or after sorting depends on its cost.
	direct := "(" + x + " + nextval('q'))"
	with := "WITH w AS " + g.one("", "MATERIALIZED ", "NOT MATERIALIZED ") + "(" + rows + ") "
	query := g.one(
		rows, "SELECT c.id, "+direct+" FROM c"+order, rows+" ORDER BY k, c.id", "SELECT c.id FROM c ORDER BY "+x+", c.id",
		"SELECT DISTINCT "+x+" FROM c", "SELECT DISTINCT ON (c.i) c.i, c.id, "+direct+" FROM c ORDER BY c.i, c.id",
		"SELECT k, k, -k FROM ("+rows+") q"+g.one("", " WHERE k > 3", " WHERE k % 2 = 0 ORDER BY id"),
		"SELECT count(*) FROM ("+rows+") q", "SELECT id, k - k FROM ticks WHERE k = k",
		with+"SELECT id, k FROM w UNION ALL SELECT -id, k FROM w", with+"SELECT count(*) FROM w a JOIN w b USING (k)",
		with+"SELECT id, (SELECT max(k) FROM w WHERE w.id <> c.id) FROM c",
		"SELECT c.id FROM c WHERE "+g.one("c.id = nextval('q')", "nextval('q') % 3 = 0", "c.i = (SELECT nextval('q') + 1)", "("+g.volatileBool(1)+") IS TRUE"),
		"SELECT "+x+" AS k, count(*) FROM c GROUP BY "+g.one("k", "1", "ROLLUP (k)"),
		"SELECT sum("+x+"), "+g.one("sum", "max", "count")+"("+g.volatileInt(0)+") FROM c",
		"SELECT c.id, sum(nextval('q')) OVER (ORDER BY c.id) FROM c",
		"SELECT c.id, k, k FROM c, LATERAL (SELECT c.id + "+x+" AS k) l",
		// PostgreSQL also evaluates the other columns when a set ends, and discards the result.
		"SELECT count(DISTINCT k) FROM (SELECT generate_series(1, c.id % 3), gen_random_uuid() AS k FROM c"+g.one("", order)+") q",
		"SELECT c.id, (SELECT nextval('q')), nullif((SELECT nextval('q') * 0), 1) FROM c",
	)
	return []string{"SELECT setval('q', 1)", query, "SELECT currval('q')"}
}

// frame writes a window over c. The rows of each frame and their order are determined if unique is set.
func (g generator) frame() (text string, unique bool) {
	bounds := []string{"UNBOUNDED PRECEDING", "3 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING", "2 FOLLOWING", "UNBOUNDED FOLLOWING"}
	from := g.IntN(len(bounds) - 1)
	to := max(1, from+g.IntN(len(bounds)-from))
	mode, order := g.one("ROWS", "ROWS", "RANGE", "GROUPS"), g.one("id", "id DESC")
	if unique = mode == "ROWS" || g.IntN(2) == 0; !unique {
		order = g.one("i", "i DESC", "i NULLS FIRST", "i DESC NULLS LAST")
	}
	return "(" + g.one("", "", "PARTITION BY id % 2 ") + "ORDER BY " + order + " " + mode + " BETWEEN " + bounds[from] + " AND " + bounds[to] +
		g.one("", "", "", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES") + ")", unique
}

func (g generator) windowCall() string {
	window, unique := g.frame()
	filter := g.one("", "", " FILTER (WHERE i > 0)")
	if !unique {
		return g.one(g.one("count(*)", "sum(i)", "sum(n)", "avg(n)", "min(s)", "max(f)", "bool_and(i > 0)", "bit_xor(i)", "var_pop(i)", "sum(big)")+filter, "rank()", "dense_rank()", "cume_dist()") + " OVER " + window
	}
	return g.one(
		g.one("sum(f)", "avg(f)", "sum(r)", "avg(r)", "stddev(f)", "sum(n)", "avg(n)", "avg(big)", "variance(n)", "covar_pop(f, i)", "regr_count(f, i)")+filter,
		g.one("array_agg(i)", "string_agg(s, ',')", "string_agg(s, s)", "json_agg(n)", "jsonb_object_agg(id, s)", "sum(i * interval '1 day')")+filter,
		g.one("first_value(s)", "last_value(n)", "nth_value(f, 2)", "lag(s, i)", "lead(n, i, 0)", "lag(id, -1)", "ntile(3)", "row_number()"),
	) + " OVER " + window
}

func (g generator) setCall() string {
	return g.one("unnest(l)", "generate_series(1, i)", "generate_series(id, id + 1)", "generate_series(1, unnest(l))", "unnest(l) + 1", "generate_subscripts(l, 1)")
}

// windowQuery writes a query with frames, with set-returning functions, or with both.
func (g generator) windowQuery() []string {
	w, set := g.windowCall(), g.setCall()
	return []string{g.one(
		"SELECT id, "+w+", "+g.windowCall()+" FROM c",
		"SELECT id, "+w+" FROM c WHERE id % 4 <> "+strconv.Itoa(g.IntN(4)),
		"SELECT id, "+w+", "+set+g.one("", ", "+g.setCall())+" FROM c",
		"SELECT id, "+set+", "+w+" FROM c ORDER BY "+g.one("id DESC", "2, id")+g.one("", " LIMIT 7", " LIMIT 5 OFFSET 2"),
		"SELECT DISTINCT ON (i) i, "+set+" FROM c ORDER BY i, id"+g.one("", ", 2"),
		"SELECT DISTINCT "+set+", count(*) OVER () FROM c",
		"SELECT "+set+" AS u, count(*), sum(count(*)) OVER () FROM c GROUP BY "+g.one("u", "ROLLUP (u)"),
		"SELECT i, "+g.one("unnest(array_agg(id ORDER BY id))", "generate_series(1, count(*))")+", rank() OVER (ORDER BY sum(id), i) FROM c GROUP BY i",
	)}
}

// groupingQuery writes grouping sets over output columns, of which some are equal expressions.
func (g generator) groupingQuery() []string {
	expr := func() string { return g.one("i", "i", "s", "id % 2", "i > 1") }
	names := []string{"p", "q", "3"}
	g.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	by := strings.NewReplacer("X", names[0], "Y", names[1], "Z", names[2]).Replace(g.one(
		"X, ROLLUP (Y, Z)", "CUBE (X, Y), Z", "GROUPING SETS ((X, Y), (Z), ())", "ROLLUP (X, (Y, Z))", "DISTINCT ROLLUP (X, Y), ROLLUP (X, Z)",
	))
	more := g.one("count(*)", "sum(n)", "(SELECT count(*) FROM c o WHERE o.id < max(c.id))", "count(*) >= ALL (SELECT o.i FROM c o WHERE o.i > 0)", "sum(count(*)) OVER ()")
	return []string{"SELECT " + expr() + " AS p, " + expr() + " AS q, " + expr() + ", " + more + " FROM c" + g.one("", " WHERE id > 4", " WHERE id < 0") +
		" GROUP BY " + by + g.one("", "", " HAVING count(*) > 1")}
}

// withQuery writes nested and recursive WITH queries. Their names hide each other, and the tables a and b.
func (g generator) withQuery() []string {
	if g.IntN(2) == 0 {
		return []string{g.nestedWith(2, nil)}
	}
	step := g.one(
		"SELECT k + 1, d + 1 FROM w WHERE d < 3", "SELECT c.id, d + 1 FROM w JOIN c ON c.i = w.k WHERE d < 2",
		"SELECT DISTINCT k / 2, d + 1 FROM w WHERE d < 3", "SELECT k % 3, d + 1 FROM (SELECT * FROM w WHERE d < 3) q",
		"(WITH m AS (SELECT * FROM w) SELECT x.k + y.k, x.d + 1 FROM m x JOIN m y USING (k) WHERE x.d < 2)",
		"SELECT (count(*) OVER ())::int, d + 1 FROM w WHERE d < 3", "(SELECT k + 2, d + 1 FROM w WHERE d < 3 ORDER BY k LIMIT 2)",
		"SELECT generate_series(k, k + 1), d + 1 FROM w WHERE d < 2", "SELECT k / 2, d + 1 FROM w WHERE d < 3 GROUP BY 1, 2",
		"(WITH w AS (SELECT 8 AS k, 9 AS d) SELECT * FROM w)", "SELECT (SELECT max(i) FROM c WHERE id <= k), d + 1 FROM w WHERE d < 3",
		"SELECT c.id, d + 1 FROM w LEFT JOIN c ON c.id = k + 5 WHERE d < 3", "SELECT c.id, d + 1 FROM c LEFT JOIN w ON c.id = k WHERE d < 3",
		"(SELECT k + 1, d + 1 FROM w WHERE d < 3 EXCEPT SELECT id, 2 FROM c)", "SELECT x, d + 1 FROM w, LATERAL (SELECT k * 2 AS x) l WHERE d < 3",
	)
	seed := g.one("SELECT 1, 0", "VALUES (1, 0), (1, 0), (2, 1)", "SELECT i, 0 FROM c WHERE id < 4", "(SELECT id, 0 FROM c ORDER BY id DESC LIMIT 2)", "SELECT 1, 0 UNION SELECT 3, 1")
	recursive := "WITH RECURSIVE w(k, d) AS (" + seed + g.one(" UNION ", " UNION ALL ") + step + ") "
	return []string{g.one(
		recursive+"SELECT * FROM w", recursive+"SELECT count(*), sum(x.k) FROM w x JOIN w y USING (d)",
		"SELECT id, ("+strings.Replace(recursive, seed, "SELECT o.i, 0", 1)+"SELECT sum(k) FROM w) FROM c o WHERE id < 5",
	)}
}

// nestedWith writes a query with the column id. It reads none of the names in open, which are being defined.
func (g generator) nestedWith(depth int, open []string) string {
	from := "c"
	if name := g.one("a", "b"); !strings.Contains(strings.Join(open, ""), name) {
		from = name
	}
	body := "SELECT id + " + strconv.Itoa(g.IntN(3)) + " AS id FROM " + from + " WHERE id < " + strconv.Itoa(3+g.IntN(6))
	if depth == 0 || g.IntN(4) == 0 {
		return body
	}
	first, second := "a", "b"
	if g.IntN(2) == 0 {
		first, second = second, first
	}
	if g.IntN(2) == 0 { // the first may read the second
		return "WITH RECURSIVE " + first + " AS (" + g.nestedWith(depth-1, append([]string{first}, open...)) + "), " + second + " AS (" + g.nestedWith(0, []string{"a", "b"}) + ") " + body
	}
	return "WITH " + first + " AS (" + g.nestedWith(depth-1, open) + "), " + second + " AS (" + g.nestedWith(depth-1, open) + ") " + g.one(body, "("+g.nestedWith(0, open)+") UNION ALL "+body)
}
