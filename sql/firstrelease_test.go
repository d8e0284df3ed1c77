package sql

import (
	"strings"
	"testing"

	"graven/internal/testkit/tally"
	"graven/sql/sqlstate"
)

// goldenReplacements replace rows in version 1 of the format.
var goldenReplacements = []string{
	`CREATE TABLE a (id int PRIMARY KEY, m text UNIQUE) WITH (fillfactor = 90)`,
	`CREATE TABLE b (id int PRIMARY KEY)`,
	`INSERT INTO a VALUES (1, '007'); INSERT INTO b VALUES (1)`,
	`TRUNCATE b`,
	`ALTER TABLE a ALTER m TYPE int USING m::int`,
	`ALTER TABLE a ADD b int REFERENCES b`,
	`CREATE INDEX ON a (m DESC)`,
}

func (k *kit) wantsFormat(version int) {
	k.t.Helper()
	c, err := k.catalogNow()
	if err != nil {
		k.t.Fatal(err)
	}
	if c.V != version {
		k.t.Errorf("the tables have version %d, expected %d", c.V, version)
	}
}

// Statements of release 0.1.0 keep a vault at version 1, with the rows and the history that version 2 gives.
func TestStatementsKeepVersion1(t *testing.T) {
	tally.FromCI(t)
	for text, rows := range map[string]string{
		"TRUNCATE t": "",
		"TRUNCATE t RESTART IDENTITY; INSERT INTO t (s) VALUES ('9')":                                                       "1|9",
		"BEGIN; UPDATE t SET s = '3' WHERE id = 2; TRUNCATE t; INSERT INTO t VALUES (1, '07'); COMMIT":                      "1|07",
		"BEGIN; TRUNCATE t; INSERT INTO t VALUES (5); TRUNCATE t; INSERT INTO t VALUES (6); COMMIT":                         `6|\N`,
		"ALTER TABLE t ALTER s TYPE int USING s::int":                                                                       "1|7\n2|8",
		"ALTER TABLE t ALTER id TYPE numeric":                                                                               "1|07\n2|8",
		"ALTER TABLE t DROP CONSTRAINT t_pkey; ALTER TABLE t ADD PRIMARY KEY (s)":                                           "1|07\n2|8",
		"ALTER TABLE t ADD n serial, ADD g int GENERATED ALWAYS AS (id * 2) STORED":                                         "1|07|1|2\n2|8|2|4",
		"BEGIN; ALTER TABLE t ADD p int REFERENCES t; UPDATE t SET p = 1 WHERE id = 2; COMMIT":                              "1|07|\\N\n2|8|1",
		"BEGIN; TRUNCATE t; ALTER TABLE t ADD p int REFERENCES t; INSERT INTO t VALUES (3, 'a', 3), (4, 'b', NULL); COMMIT": "3|a|3\n4|b|\\N",
		"BEGIN; DROP TABLE t; CREATE TABLE t AS SELECT 4 AS id; ALTER TABLE t ADD PRIMARY KEY (id); COMMIT":                 "4",
		"CREATE INDEX ON t (s DESC NULLS LAST) WITH (fillfactor = 70)":                                                      "1|07\n2|8",
	} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			var history string
			for i, first := range []string{"CREATE SCHEMA s", "CREATE SEQUENCE s", "CREATE SEQUENCE s; SET default_transaction_isolation = 'read committed'"} {
				k := newKit(t)
				k.db.opts.ReadCommitted = i == 2
				k.must(first + "; CREATE TABLE t (id serial PRIMARY KEY, s text UNIQUE); INSERT INTO t VALUES (1, '07'), (2, '8');" + text)
				k.wants(rows, "TABLE t ORDER BY id")
				k.must("SELECT graven_check('t')")
				const versions = "SELECT to_jsonb(h) - 'time' FROM t_history h ORDER BY id, seq"
				if i == 0 {
					history = strings.Join(k.must(versions), "\n")
					continue
				}
				k.wants(history, versions)
				k.wantsFormat(1)
			}
		})
	}
}

func TestTruncateInPlaceLosesNoConcurrentRow(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); BEGIN; TRUNCATE t")
	if _, _, err := run(k.session("bob"), "INSERT INTO t VALUES (2)"); err != nil {
		t.Fatal(err)
	}
	k.fails(sqlstate.SerializationFailure, "COMMIT")
	k.wants("1\n2", "TABLE t ORDER BY id")
	k.wantsFormat(1)
}

func TestViewsOfFirstRelease(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, a int[]); INSERT INTO t VALUES (1, '{5,NULL}'), (2, '{7}')")
	const count = "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 3 "
	for _, c := range []struct{ query, rows, elsewhere string }{
		{count + "ORDER BY 1) TABLE r", "1 2 3", sqlstate.FeatureNotSupported},
		{count + "ORDER BY 1 DESC LIMIT 2) TABLE r", "2 3", sqlstate.FeatureNotSupported},
		{"WITH RECURSIVE t AS (SELECT id FROM t) TABLE t", "1 2", sqlstate.BadRecursion},
		{"WITH RECURSIVE t AS (SELECT id FROM t UNION SELECT id + 1 FROM t WHERE id < 3) TABLE t", "1 2 3", sqlstate.BadRecursion},
		{"SELECT CASE WHEN id = 2 THEN unnest(a) ELSE 0 END AS n FROM t", "0 0 7", sqlstate.FeatureNotSupported},
		{"SELECT coalesce(unnest(a), 0) FROM t", "0 5 7", sqlstate.FeatureNotSupported},
		{"SELECT id FROM t ORDER BY NULL", "1 2", sqlstate.Syntax},
		{"SELECT sum(id) OVER (w) FROM t WINDOW w AS (ORDER BY id ROWS 0 PRECEDING)", "1 2", sqlstate.Windowing},
		{"SELECT sum(id) OVER (w ORDER BY id DESC) FROM t WINDOW w AS (ORDER BY id > 0)", "2 3", sqlstate.Windowing},
		{"SELECT sum(id) OVER w FROM t WINDOW w AS (), w AS ()", "3 3", sqlstate.Windowing},
	} {
		k.wants(strings.ReplaceAll(c.rows, " ", "\n"), "CREATE VIEW v AS "+c.query+"; TABLE v ORDER BY 1")
		k.must("SELECT pg_get_viewdef('v'::regclass); ALTER TABLE t ADD x int; ALTER TABLE t DROP x; DROP VIEW v")
		k.fails(c.elsewhere, c.query)
	}
}

func TestGeneratedColumnsOfFirstRelease(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	add := func(typ, expr string) string {
		return "ALTER TABLE t ADD " + typ + " GENERATED ALWAYS AS (" + expr + ") STORED;"
	}
	k.must("CREATE TABLE t (doc jsonb, at timestamptz, day date GENERATED ALWAYS AS (at::date) STORED)")
	for _, varying := range []string{"now()", "age(at)", "current_user", "random()"} {
		k.fails(sqlstate.InvalidDefinition, add("x text", varying))
	}
	k.must("SET TIME ZONE 'Asia/Tokyo'; SET DateStyle = German")
	k.fails(sqlstate.InvalidDefinition, add("x date", "at::date"))
	k.must(add("d date", "(doc->>'d')::date") + add("s text", "concat((doc->>'d')::date, '/', jsonb_build_array(1))"))
	k.must(`INSERT INTO t VALUES ('{"d": "2026-03-04"}', '2026-01-02 03:00'); RESET ALL`)
	k.wants("2026-01-01|2026-03-04|2026-03-04/[1]", "SELECT day, d, s FROM t")
	k.wantsFormat(1)
}
