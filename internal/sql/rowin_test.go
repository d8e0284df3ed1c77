package sql

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/sql/fastpath"
	"graven/internal/testkit/tally"
)

// rowInTables makes two tables that share half of their rows, and returns a list of as many pairs.
func (k *kit) rowInTables(size int) (list string) {
	for i, name := range []string{"l", "r"} {
		k.must(fmt.Sprintf(`CREATE TABLE %s (id int PRIMARY KEY, a int, b int, c text, n numeric, x int, y int);
			INSERT INTO %[1]s SELECT g, g, g + 1, g, g * 0.5, CASE WHEN g %% 7 > 0 THEN g END, CASE WHEN g %% 5 > 0 THEN g END
			FROM generate_series(%d, %d) g`, name, i*size/2+1, i*size/2+size))
	}
	var pairs []string
	for i := range size {
		pairs = append(pairs, fmt.Sprintf("(%d, %d)", 2*i, 2*i+1))
	}
	return strings.Join(pairs, ",")
}

func TestLinearRowIn(t *testing.T) {
	tally.FromCI(t)
	for name, query := range map[string]string{
		"not in":       "SELECT id FROM l WHERE (a, b) NOT IN (SELECT a, b FROM r)",
		"not":          "SELECT id FROM l WHERE NOT ((a, b) IN (SELECT a, b FROM r))",
		"all":          "SELECT id FROM l WHERE (a, b) <> ALL (SELECT a, b FROM r)",
		"in":           "SELECT id FROM l WHERE (a, b) IN (SELECT a, b FROM r)",
		"or":           "SELECT id FROM l WHERE x = 1 OR (a, b) IN (SELECT a, b FROM r)",
		"value":        "SELECT (a, b) IN (SELECT a, b FROM r), CASE WHEN (a, c) NOT IN (SELECT a, c FROM r) THEN 1 END FROM l",
		"nulls":        "SELECT id FROM l WHERE (x, y, c) NOT IN (SELECT y, x, c FROM r)",
		"numeric":      "SELECT id FROM l WHERE (n, a) NOT IN (SELECT n * 1.0, a::numeric FROM r)",
		"values":       "SELECT id FROM l WHERE (a, b) NOT IN (VALUES LIST)",
		"list":         "SELECT id FROM l WHERE (a, b) IN (LIST)",
		"indexed list": "SELECT id FROM l WHERE (id, b) IN (LIST)",
		"not in list":  "SELECT id FROM l WHERE (x, n) NOT IN (LIST)",
	} {
		t.Run(name, func(t *testing.T) {
			requireLinear(t, 100, func(k *kit, size int) []string {
				return []string{strings.ReplaceAll(query, "LIST", k.rowInTables(size))}
			})
		})
	}
}

func TestRowInSearchesAnIndex(t *testing.T) {
	tally.FromCI(t)
	k := newKit(t)
	k.rowInTables(2000)
	k.must("CREATE INDEX ON l (a, b); CREATE INDEX ON l (c, n)")
	list := func(format string) string {
		var rows []string
		for i := range 40 {
			rows = append(rows, fmt.Sprintf(format, 2*i, i))
		}
		return "(" + strings.Join(rows, ",") + ")"
	}
	for _, condition := range []string{
		"(a, b) IN (SELECT a, b FROM r WHERE id < 1010)", "x > 0 AND (a, b) = ANY (SELECT a, b FROM r WHERE id < 1010)",
		"(a, b) IN " + list("(%d, %d)"), "(b, a) IN " + list("(%d, %d)"), "(a, b) IN " + list("(%d.0, %d)"), "(id, x) IN " + list("(%d, %d)"),
		"(c, n) IN " + list("('%d', %d)"), "id = 7 OR (c, n) IN " + list("('%d', %d)"), "id = 7 OR (a, b) IN " + list("(%d, %d)"),
		"(c, n) IN (('1', NULL), " + list("('%d', %d)")[1:], "(a, b) IN ((1, 5000000000), " + list("(%d, %d)")[1:],
	} {
		if _, cost := k.measure("SELECT * FROM l WHERE " + condition); cost.rows > 200 {
			t.Errorf("%.60s reads %.0f rows", condition, cost.rows)
		}
	}
}

func TestRowInListOfParameters(t *testing.T) {
	k := newKit(t)
	k.rowInTables(4)
	var rows, args []string
	for i := range 600 {
		rows, args = append(rows, fmt.Sprintf("($%d, $%d)", 2*i+1, 2*i+2)), append(args, fmt.Sprint(2*i), fmt.Sprint(i))
	}
	list := "(" + strings.Join(rows, ",") + ") ORDER BY 1"
	k.wants("2\n4", "SELECT id FROM l WHERE (id, n) IN "+list, args...)
	k.wants("1\n3", "SELECT id FROM l WHERE (c, n) NOT IN "+list, args...)
}

func TestRowInListInDefinitions(t *testing.T) {
	k := newKit(t)
	fill := strings.NewReplacer("LISTED", "(a, b) IN ("+k.rowInTables(40)+")").Replace
	k.must(fill(`CREATE TABLE t (a int, b int, c int, listed boolean GENERATED ALWAYS AS (LISTED) STORED, CHECK (c > 0 OR LISTED));
		CREATE UNIQUE INDEX part ON t (c) WHERE LISTED; INSERT INTO t VALUES (2, 3, 1), (2, 4, 1), (2, NULL, 0)`))
	k.fails("23514", "INSERT INTO t VALUES (1, NULL, 0)")
	k.fails("23505", "INSERT INTO t VALUES (4, 5, 1)")
	k.must(fill("INSERT INTO t VALUES (4, 5, 1) ON CONFLICT (c) WHERE LISTED DO NOTHING"))
	k.wants("t\nf\n\\N", "SELECT listed FROM t ORDER BY b")
	k.wants("3", fill("SELECT b FROM t WHERE c = 1 AND LISTED"))
	if plan := strings.Join(k.must(fill("EXPLAIN SELECT b FROM t WHERE c = 1 AND LISTED")), "\n"); !strings.Contains(plan, "part") {
		t.Errorf("the partial index is not searched:\n%s", plan)
	}
}

func TestRowInWithNulls(t *testing.T) {
	tally.FromCI(t)
	o, g := newOracle(t), rand.New(rand.NewPCG(5, 6))
	kinds := [][]string{ // the types on the left and on the right, and then values
		{"int", "bigint", "1", "2", "3"},
		{"int", "numeric", "1", "2", "3.0"},
		{"numeric", "numeric", "1.5", "1.50", "2", "2.0", "'NaN'"},
		{"real", "float8", "0", "'-0'", "0.1", "'NaN'"},
		{"text", "varchar", "'1'", "'1.0'", "''"},
		{"char(3)", "char(2)", "'a'", "'a '", "'b'"},
		{"interval", "interval", "'1 day'", "'24 hours'", "'1 hour'"},
		{"bytea", "bytea", "''", "'a'"},
		{"jsonb", "jsonb", "'[1]'", "'[1.0]'", "'null'"},
		{"numeric[]", "numeric[]", "'{1,NULL}'", "'{1.0,NULL}'", "'{}'"},
		{"date", "timestamp", "'2020-01-01'", "'2020-01-02'"},
	}
	for round := range 60 {
		var columns [][]string
		var names, left, right []string
		for i := range 2 + g.IntN(1+round%7) {
			kind, name := kinds[g.IntN(len(kinds))], fmt.Sprint("c", i)
			columns, names = append(columns, kind[2:]), append(names, name)
			left, right = append(left, name+" "+kind[0]), append(right, name+" "+kind[1])
		}
		rows := func(count int) string {
			list, nulls := make([]string, count), g.IntN(4)
			for i := range list {
				var row []string
				for _, values := range columns {
					v := values[g.IntN(len(values))]
					if g.IntN(10) < nulls {
						v = "NULL"
					}
					row = append(row, v)
				}
				list[i] = "(" + strings.Join(row, ",") + ")"
			}
			return strings.Join(list, ",")
		}
		fill := strings.NewReplacer("ROW", strings.Join(names, ","), "LIST", rows(8)).Replace
		setup := fill(fmt.Sprintf(`DROP TABLE IF EXISTS l, r; CREATE TABLE l (id serial PRIMARY KEY, %s); CREATE TABLE r (id serial PRIMARY KEY, %s);
			INSERT INTO l (ROW) VALUES %s; INSERT INTO r (ROW) VALUES %s`, strings.Join(left, ","), strings.Join(right, ","), rows(60), rows(1+g.IntN(12))))
		if _, err := o.run(setup); err != nil {
			t.Fatal(err)
		}
		k := newKit(t)
		k.must(setup)
		if indexable := !strings.ContainsAny(left[0]+left[1], "j["); indexable {
			k.must([]string{"SELECT 1", "CREATE INDEX ON l (c1)", "CREATE INDEX ON l (c1, c0)", "CREATE INDEX ON l (c0, c1)"}[g.IntN(4)])
		}
		if round%4 == 0 {
			k.joinSpace.Bytes = 200
		}
		for _, off := range []bool{false, true} {
			k.db.fast = &fastpath.Switches{Eager: true}
			k.db.fast.Off[fastpath.RowMembership] = off
			for _, query := range []string{
				"SELECT id, (ROW) IN (SELECT ROW FROM r), (ROW) <> ALL (SELECT ROW FROM r WHERE id < 0) FROM l",
				"SELECT id FROM l WHERE (ROW) NOT IN (SELECT ROW FROM r)",
				"SELECT id FROM l WHERE (ROW) IN (SELECT ROW FROM r)",
				"SELECT id, (ROW) IN (SELECT ROW FROM r WHERE r.id < l.id % 5) FROM l",
				"SELECT id, (WITH w AS (SELECT ROW FROM r WHERE r.id < l.id % 5) SELECT (ROW) IN (SELECT * FROM w)) FROM l",
				"SELECT id, v, NOT v FROM (SELECT id, (ROW) IN (SELECT ROW FROM r) AS v FROM l) s WHERE v IS NOT FALSE",
				"SELECT min(id), (ROW) NOT IN (LIST) FROM l GROUP BY ROW",
				"SELECT NOT (l.ROW) IN (LIST), count(*) FROM l GROUP BY (ROW) IN (LIST)",
				"SELECT id FROM l WHERE (ROW) IN (LIST)",
				"SELECT DISTINCT (ROW) IN (LIST) FROM l",
				"SELECT l.id FROM generate_series(1, 2) i LEFT JOIN l ON id % 2 = i AND (ROW) IN (LIST)",
				"SELECT id FROM l WHERE id = 1 OR (ROW) IN (LIST)",
			} {
				k.agrees(o, fill(query)+fmt.Sprintf(" ORDER BY 1 -- %v, off: %v", left, off))
			}
			if !off && k.db.fast.Taken(fastpath.RowMembership) == 0 {
				t.Error("no row was looked up")
			}
		}
	}
}
