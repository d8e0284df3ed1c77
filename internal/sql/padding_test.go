package sql

import (
	"slices"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/testkit/tally"
)

const paddedTable = `CREATE TABLE t (id int PRIMARY KEY, c char(3), d char(5), v varchar(5), s text, b bpchar, list char(3)[]);
	INSERT INTO t VALUES (1, 'a', 'e', 'i ', 'm  ', 'q', '{a,NULL,zz}'), (2, NULL, 'f', 'j', 'n ', 'r', '{}'), (3, 'é', NULL, NULL, NULL, NULL, NULL), (4, '', 'g', 'k', 'o', 's', '{y}')`

// TestPaddingAsPostgreSQL shows each way to make a value of char(n) in each way that a value can be seen.
func TestPaddingAsPostgreSQL(t *testing.T) {
	tally.FromCI(t)
	k, o := newKit(t), newOracle(t)
	check := func(text string) {
		t.Helper()
		if d := differs(k, o, text); d != "" {
			t.Error(d)
		}
	}
	check(paddedTable)
	var sources []string
	for _, x := range []string{
		"c", "b", "c::bpchar", "'a '::bpchar", "coalesce(c, d)", "coalesce(c, s)", "coalesce(s, c)", "coalesce(c, v)", "coalesce(v, c)", "coalesce(c, b)",
		"coalesce(c, 'x')", "coalesce(c, 'long  ')", "coalesce(c, NULL)", "coalesce(coalesce(c, s), d)", "greatest(c, d)", "least(d, s, 'f ')",
		"CASE WHEN id = 1 THEN s ELSE c END", "CASE id WHEN 1 THEN c WHEN 2 THEN d END", "CASE WHEN id = 1 THEN c ELSE 'x' END",
		"nullif(coalesce(c, s), 'a')", "nullif(c, v)", "nullif(v, c)", "nullif(s::varchar(5), d)", "nullif('a '::varchar, 'b'::char(3))", "nullif('a ', c)", "nullif(NULL, c)", "nullif(s, c)",
		"nullif(coalesce(c, d), s)", "lag(c, 1, d) OVER (ORDER BY id)", "lead(c, 1, 'x ') OVER (ORDER BY id)",
		"min(coalesce(c, d)) OVER (ORDER BY id)", "(ARRAY[c, d])[id % 2 + 1]", "(ARRAY[c, s])[2]", "(ARRAY[c] || c)[2]", "(d || list)[1]", "(c || ARRAY[s])[2]",
		"(ARRAY[s] || c)[2]", "(list || ARRAY[d])[1]", "(list || '{\"x \"}')[1]", "(array_remove(list, 'a'))[2]", "(array_append(list, 'x '))[1]",
		"(array_prepend(d, list))[1]", "(array_cat(list, ARRAY[d]))[1]", "(array_replace(list, 'a', d))[1]", "(array_fill(c, '{2}'))[2]",
		"(trim_array(ARRAY[c, c], 1))[1]", "(list::bpchar[])[1]", "('{\"a \"}'::bpchar[])[1]", "(ARRAY(SELECT u.c FROM t u ORDER BY id))[id]",
		"(SELECT coalesce(u.c, t.d) FROM t u WHERE u.id = 2)", "unnest(list)", "unnest(ARRAY[c, d])",
	} {
		sources = append(sources, "SELECT "+x+" AS x FROM t")
	}
	for _, op := range []string{"UNION", "UNION ALL", "EXCEPT", "EXCEPT ALL"} {
		for _, other := range []string{"d", "s", "'x '", "NULL"} {
			sources = append(sources, "SELECT c AS x FROM t "+op+" SELECT "+other+" FROM t")
		}
	}
	sources = append(sources,
		"SELECT c AS x FROM t INTERSECT SELECT 'a  '", "VALUES ('a'::char(2)), ('b'), ('c  '::text)",
		"SELECT mode() WITHIN GROUP (ORDER BY c) FROM t", "SELECT percentile_disc(1) WITHIN GROUP (ORDER BY coalesce(c, s)) FROM t",
		"SELECT max(coalesce(c, s)) FROM t", "SELECT (array_agg(coalesce(c, s) ORDER BY id))[2] FROM t", "SELECT coalesce(c, s) FROM t GROUP BY ROLLUP (coalesce(c, s))",
		"SELECT c FROM t JOIN (VALUES ('a '::text)) AS u (c) USING (c)", "SELECT c FROM t RIGHT JOIN (VALUES ('a '::text)) AS u (c) USING (c)",
		"SELECT c FROM t FULL JOIN (VALUES ('z'::char(2))) AS u (c) USING (c)",
		"WITH RECURSIVE r AS (SELECT c, id FROM t UNION ALL SELECT c, id + 4 FROM r WHERE id < 5) SELECT c FROM r",
		"WITH RECURSIVE r AS (SELECT c::bpchar || '' AS s, coalesce(c, d) AS x FROM t UNION SELECT DISTINCT s, x FROM r) SELECT x FROM r")
	for _, source := range sources {
		from := " FROM (" + source + ") AS q (x)"
		check("SELECT x, pg_typeof(x), concat(x, '.'), format('%s.', x), x || '.', length(x), octet_length(x), x::text, x::varchar(2), x::char(4), to_json(x), ROW(x)" + from)
		check("SELECT ARRAY[x], array_to_string(ARRAY[x, x], '.'), json_build_object(coalesce(x, 'k'), ARRAY[x]), array_position(ARRAY[x], 'a'), ARRAY[x] @> '{n}', ARRAY[x] = '{a}'" + from)
		check("SELECT x LIKE '_', x ILIKE '% ', x ~ ' $', x SIMILAR TO '_ +', x LIKE ANY ('{_,__}'), x LIKE '_' ESCAPE '!', x SIMILAR TO '_' ESCAPE '!', x ^@ 'a ', 'a' LIKE x" + from)
		check("SELECT x::bytea, x = 'a', x < 'a!', x IN ('a', 'n'), x = ANY ('{a,n}'::text[]), x IN (SELECT s FROM t), x IN (SELECT c FROM t), x <= ALL (SELECT d FROM t WHERE id < 3)" + from)
		check("SELECT count(DISTINCT x), string_agg(x, '.' ORDER BY x), string_agg(DISTINCT x, '.')" + from)
	}
}

func TestPaddingShowsButDoesNotCompare(t *testing.T) {
	k := newKit(t)
	k.must(paddedTable)
	k.wants("a  .\nn .\né  .\n   .", `SELECT concat(coalesce(c, s), '.') FROM t ORDER BY id`)
	k.wants("2", `SELECT octet_length(nullif('a '::varchar(5), 'b'::char(3)))`)
	k.wants("1", `SELECT count(*) FROM t WHERE coalesce(c, s) LIKE 'a %'`)
	const equal = ` FROM (SELECT c AS x FROM t WHERE id = 1 UNION ALL SELECT 'a' UNION ALL SELECT 'a ') AS q`
	for query, want := range map[string]string{
		`SELECT count(DISTINCT x), count(DISTINCT ROW(x, 1)), count(DISTINCT ARRAY[x]), json_array_length(json_agg(DISTINCT x))` + equal: "1|1|1|1",
		`SELECT count(*)` + equal + ` GROUP BY x`:                           "3",
		`SELECT DISTINCT rank() OVER (ORDER BY x)` + equal:                  "1",
		`SELECT count(*)` + equal + ` JOIN t ON c = x`:                      "3",
		`SELECT count(*) FROM (SELECT x` + equal + ` EXCEPT SELECT 'a') e`:  "0",
		`SELECT count(*) FROM t WHERE (c, 1) IN (SELECT x, 1` + equal + `)`: "1",
	} {
		k.wants(want, query)
	}
	k.wants("x .|x  .", `SELECT concat(coalesce(c, $1), '.'), concat($2::bpchar, '.') FROM t WHERE id = 2`, "x ", "x  ")

	k.wants("z .|1", `PREPARE p (char(4)) AS SELECT concat(coalesce(c, $1), '.'), (SELECT count(*) FROM t WHERE c = $2) FROM t WHERE id = 2; EXECUTE p ('z ', 'a ')`)
	if got := types.AppendBinary(nil, types.Type{Kind: types.Padded, Mod: 4}, "é"); string(got) != "é  " {
		t.Errorf("the binary format of a char(3) is %q", got)
	}

	// No table or client sees a type other than bpchar.
	k.must(`CREATE TABLE u AS SELECT coalesce(c, s) AS x FROM t; INSERT INTO u SELECT coalesce(d, s) FROM t; CREATE UNIQUE INDEX ON u (x)`)
	k.wants("1", `SELECT count(*) FROM u WHERE x = 'n'`)
	k.wants(`{"a  ","m  "}`, `UPDATE t SET id = id WHERE id = 1 RETURNING ARRAY[c, s]`)
	list, _ := Parse(`SELECT coalesce(c, s) FROM t`)
	p, err := k.Prepare(list[0], nil)
	if err != nil || p.Columns()[0].Type != types.Of(types.Padded) {
		t.Errorf("got the columns %v: %v", p.Columns(), err)
	}
	k.fails(sqlstate.BadTableDefinition, `CREATE VIEW w AS SELECT c FROM t; CREATE OR REPLACE VIEW w AS SELECT coalesce(c, 'x') AS c FROM t`)
	k.fails(sqlstate.BadTableDefinition, `CREATE VIEW y AS SELECT greatest(0, id::numeric(9,2)) AS n FROM t; CREATE OR REPLACE VIEW y AS SELECT id::numeric(9,2) AS n FROM t`)
	k.fails(sqlstate.FeatureNotSupported, `UPDATE t SET list[2] = 'a'`)
}

func TestCreateTableAsKeepsThePaddingOfItsColumn(t *testing.T) {
	k := newKit(t)
	k.must(paddedTable)
	warnings := 0
	k.Notify = func(string, *sqlstate.Error) { warnings++ }
	for query, want := range map[string]string{
		`SELECT coalesce(c, '-') FROM t WHERE id < 3`:                   "-  .\na  .",
		`SELECT c FROM t WHERE id = 1 UNION SELECT 'sum'`:               "a  .\nsum.",
		`SELECT 'x' UNION SELECT 'total' UNION SELECT 'z'::char(3)`:     "total.\nx.\nz.",
		`SELECT (array_agg(coalesce(c, '-') ORDER BY id))[1] FROM t`:    "a  .",
		`SELECT c FROM t WHERE id = 1 UNION ALL SELECT 'a grand total'`: "a.\na grand total.",
	} {
		warnings = 0
		k.wants(want, `CREATE TABLE u (x) AS `+query+`; SELECT concat(x, '.') FROM u ORDER BY x`)
		if k.must(`DROP TABLE u`); warnings != 1 {
			t.Errorf("%s: got %d warnings", query, warnings)
		}
	}
}

func TestIndexOfPaddedChoice(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, c char(4)); INSERT INTO t SELECT i, nullif(i, 7) FROM generate_series(1, 200) i;
		CREATE UNIQUE INDEX ON t (coalesce(c, '-')); CREATE INDEX ON t (lower(CASE WHEN id > 100 THEN c ELSE 'x' END))`)
	for condition, want := range map[string]string{`coalesce(c, '-') = '- '`: "7", `lower(CASE WHEN id > 100 THEN c ELSE 'x' END) = '150'`: "150"} {
		if rows, cost := k.measure(`SELECT id FROM t WHERE ` + condition); !slices.Equal(rows, []string{want}) || cost.rows > 10 {
			t.Errorf("%s: got %s after %v rows", condition, rows, cost.rows)
		}
	}
	k.wants("7", `SELECT id FROM t WHERE coalesce(c, '-') = $1::bpchar`, "-  ")
}

// The type of a UNION must not promise a precision that its literal lacks, or nothing would round it.
func TestLiteralInUnionIsFittedToItsColumn(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE t (n numeric(4,2), v varchar(2)); INSERT INTO t (n) SELECT n FROM t UNION ALL SELECT '1.005'`)
	k.wants("1.01", `SELECT n FROM t`)
	k.fails(sqlstate.StringTooLong, `INSERT INTO t (v) SELECT v FROM t UNION ALL SELECT 'long'`)
}
