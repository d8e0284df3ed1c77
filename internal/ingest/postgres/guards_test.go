package postgres

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"

	"graven/internal/ingest"
	"graven/internal/sql/sqlstate"
)

func TestNamesStandby(t *testing.T) {
	for setting, expected := range map[string]bool{
		``: false, `*`: true, `"*"`: true, `a, *`: true, `a,b`: false, `"first"`: true, `First_1`: false,
		`FIRST 1 (a, b)`: false, `first 2(a,"FIRST")`: true, "ANY\t1 (*)": true, `2 (a, b)`: false, `"a,*"`: false, `"(", "first"`: true, `"a""first"`: false,
	} {
		if got := namesStandby(setting, "first"); got != expected {
			t.Errorf("%s: %t", setting, got)
		}
	}
	if !namesStandby(`"Graven Ingest"`, "graven ingest") || namesStandby("graven, ingest", "graven ingest") || namesStandby("2 (a)", "2") || !namesStandby("1 (2)", "2") {
		t.Error("a name with a space, or a number, is misread")
	}
}

func TestCollationOf(t *testing.T) {
	for facts, expected := range map[string]collation{
		"c true UTF8 C C -":                     {true, true, "C"},
		"c true UTF8 C.utf8 C.UTF-8 -":          {true, true, "C.UTF-8"},
		"c true UTF8 en_US.UTF-8 en_US.UTF-8 -": {true, false, "C.UTF-8"},
		"c true UTF8 C tr_TR.UTF-8 -":           {true, true, ""},
		"c true WIN1252 POSIX POSIX -":          {true, false, "C"},
		"c true LATIN1 de_DE de_DE -":           {true, false, ""},
		"i true UTF8 C C en":                    {true, false, ""},
		"i false UTF8 - - und":                  {false, false, ""},
		"b true UTF8 en_US en_US C.UTF-8":       {true, true, "C.UTF-8"},
		"b true UTF8 - - PG_UNICODE_FAST":       {true, true, ""},
	} {
		f := strings.Fields(facts)
		if got := collationOf(f[0], f[1], f[2], f[3], f[4], f[5]); got != expected {
			t.Errorf("%s: %+v", facts, got)
		}
	}
}

func TestFirstUndo(t *testing.T) {
	columns := []*pglogrepl.RelationMessageColumn{{Flags: 1}, {}}
	a, b := &relation{RelationID: 1, Columns: columns}, &relation{RelationID: 2, Columns: columns}
	row := func(id string) []*string { return []*string{&id, nil} }
	insert, remove := change{kind: inserted, relation: a, row: ingest.Texts("1", "x")}, change{kind: deleted, relation: a, old: row("1")}
	other, move := change{kind: deleted, relation: a, old: row("2")}, change{kind: updated, relation: a, old: row("1"), row: row("2")}
	for i, c := range []struct {
		changes  []change
		expected int
	}{
		{[]change{insert, remove, insert}, 1},
		{[]change{remove, insert}, 2},
		{[]change{insert, other}, 2},
		{[]change{insert, move, other}, 2},
		{[]change{insert, {kind: truncated, relation: a}}, 1},
		{[]change{insert, {kind: truncated, relation: b}, {kind: deleted, relation: b, old: row("1")}}, 3},
	} {
		if got := firstUndo(c.changes); got != c.expected {
			t.Errorf("case %d: %d", i, got)
		}
	}
}

// withIngestedTable returns a function that runs statements as one transaction, in a vault with the ingested table t.
func withIngestedTable(t *testing.T) func(script string) error {
	db, _ := openGolden(t, "state2.sql")
	s, err := loadState(t.Context(), db, "new")
	must(t, err)
	p := s.plan(stepDefinition)
	p.create(&table{OID: 77, Schema: "public", Name: "t", Key: []string{"id"}, Columns: []column{
		{Name: "id", Type: storedType{23, -1}},
		{Name: "plain", Type: stored(textType)},
		{Name: "mail", Type: stored(textType), Differs: differsInValue},
		{Name: "name", Type: stored(textType), Differs: differsInOrder},
		{Name: "city", Type: stored(textType), Differs: differsInCase},
	}}, "t")
	p.add("INSERT INTO t VALUES (1, 'a', 'b', 'c', 'd')")
	p.add("DELETE FROM graven_ingest_tables WHERE publication = 'p'") // the golden one has the same name
	_, err = db.Commit(t.Context(), p.transaction())
	must(t, err)
	return func(script string) error {
		var tx ingest.Transaction
		for text := range strings.SplitSeq(script, "; ") {
			tx = append(tx, ingest.Statement{SQL: text})
		}
		_, err := db.Commit(t.Context(), tx)
		return err
	}
}

func TestOtherWritersAreRefused(t *testing.T) {
	run := withIngestedTable(t)
	must(t, run("CREATE TABLE own (id int); INSERT INTO own SELECT id FROM t; CREATE INDEX ON t (plain); CREATE VIEW v AS SELECT id FROM t; DROP VIEW v; COMMENT ON TABLE t IS 'x'"))
	must(t, run("COMMENT ON COLUMN t.id IS 'x'"))
	must(t, run("UPDATE graven_ingest SET step = step + 1; UPDATE t SET plain = 'e'"))
	var hint string
	for _, text := range []string{
		"UPDATE t SET plain = 'e'", "INSERT INTO t (id) VALUES (2)", "DELETE FROM t", "WITH gone AS (DELETE FROM t RETURNING id) SELECT * FROM gone", "DO 'BEGIN DELETE FROM t;END'",
		"TRUNCATE t", "DROP TABLE t", "DROP SCHEMA public CASCADE", "ALTER TABLE t RENAME TO u", "ALTER TABLE t RENAME plain TO x", "ALTER TABLE t ADD x int", "ALTER TABLE t DROP plain",
		"ALTER TABLE t ALTER plain TYPE text USING 'x'", "CREATE SCHEMA s; ALTER TABLE t SET SCHEMA s", "CREATE UNIQUE INDEX ON t (plain)", "ALTER TABLE t ADD CHECK (id > 0)", "ALTER TABLE t ALTER plain SET NOT NULL",
		"DELETE FROM graven_ingest_gaps", "COMMENT ON COLUMN t.mail IS 'the login'",
	} {
		e, is := errors.AsType[*sqlstate.Error](run(text))
		if !is || !strings.Contains(e.Message, "only graven ingest can change it") {
			t.Errorf("%s: %v", text, e)
			continue
		}
		hint = e.Hint
	}
	_, release, _ := strings.Cut(hint, "with: ")
	must(t, run(release))
	must(t, run("DELETE FROM t; DROP TABLE t; DELETE FROM graven_ingest_gaps"))
}

// TestDumpOfIngestIsRestored runs statements in the order of pg_dump.
func TestDumpOfIngestIsRestored(t *testing.T) {
	run := withIngestedTable(t)
	must(t, run("DROP TABLE graven_ingest_tables; CREATE TABLE graven_ingest_tables (publication text, source_oid bigint, definition json); CREATE TABLE u (id int NOT NULL)"))
	for _, text := range []string{
		`INSERT INTO graven_ingest_tables VALUES ('p', 1, '{"schema": "public", "name": "u", "key": ["id"]}')`, "INSERT INTO u VALUES (1)",
		"ALTER TABLE graven_ingest_tables ADD PRIMARY KEY (publication, source_oid)", "ALTER TABLE u ADD PRIMARY KEY (id)",
	} {
		must(t, run(text))
	}
	if err := run("DELETE FROM u"); sqlstate.Of(err) != sqlstate.NotInState {
		t.Errorf("after the restore: %v", err)
	}
}

func TestDifferingComparisonsAreRefused(t *testing.T) {
	run := withIngestedTable(t)
	must(t, run("CREATE VIEW v AS SELECT mail, name FROM t; CREATE VIEW sorted AS SELECT name FROM t ORDER BY name; CREATE INDEX ON t (lower(mail))"))
	for cause, queries := range map[string][]string{
		"only the text": {
			"SELECT id FROM t WHERE mail = 'b'", "SELECT id FROM t WHERE mail IN ('b', 'c')", "SELECT id FROM t WHERE mail LIKE 'b%'", "SELECT upper(mail) FROM t",
			"SELECT DISTINCT mail FROM t", "SELECT count(*) FROM t GROUP BY mail", "SELECT count(DISTINCT mail) FROM t", "SELECT * FROM t ORDER BY 3", "SELECT max(mail) FROM t",
			"SELECT 1 FROM t JOIN v USING (mail)", "SELECT 1 FROM v WHERE mail = 'b'", "SELECT mail FROM t UNION SELECT 'b'", "SELECT 1 WHERE 'b' IN (SELECT mail FROM t)",
			"SELECT count(*) OVER (PARTITION BY mail) FROM t", "WITH w AS (SELECT * FROM t) SELECT 1 FROM w WHERE coalesce(mail, '') = 'b'", "SELECT CASE mail WHEN 'b' THEN 1 END FROM t",
			"SELECT 1 FROM graven.t_history WHERE mail = 'b'", "SELECT (SELECT mail FROM t) = 'b'", "SELECT 1 FROM t WHERE (id, mail) = (1, 'b')", "SELECT 1 FROM t, unnest(ARRAY[mail]) m WHERE m = 'b'",
			"SELECT 1 FROM t WHERE EXISTS (SELECT FROM v WHERE t.mail = 'b')", `SELECT 1 FROM t ORDER BY mail COLLATE "C"`,
		},
		"another collation": {
			"SELECT id FROM t ORDER BY name", "SELECT 1 FROM t WHERE name BETWEEN 'a' AND 'b'", "SELECT min(name) FROM t", "SELECT id FROM t ORDER BY lower(name::text)", "TABLE sorted",
			"SELECT name FROM t GROUP BY name ORDER BY name", "SELECT name FROM t GROUP BY name HAVING name > 'a'", "SELECT string_agg(plain, '' ORDER BY name) FROM t", "SELECT rank() OVER (ORDER BY name) FROM t",
			"SELECT 'a' UNION ALL SELECT name FROM v ORDER BY 1", "SELECT greatest(name, 'a') FROM t", "SELECT 1 FROM t WHERE name > ALL (ARRAY['a'])", "SELECT array_agg(DISTINCT name) FROM t",
		},
		"another letter case": {"SELECT 1 FROM t WHERE city ILIKE 'ö%'", "SELECT upper(trim(city)) FROM t", "SELECT 1 FROM t WHERE city ~* 'ö'"},
		"": {
			"SELECT * FROM t WHERE id = 1 ORDER BY plain, city", "SELECT count(mail), to_json(max(id)) FROM t WHERE mail IS NOT NULL", "SELECT to_json(t) FROM t ORDER BY graven_key",
			"SELECT 1 FROM t WHERE mail::text = 'b' AND name = 'c' AND name LIKE 'c%' AND length(name) < 2 AND city > 'a'", "SELECT name, count(*) FROM t GROUP BY name ORDER BY 2",
			`SELECT name FROM t ORDER BY name COLLATE "C"`, `SELECT min(name COLLATE "C") FROM t`, `SELECT 1 FROM t WHERE city COLLATE "C" ILIKE 'a'`, "SELECT DISTINCT name FROM v",
			"SELECT 1 FROM t WHERE plain IN (SELECT plain FROM (TABLE t) s)", "SELECT mail FROM t UNION ALL SELECT 'b'", "SELECT string_agg(name, '' ORDER BY id) FROM t",
			"SELECT min(id) OVER (PARTITION BY name) FROM t", "SELECT attname FROM pg_attribute WHERE attrelid = 'sorted'::regclass",
		},
	} {
		for _, text := range queries {
			if err := run(text); cause == "" && err != nil || cause != "" && (sqlstate.Of(err) != sqlstate.FeatureNotSupported || !strings.Contains(err.Error(), cause)) {
				t.Errorf("%s: expected %q, got %v", text, cause, err)
			}
		}
	}
}
