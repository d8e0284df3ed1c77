package sql

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// refusal runs a statement that must fail with a code, and returns the error.
func (k *kit) refusal(code, text string) *sqlstate.Error {
	k.t.Helper()
	_, _, err := run(k.Session, text)
	var e *sqlstate.Error
	if !errors.As(err, &e) || e.Code != code {
		k.t.Fatalf("%s\nends with %v, wanted code %s", text, err, code)
	}
	return e
}

func TestAppendOnlyStatements(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE SCHEMA books; CREATE TYPE side AS ENUM ('debit', 'credit');
		CREATE TABLE account (id int PRIMARY KEY); INSERT INTO account VALUES (1), (2);
		CREATE TABLE books.journal (id int PRIMARY KEY, account int REFERENCES account ON DELETE CASCADE ON UPDATE SET NULL, s side, line varchar(9))
			WITH (append_only = on);
		INSERT INTO books.journal VALUES (1, 1, 'debit', 'opened');
		SET search_path = books, public`)
	before := k.vault.View().Seq()
	for _, text := range []string{
		"UPDATE journal SET line = 'x' WHERE false",
		"DELETE FROM journal WHERE false",
		"WITH d AS (DELETE FROM journal RETURNING id) SELECT * FROM d",
		"INSERT INTO journal VALUES (1) ON CONFLICT (id) DO UPDATE SET line = 'x'",
		"TRUNCATE journal",
		"TRUNCATE account CASCADE",
		"DELETE FROM account WHERE id = 1",
		"UPDATE account SET id = 3 WHERE id = 1",
		"DROP TABLE journal",
		"DROP SCHEMA books CASCADE",
		"DROP TYPE side CASCADE",
		"ALTER TABLE journal DROP COLUMN line",
		"ALTER TABLE journal ALTER line TYPE varchar(7)",
		"ALTER TABLE journal ALTER line TYPE text USING upper(line)",
		"ALTER TABLE journal DROP CONSTRAINT journal_pkey",
		"ALTER TABLE journal ADD COLUMN r float8 DEFAULT random()",
		"ALTER TABLE journal SET (append_only = off)",
		"ALTER TABLE journal RESET (append_only)",
	} {
		k.refusal(sqlstate.InsufficientPrivilege, text)
	}
	if now := k.vault.View().Seq(); now != before {
		t.Errorf("the refused statements wrote records %d to %d", before+1, now)
	}
	k.must(`INSERT INTO journal VALUES (1), (2) ON CONFLICT DO NOTHING; DELETE FROM account WHERE id = 2;
		ALTER TABLE journal ADD COLUMN note text DEFAULT 'none', ALTER line TYPE text, ALTER id TYPE bigint;
		ALTER TABLE journal RENAME line TO entry; CREATE INDEX ON journal (lower(entry)); COMMENT ON TABLE journal IS 'all entries';
		ALTER TYPE side ADD VALUE 'memo'; ALTER TYPE side RENAME TO direction; ALTER TABLE journal RENAME TO ledger`)
	k.wants("1|1|debit|opened|none\n2|\\N|\\N|\\N|none", "SELECT * FROM ledger ORDER BY id")

	k.must("CREATE TABLE later (id int); INSERT INTO later VALUES (1); UPDATE later SET id = 2; ALTER TABLE later SET (append_only)")
	k.refusal(sqlstate.InsufficientPrivilege, "UPDATE later SET id = 3")
	k.refusal(sqlstate.InvalidParameter, "CREATE TABLE unsure (id int) WITH (append_only = maybe)")
}

func TestImmudbStatementsGetHints(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY)")
	for text, hint := range map[string]string{
		"UPSERT INTO t (id) VALUES (1)":                                "ON CONFLICT",
		"CREATE TABLE u (id INTEGER AUTO_INCREMENT, PRIMARY KEY (id))": "AS IDENTITY",
		"CREATE TABLE u (id INTEGER, PRIMARY KEY id)":                  "PRIMARY KEY (id)",
		"CREATE TABLE u (data BLOB)":                                   "bytea",
		"CREATE TABLE u (name VARCHAR[50])":                            "(50)",
		"SELECT * FROM t BEFORE TX 5":                                  "AS OF",
		"SELECT id FROM t SINCE TX 2 UNTIL TX 5":                       "_history",
		"SELECT * FROM t BEFORE '2022-01-06 11:38'":                    "AS OF",
		"SELECT * FROM (HISTORY OF t)":                                 "_history",
		"SELECT * FROM t USE INDEX ON (id)":                            "planner",
		"SHOW TABLES":                                                  "information_schema",
	} {
		var e *sqlstate.Error
		if _, _, err := run(k.Session, text); !errors.As(err, &e) || !strings.Contains(e.Hint, hint) {
			t.Errorf("%s\nends with %v, wanted a hint with %q", text, err, hint)
		}
	}
}

func TestStoredCodeIsRefusedByName(t *testing.T) {
	k := newKit(t)
	for text, name := range map[string]string{
		"CREATE OR REPLACE FUNCTION f() RETURNS int AS $$ SELECT 1 $$ LANGUAGE sql": "CREATE FUNCTION",
		"CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()":     "CREATE TRIGGER",
		"CREATE CONSTRAINT TRIGGER x AFTER INSERT ON t":                             "CREATE CONSTRAINT TRIGGER",
		"CREATE MATERIALIZED VIEW v AS SELECT 1":                                    "CREATE MATERIALIZED VIEW",
		"CREATE EXTENSION postgis":                                                  "postgis",
	} {
		if e := k.refusal(sqlstate.FeatureNotSupported, text); !strings.Contains(e.Message, name) {
			t.Errorf("%s\nis refused with %q, which does not name %s", text, e.Message, name)
		}
	}
	k.must("DROP FUNCTION IF EXISTS f(int) CASCADE; DROP TRIGGER IF EXISTS x ON t")
}

// A lookup by a partial or expression index reads a few rows, and the index stays consistent with them.
func TestComputedIndexesAreUsed(t *testing.T) {
	k := newKit(t)
	var notices []string
	k.Notify = func(_ string, n *sqlstate.Error) { notices = append(notices, n.Message) }
	k.must(`CREATE TABLE u (id int PRIMARY KEY, mail text, code int, gone boolean, doc jsonb);
		INSERT INTO u SELECT i, 'User' || i, i / 2, i % 2 = 0, '{}' FROM generate_series(1, 200) i;
		CREATE UNIQUE INDEX ON u (lower(mail)); CREATE UNIQUE INDEX ON u (code) WHERE NOT gone; CREATE INDEX ON u USING gin (doc);
		CREATE INDEX ON u ((doc ->> 'k')) WHERE doc ->> 'k' IS NOT NULL; CREATE TABLE v (id int PRIMARY KEY, ref int);
		CREATE INDEX ON v (ref) WHERE ref IS NOT NULL; INSERT INTO v SELECT i, nullif(i % 100, 0) FROM generate_series(1, 200) i;
		UPDATE u SET mail = 'Ada', doc = '{"k": "v"}' WHERE id = 7; DELETE FROM u WHERE id = 9`)
	if len(notices) != 1 || !strings.Contains(notices[0], "not built") {
		t.Errorf("the notices are %q, wanted one for the GIN index", notices)
	}
	k.wants("199|200", "SELECT graven_check('u'), graven_check('v')")
	k.db.opts.Rows = 10
	k.wants("7", "SELECT id FROM u WHERE lower(mail) = $1", "ada")
	k.wants("", "SELECT id FROM u WHERE lower(mail) = 'user7'")
	k.wants("11", "SELECT id FROM u AS other WHERE 5 = other.code AND NOT gone")
	k.wants("7", "SELECT id FROM u WHERE doc ->> 'k' = 'v'")
	k.wants("5\n105", "SELECT id FROM v WHERE ref = 5 ORDER BY id")
	k.wants("7", "UPDATE u SET code = -1 WHERE lower(mail) = 'ada' RETURNING id")
	k.fails(sqlstate.LimitExceeded, "SELECT id FROM u WHERE code = 5") // the partial index lacks some of these rows
}

// The past has the schemas and the enum labels of its time.
func TestUserObjectsInThePast(t *testing.T) {
	k := newKit(t)
	k.must("CREATE SCHEMA s; CREATE TYPE s.size AS ENUM ('small', 'large'); CREATE TABLE s.box (id int PRIMARY KEY, size s.size); INSERT INTO s.box VALUES (1, 'large')")
	then := k.vault.View().Seq()
	k.must("ALTER TYPE s.size ADD VALUE 'medium' BEFORE 'large'; UPDATE s.box SET size = 'medium'")
	k.wants("large|medium|t", fmt.Sprintf("SELECT old.size, now.size, old.size > now.size FROM s.box AS OF SYSTEM TIME %d AS old JOIN s.box AS now USING (id)", then))
	for _, name := range []string{"s.box_history", `graven."s.box_history"`} {
		k.wants("large\nmedium", "SELECT size FROM "+name+" ORDER BY graven_version")
	}
	k.fails(sqlstate.UndefinedTable, "SELECT * FROM graven.box_history")
	k.must(fmt.Sprintf("SET search_path = s; CREATE VIEW public.changes AS SELECT change, size FROM graven.box_diff(%d, now()); RESET search_path", then))
	k.wants("-|large\n+|medium", "SELECT * FROM changes ORDER BY change DESC")
	if proof := k.must("SELECT graven_proof('s.box', 1), graven_prove('SELECT * FROM s.box')")[0]; !strings.Contains(proof, `"size":"medium"`) {
		t.Errorf("the proof lacks the row:\n%s", proof)
	}
}

// A vault in the locale C keeps version 1 until a definition needs version 2.
func TestCatalogVersion(t *testing.T) {
	for text, want := range map[string]int{
		"CREATE INDEX ON t (a); CREATE VIEW v AS TABLE t; CREATE SEQUENCE s; ALTER TABLE t ADD b text DEFAULT 'x'": 1,
		"CREATE SCHEMA s":                    2,
		"CREATE TYPE e AS ENUM ('a')":        2,
		"CREATE DOMAIN d int":                2,
		"CREATE EXTENSION pgcrypto":          2,
		"CREATE INDEX ON t (a) WHERE a > 0":  2,
		"COMMENT ON TABLE t IS 'x'":          2,
		"ALTER TABLE t ADD ip inet":          2,
		"ALTER TABLE t SET (append_only)":    2,
		"TRUNCATE t; CREATE TABLE u (a int)": 2,
	} {
		k := newKitInC(t)
		k.must("CREATE TABLE t (a int); " + text)
		c, err := tables.ReadCatalog(tables.NewReader(tables.Stored(k.vault.View()), false))
		if err != nil || c.V != want {
			t.Errorf("%s\nleaves version %+v (%v), wanted %d", text, c.Counters, err, want)
		}
	}
}
