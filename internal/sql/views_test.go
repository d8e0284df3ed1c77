package sql

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/migrations"
	"graven/internal/testkit/tally"
)

// viewShapes are queries over t0 and t1. $a and $b are a column of each, and $n is a name that t0 may get later.
var viewShapes = []string{
	"TABLE t0",
	"SELECT count(*) FROM (SELECT DISTINCT * FROM t0) s",
	"SELECT s::text FROM (SELECT x.*, y.id AS other FROM t0 x LEFT JOIN t1 y USING (id)) s",
	"SELECT * FROM t0 NATURAL FULL JOIN (SELECT id, 1 AS $n FROM t1) s",
	"SELECT id FROM t0 NATURAL JOIN (SELECT id, 1 AS $n FROM t1) s",
	"WITH c(k, l) AS (SELECT * FROM t0) SELECT k, l FROM c",
	"SELECT id FROM (TABLE t0 UNION ALL TABLE t0) s WHERE EXISTS (SELECT * FROM t1 WHERE id > s.id)",
	"SELECT s::text FROM (TABLE t0 EXCEPT SELECT * FROM t0 WHERE id = 2) s",
	"SELECT k, m FROM t0 x(k, l, m)",
	"SELECT k, o FROM (t0 CROSS JOIN t1) j(k, l, m, o)",
	"SELECT (SELECT count(*) FROM t0 WHERE id > $n) FROM (SELECT id AS $n FROM t1) s",
	"SELECT id % 2 AS $n, count($a) FROM t0 GROUP BY $n",
	"SELECT to_jsonb($n) FROM t0 $n",
	"SELECT ROW(x.*)::text AS fixed, to_jsonb(x.*) AS whole, (x).$a FROM t0 x",
	"SELECT (r).* FROM (SELECT x AS r FROM t0 x) s",
	"SELECT x.$a AS p, l.$b AS q FROM t0 x, LATERAL (SELECT * FROM t1 WHERE id > x.id ORDER BY 1 LIMIT 1) l",
}

// TestRandomViews creates views between random changes. Each must give PostgreSQL's rows after every step, also AS OF
// that step later on, and so must its pg_get_viewdef.
func TestRandomViews(t *testing.T) {
	tally.FromCI(t)
	k, o := newKit(t), newOracle(t)
	both := func(text string) {
		t.Helper()
		if _, err := o.run(text); err != nil {
			t.Fatalf("PostgreSQL: %s: %v", text, err)
		}
		k.must(text)
	}
	same := func(query string, want []string) {
		t.Helper()
		if got := slices.Sorted(slices.Values(k.must(query))); !slices.Equal(got, want) {
			t.Fatalf("%s\ngives      %q\nPostgreSQL %q", query, got, want)
		}
	}
	compared := map[int]int{}
	for seed := range uint64(2) {
		both(fmt.Sprintf("CREATE SCHEMA s%d; SET search_path = s%[1]d", seed))
		random, live, past := rand.New(rand.NewPCG(seed, 1)), map[int]bool{}, map[string][]string{}
		for _, step := range migrations.Generate(seed, 30, migrations.All&^migrations.RenameTable) {
			for _, text := range step.Statements {
				// Only the views that PostgreSQL names are dropped, so Graven must not depend on more.
				for _, err := o.run(text); err != nil; _, err = o.run(text) {
					i := blockingView(t, err)
					both(fmt.Sprint("DROP VIEW v", i))
					delete(live, i)
				}
				k.must(text)
			}
			for i, shape := range viewShapes {
				if query := fillShape(shape, step.Tables, random); !live[i] && query != "" {
					both(fmt.Sprintf("CREATE VIEW v%d AS %s", i, query))
					live[i] = true
				} else if live[i] {
					query = fmt.Sprint("SELECT * FROM v", i)
					want, err := o.run(query)
					if err != nil {
						t.Fatal(err)
					}
					slices.Sort(want)
					if same(query, want); step.Kinds != 0 {
						same(k.must(fmt.Sprintf("SELECT pg_get_viewdef('v%d'::regclass)", i))[0], want)
						past[fmt.Sprint(query, " AS OF SYSTEM TIME ", k.written)] = want
						compared[i] += len(want)
					}
				}
			}
		}
		for query, want := range past {
			same(query, want)
		}
	}
	for i, shape := range viewShapes {
		if compared[i] == 0 {
			t.Errorf("no row was compared after a schema change: %s", shape)
		}
	}
}

// blockingView returns the number of the view because of which PostgreSQL refused a statement.
func blockingView(t *testing.T, err error) (i int) {
	t.Helper()
	if e, is := errors.AsType[*pgconn.PgError](err); is {
		_, rest, _ := strings.Cut(e.Detail, "view v")
		if _, err := fmt.Sscanf(rest, "%d", &i); err == nil {
			return i
		}
	}
	t.Fatal(err)
	return 0
}

// fillShape returns "" if t0 has too few columns or no free name.
func fillShape(shape string, list []migrations.Table, random *rand.Rand) string {
	free := slices.DeleteFunc(strings.Fields("a b c d e"), func(name string) bool {
		return slices.ContainsFunc(list[0].Columns, func(c migrations.Column) bool { return c.Name == name })
	})
	if len(free) == 0 || len(list[0].Columns) < 3 {
		return ""
	}
	column := func(t migrations.Table) string { return t.Columns[random.IntN(len(t.Columns))].Name }
	return strings.NewReplacer("$a", column(list[0]), "$b", column(list[1]), "$n", free[random.IntN(len(free))]).Replace(shape)
}

func TestViewsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, a int, b int); INSERT INTO t VALUES (1, 5, 7), (2, 5, 8);
		CREATE TABLE u (name text); INSERT INTO u VALUES ('x'); CREATE VIEW base AS SELECT a FROM t`)
	const add = "ALTER TABLE t ADD name text DEFAULT ''"
	for _, c := range []struct{ query, change, refusal string }{
		{query: "SELECT name, (SELECT max(id) FROM t WHERE name <> '') FROM u", change: add},
		{query: "SELECT name, (SELECT max(id) FROM t WHERE name <> '') FROM u", change: "ALTER TABLE t RENAME b TO name"},
		{query: "SELECT count(*) FROM (SELECT DISTINCT * FROM base) s", change: "CREATE OR REPLACE VIEW base AS SELECT a, b FROM t"},
		{query: "SELECT t.*, count(*) FROM t, u GROUP BY id", change: add},
		{query: "SELECT s::text FROM t s TABLESAMPLE system (100)", change: add},
		{query: "SELECT s::text FROM (SELECT public.t.* FROM public.t) s", change: add},
		{query: "SELECT z FROM (TABLE t) s(x, y, z)", change: "ALTER TABLE t DROP a CASCADE"},
		{query: "SELECT id FROM (TABLE t UNION ALL TABLE t) s WHERE EXISTS (TABLE t)", change: "ALTER TABLE t DROP b"},
		{query: "SELECT id FROM t WHERE b + 1 = 8", change: "ALTER TABLE t RENAME b TO c; ALTER TABLE t ADD b int; CREATE INDEX ON t ((b + 1))"},
		{query: "SELECT id FROM t WHERE a = 5", change: "CREATE INDEX ON t ((b + 1)); ALTER TABLE t DROP b"},
		{query: "SELECT actor, s::text FROM (TABLE t_history) s", change: "ALTER TABLE t ADD actor text"},
		{query: "SELECT id FROM t_history", change: "CREATE TABLE t_history (id int)"},
		{query: "SELECT s::text FROM (SELECT * FROM t FOR SYSTEM_TIME ALL) s", change: "ALTER TABLE t ADD c int"},
		{query: "SELECT b FROM t AS OF SYSTEM TIME " + itoa(int(k.written)), change: "ALTER TABLE t DROP b"},
		{"SELECT b FROM t_history", "ALTER TABLE t RENAME b TO c", sqlstate.DependentObjects},
		{"SELECT count(*) FROM (SELECT DISTINCT * FROM t) s", "ALTER TABLE t DROP b", sqlstate.DependentObjects},
		{"SELECT id FROM (TABLE t UNION TABLE t) s", "ALTER TABLE t DROP b", sqlstate.DependentObjects},
		{"SELECT id FROM (TABLE t ORDER BY 3 LIMIT 1) s", "ALTER TABLE t DROP b", sqlstate.DependentObjects},
		{"SELECT count(*) FROM t NATURAL JOIN t x", "ALTER TABLE t DROP b", sqlstate.DependentObjects},
		{"SELECT ROW(t.*)::text FROM t", "ALTER TABLE t DROP b", sqlstate.DependentObjects},
		{"SELECT s::text FROM (TABLE t) s", "ALTER TABLE t ALTER b TYPE text", sqlstate.FeatureNotSupported},
	} {
		want := strings.Join(k.must("BEGIN; CREATE VIEW v AS "+c.query+"; "+c.query), "\n")
		if c.refusal != "" {
			k.fails(c.refusal, c.change)
		} else {
			k.wants(want, c.change+"; TABLE v")
			k.wants(want, k.must("SELECT pg_get_viewdef('v'::regclass)")[0])
		}
		k.must("ROLLBACK")
	}
}

func TestViewsWithoutSources(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	key := tables.DocKey(tables.ViewPrefix, "v")
	k.must("CREATE TABLE t (a int); INSERT INTO t VALUES (50), (50), (20)")
	k.forge(string(key), `{"name":"v","view":90,"query":"SELECT sum(a) FROM (SELECT DISTINCT * FROM t) s"}`)
	k.wants("70", "ALTER TABLE t ADD id serial; TABLE v")
	k.rewritten(key, `"}`, `","comment":"by 0.2.0"}`)
	k.wants("70", "TABLE v")
	before := k.must("SHOW graven.position")[0]
	k.forge(string(key), k.document(key)) // CREATE OR REPLACE with the same text
	k.wants("120", "TABLE v")
	k.wants("70", "SELECT * FROM v AS OF SYSTEM TIME "+before)
	k.wants("120", "BEGIN; ALTER VIEW v RENAME TO w; ALTER TABLE t ADD doc json; TABLE w")
	k.must("ROLLBACK")
	k.rewritten(tables.DocKey(tables.TablePrefix, "t"), `"column":2`, `"column":3`) // dropped and added again
	k.fails(sqlstate.UndefinedColumn, "TABLE v")
	k.wants("3", "CREATE OR REPLACE VIEW v AS SELECT count(*) FROM t; TABLE v")
}

func TestRightsOnOlderView(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	const create = "CREATE OR REPLACE VIEW v AS SELECT a FROM t"
	past := "SELECT * FROM v AS OF SYSTEM TIME " + k.recordOf("CREATE TABLE t (a int); INSERT INTO t VALUES (1);"+create)
	r := k.restricted("v=select")
	k.must("ALTER TABLE t ADD b int;" + create)
	r.gets(t, "1", past)
	k.must("ALTER TABLE t RENAME a TO secret; ALTER TABLE t RENAME b TO a;" + create)
	r.denied(t, past) // the same text read another column
}

// sourcesOfTall is what the view in tables.json has gained since release 0.1.0 wrote it.
const sourcesOfTall = `,"sources":[{"from":0,"table":1,"had":[{"name":"id","column":1},{"name":"name","column":2},{"name":"height","column":3},` +
	`{"name":"born","column":4},{"name":"seen","column":5},{"name":"mail","column":6},{"name":"tags","column":7},` +
	`{"name":"extra","column":8},{"name":"initial","column":10},{"name":"rank","column":13},{"name":"note","column":14}]}]`

func TestGoldenViews(t *testing.T) {
	t.Parallel()
	now := writesGolden(t, []string{
		"CREATE TABLE t (id int PRIMARY KEY, actor text)",
		"CREATE VIEW v AS TABLE t",
		"CREATE VIEW w AS SELECT seq FROM generate_series(1, 2), v NATURAL JOIN t_history",
	})
	if *update {
		writeGolden(t, "views.json", now)
	}
	var want goldenTables
	if readGolden(t, "views.json", &want); !slices.Equal(now.Entries, want.Entries) {
		t.Errorf("written are\n%s\nexpected\n%s", now.Entries, want.Entries)
	}
}
