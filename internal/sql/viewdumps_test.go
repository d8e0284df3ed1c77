package sql

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestViewTextInPostgres runs the text that a dump has for a view, after the view's tables have changed.
func TestViewTextInPostgres(t *testing.T) {
	tally.FromCI(t)
	k, o := newKit(t), newOracle(t)
	k.agrees(o, `CREATE SCHEMA p; CREATE SCHEMA q; CREATE TABLE p.t (a int, b int); CREATE TABLE q.t (c int, d int);
		INSERT INTO p.t VALUES (1, 2); INSERT INTO q.t VALUES (3, 4); SELECT 1`)
	queries := []string{
		"SELECT (t).a, ROW(t.*)::text AS r FROM p.t",
		"SELECT (t).* FROM p.t",
		"SELECT (x).a, (SELECT (x).b) AS c FROM p.t x(b, a)",
		"SELECT to_jsonb(s) AS named, to_jsonb(ROW(s.*)) AS numbered FROM (TABLE p.t) s",
		"SELECT p.t.a, sum(t.b) OVER (ORDER BY t.a) FROM p.t GROUP BY p.t.a, t.b HAVING t.b > 0 ORDER BY p.t.a",
		"WITH unused AS (SELECT t.a FROM p.t) SELECT DISTINCT ON (t.a) t.a FROM p.t UNION ALL SELECT t.c FROM q.t ORDER BY 1",
		"SELECT (r).a + 1 AS n FROM (SELECT t AS r FROM p.t) s GROUP BY (r).a + 1",
		"SELECT DISTINCT (SELECT max(a) FROM p.t) AS n FROM q.t ORDER BY (SELECT max(a) FROM p.t)",
		"SELECT array_agg(DISTINCT p.t.a ORDER BY p.t.a) FROM p.t GROUP BY t.b + 1 HAVING t.b + 1 > 0",
		"SELECT * FROM p.t, q.t",
		"SELECT p.t.*, q.t.c FROM p.t, q.t",
		"SELECT (SELECT p.t.a + t.c FROM q.t) AS n FROM p.t",
		"SELECT j.* FROM (p.t JOIN q.t ON p.t.a < q.t.c) j",
	}
	for i, query := range queries {
		k.agrees(o, fmt.Sprintf("CREATE VIEW v%d AS %s; %[2]s", i, query))
	}
	for _, change := range []string{"ADD e int", "RENAME a TO f", "RENAME b TO a", "RENAME f TO b"} {
		k.agrees(o, "ALTER TABLE p.t "+change+"; SELECT 1")
		for i := range queries {
			view := fmt.Sprintf("SELECT to_jsonb(v) FROM v%d v", i)
			text := strings.TrimSuffix(k.must(fmt.Sprintf("SELECT pg_get_viewdef('v%d'::regclass)", i))[0], ";")
			text = "SELECT to_jsonb(v) FROM (" + text + ") v"
			k.agrees(o, view)
			k.agrees(o, text)
			k.wants(strings.Join(k.must(view), "\n"), text)
		}
	}
}

// pg_dump writes a view after the tables that pg_depend lists for it.
func TestViewOfThePastDependsOnItsTable(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must("CREATE SCHEMA z; CREATE TABLE z.t (id int)")
	for _, from := range []string{"z.t_history", `graven."z.t_history"`, "z.t_diff(0, now())", "z.t FOR SYSTEM_TIME ALL"} {
		k.must("CREATE OR REPLACE VIEW a AS SELECT id FROM " + from)
		k.wants("1", "SELECT count(*) FROM pg_depend WHERE classid = 'pg_rewrite'::regclass AND refobjid = 'z.t'::regclass")
	}
	k.must("CREATE TABLE u AS SELECT 7 AS id")
	k.must("CREATE VIEW b AS SELECT id FROM u_diff(0, now()) JOIN u_history USING (id); SET search_path = ''")
	k.wants("7", k.must("SELECT pg_get_viewdef('public.b'::regclass)")[0])
}
