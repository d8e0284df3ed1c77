package sql

import (
	"strconv"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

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

func TestTruncateLosesNoConcurrentRow(t *testing.T) {
	t.Parallel()
	k := newKitInC(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); BEGIN; TRUNCATE t")
	if _, _, err := run(k.outsider().Session, "INSERT INTO t VALUES (2)"); err != nil {
		t.Fatal(err)
	}
	k.fails(sqlstate.SerializationFailure, "COMMIT")
	k.wants("1\n2", "TABLE t ORDER BY id")
}

// editStored changes the document of a definition behind the back of SQL.
func (k *kit) editStored(prefix, name string, edit func(doc string) string) {
	k.t.Helper()
	tx, key := &vault.Tx{}, tables.DocKey(prefix, name)
	tx.In(record.SpaceSQL)
	tx.Put(key, vault.Bytes([]byte(edit(k.storedDocument(key)))), vault.PutOptions{})
	tx.Put([]byte(tables.CatalogKey), vault.Bytes([]byte(k.storedDocument([]byte(tables.CatalogKey)))), vault.PutOptions{})
	if _, err := k.vault.Commit(k.t.Context(), tx); err != nil {
		k.t.Fatal(err)
	}
}

// storeView stores a view as release 0.1.0 did.
func (k *kit) storeView(name, query string) {
	k.t.Helper()
	k.must("CREATE VIEW " + name + " AS SELECT 1")
	k.editStored(tables.ViewPrefix, name, func(doc string) string {
		before, _, _ := strings.Cut(doc, `"query":`)
		return before + `"query":` + strconv.Quote(query) + "}"
	})
}

// Up to release 0.3.0, a typed NULL did not widen the type of coalesce.
func TestOnlyStoredDefinitionsKeepEarlierTypes(t *testing.T) {
	t.Parallel()
	const rounded = "round(coalesce(a, NULL::float8), 1)"
	k := newKit(t)
	k.must("CREATE TABLE g (a numeric CHECK (round(a, 1) > 0), r numeric GENERATED ALWAYS AS (round(a, 1)) STORED)")
	for _, text := range []string{
		"SELECT @ FROM g", "UPDATE g SET a = @", "CREATE VIEW v AS SELECT @ FROM g", "CREATE TABLE u AS SELECT @ FROM g", "CREATE INDEX ON g (@)",
		"CREATE INDEX ON g (a) WHERE @ > 0", "ALTER TABLE g ADD CHECK (@ > 0)", "ALTER TABLE g ALTER a TYPE numeric USING @",
		"CREATE TABLE u (a numeric, b numeric GENERATED ALWAYS AS (@) STORED)", "CREATE TABLE u (b numeric DEFAULT round(coalesce(1.5, NULL::float8), 1))",
		"CREATE DOMAIN d AS numeric CHECK (round(coalesce(VALUE, NULL::float8), 1) > 0)",
	} {
		k.fails(sqlstate.UndefinedFunction, strings.Replace(text, "@", rounded, 1))
	}
	k.editStored(tables.TablePrefix, "g", func(doc string) string {
		if strings.Count(doc, "round(a, 1)") != 2 {
			t.Fatalf("the table is stored as %s", doc)
		}
		return strings.ReplaceAll(doc, "round(a, 1)", rounded)
	})
	k.must("CREATE VIEW inner_view AS SELECT *, coalesce(a, NULL::float8) AS x FROM g; INSERT INTO g VALUES (1.26); ALTER TABLE g ADD n int")
	k.storeView("outer_view", "SELECT r, generate_series(1, 2), round(x, 1) FROM inner_view")
	k.wants("1.3|1|1.3\n1.3|2|1.3", "CREATE VIEW newer AS TABLE outer_view; TABLE newer")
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
		k.fails(c.elsewhere, "CREATE VIEW v AS "+c.query)
		k.storeView("v", c.query)
		k.wants(strings.ReplaceAll(c.rows, " ", "\n"), "TABLE v ORDER BY 1")
		k.must("SELECT pg_get_viewdef('v'::regclass); ALTER TABLE t ADD x int; ALTER TABLE t DROP x; DROP VIEW v")
		k.fails(c.elsewhere, c.query)
	}
}

func TestGeneratedColumnsOfFirstRelease(t *testing.T) {
	t.Parallel()
	k := newKitInC(t)
	k.must("CREATE TABLE t (doc jsonb, at timestamptz, day date GENERATED ALWAYS AS (NULL::date) STORED, s text GENERATED ALWAYS AS (NULL::text) STORED)")
	const day, text = "at::date", "concat((doc->>'d')::date, '/', jsonb_build_array(1))"
	for _, varying := range []string{"now()", "age(at)", "current_user", "random()", day, text, "(doc->>'d')::date"} {
		k.fails(sqlstate.InvalidDefinition, "ALTER TABLE t ADD x text GENERATED ALWAYS AS ("+varying+") STORED")
	}
	k.editStored(tables.TablePrefix, "t", strings.NewReplacer("NULL::date", day, "NULL::text", text).Replace)
	k.must("SET TIME ZONE 'Asia/Tokyo'; SET DateStyle = German; ALTER TABLE t ADD n int")
	k.must(`INSERT INTO t VALUES ('{"d": "2026-03-04"}', '2026-01-02 03:00'); RESET ALL`)
	k.wants("2026-01-01|2026-03-04/[1]", "SELECT day, s FROM t")
	k.wantsFormat(1)
}
