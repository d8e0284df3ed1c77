package postgres

import (
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

func TestComputedTextIsRefused(t *testing.T) {
	run := withIngestedTable(t)
	must(t, run("ALTER DATABASE main SET lc_ctype = 'C.UTF-8'"))
	must(t, run("SELECT upper(id::text) FROM t ORDER BY 1"))
	must(t, run(`UPDATE graven_ingest SET step = step + 1; COMMENT ON COLUMN t.id IS 'graven:differs=computed-order,computed-case'; COMMENT ON COLUMN t.name IS 'graven:differs=order,case'; `+
		`CREATE VIEW v AS SELECT id::text AS label FROM t; CREATE INDEX ON t (lower(trim(plain))); CREATE TABLE own (a text CHECK (lower(trim(a)) > ''))`))
	for cause, queries := range map[string][]string{
		"computed text has another collation": {
			"SELECT id::text FROM t ORDER BY 1", "SELECT min(id::text) FROM t", "SELECT CASE WHEN id > 1 THEN 'a' ELSE 'B' END, count(*) FROM t GROUP BY 1 ORDER BY 1",
			"SELECT 1 FROM t ORDER BY to_jsonb(id)->>'a'", "SELECT 1 FROM t WHERE id || 'a' < 'B'", "SELECT greatest('a', 'B') FROM t", "SELECT 'a' < 'B', (SELECT id FROM t)",
			"SELECT 1 FROM v ORDER BY label", "SELECT 'a' FROM t UNION SELECT 'B' ORDER BY 1", "SELECT 1 FROM t, (VALUES ('a'), ('B')) l (k) ORDER BY k",
			"SELECT rank() OVER (ORDER BY id::text) FROM t", "SELECT array_agg(DISTINCT id::text) FROM t", "SELECT min(id::text) OVER (ORDER BY plain) FROM t",
			"SELECT 1 FROM graven.t_history ORDER BY id::text", `SELECT 1 FROM t ORDER BY id::text COLLATE "default"`, `SELECT id::text COLLATE "C" AS k FROM t ORDER BY id::text`,
			"SELECT 1 FROM t WHERE id::text > ALL (SELECT 'a' FROM own WHERE a = 'b')", "SELECT 1 FROM t WHERE (plain, id::text) > ('a', 'b')",
			"WITH RECURSIVE r (k) AS (SELECT 'a'::text UNION SELECT id::text FROM r, t) SELECT max(k) FROM r",
		},
		"computed text has another letter case": {"SELECT upper(id::text) FROM t", "SELECT lower('É') FROM t", "SELECT 1 FROM v WHERE label ILIKE 'é'"},
		"in its source":                         {`SELECT name COLLATE "C" AS k FROM t ORDER BY name`, `SELECT 1 FROM t ORDER BY name COLLATE "default"`, `SELECT lower(name) COLLATE "C.utf8" FROM t`},
		"in a definition":                       {`CREATE VIEW w AS SELECT name COLLATE "C.utf8" FROM t`, `CREATE TABLE w (a text COLLATE "C.utf8")`},
		"": {
			"SELECT id::text AS k, 'a' || name FROM t WHERE id < '5' AND id::text = '1' AND plain > 'a' AND plain ILIKE 'a' ORDER BY id, plain, graven_key", "SELECT max(plain), min(id) FROM t",
			"SELECT upper(trim(a)) FROM own ORDER BY 1", "INSERT INTO own SELECT plain FROM t", "SELECT 1 FROM graven.t_history ORDER BY operation, plain",
			"UPDATE graven_ingest SET step = step + 1; UPDATE t SET plain = 'e' WHERE id = 1; INSERT INTO t (id) VALUES (2) ON CONFLICT (id) DO UPDATE SET plain = 'f'",
			`SELECT (to_jsonb(name)->>'a') COLLATE "C", count(*) FROM t GROUP BY 1 ORDER BY 1`, `SELECT to_jsonb(name)->>'a', count(*) FROM t GROUP BY 1 ORDER BY (to_jsonb(name)->>'a') COLLATE "C"`,
			`SELECT (name || 'a') COLLATE "C" FROM t GROUP BY (name || 'a') COLLATE "C" ORDER BY (name || 'a') COLLATE "C"`, `SELECT name COLLATE "C" FROM t GROUP BY name ORDER BY 1`,
			`SELECT min(id::text COLLATE "C") FROM t`, `SELECT CASE WHEN id > 1 THEN 'a' ELSE 'B' END COLLATE "C" FROM t ORDER BY 1`, `SELECT 1 FROM t WHERE name < 'a' COLLATE "C"`,
			`SELECT k FROM (SELECT id::text COLLATE "C" AS k FROM t) s ORDER BY k`, `SELECT 'a' COLLATE "C" FROM t UNION SELECT 'B' ORDER BY 1`, `SELECT 1 FROM t WHERE (name COLLATE "C", id) > ('a', 1)`,
			`SELECT 1 FROM t ORDER BY lower(trim(name COLLATE "C.utf8"))`, `SELECT string_agg(name, '' ORDER BY (name || 'a') COLLATE "C") FROM t`,
			`SELECT 1 / count(*) FROM t WHERE id = 1 AND (name || 'Émile') COLLATE "C.utf8" ILIKE '%émile%'`,
		},
	} {
		for _, text := range queries {
			if err := run(text); cause == "" && err != nil || cause != "" && (sqlstate.Of(err) != sqlstate.FeatureNotSupported || !strings.Contains(err.Error(), cause)) {
				t.Errorf("%s: expected %q, got %v", text, cause, err)
			}
		}
	}
	must(t, run("ALTER DATABASE main SET lc_ctype = 'C'"))
	if err := run(`SELECT lower(name COLLATE "C.utf8") FROM t`); err == nil || !strings.Contains(err.Error(), "requires a vault with the locale C.UTF-8") {
		t.Errorf("in the locale C: %v", err)
	}
}
