package sql

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/retentiontest"
)

// tryBind binds a table, or the whole vault if table is empty.
func (k *secretKit) tryBind(class, table, column string) (string, error) {
	b := retention.Binding{Class: class, Scope: retention.Scope{Kind: retention.OfTable, Value: table}, SubjectColumn: column}
	if table == "" {
		b.Scope.Kind = retention.OfPrefix
	}
	_, warnings, err := Bind(k.t.Context(), k.vault, b, retentiontest.By)
	return strings.Join(warnings, "\n"), err
}

func (k *secretKit) bind(class, table, column string) string {
	k.t.Helper()
	warnings, err := k.tryBind(class, table, column)
	if err != nil {
		k.t.Fatal(err)
	}
	return warnings
}

func (k *secretKit) hasOptions(table, want string) {
	k.t.Helper()
	k.wants(want, `SELECT reloptions FROM pg_class WHERE oid = to_regclass($1)`, table)
}

var smallRecords = tables.Limits{Keys: 20, Bytes: 1 << 20, BatchKeys: 16, BatchBytes: 4 << 10}

const manyRows = ` SELECT i AS id, 's3cr3t' AS who, repeat('s3cr3t', CASE i WHEN 1 THEN 40000 END) AS note FROM generate_series(1, 30) i`

func TestBindChangesExistingTables(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, "Who" text); INSERT INTO a VALUES (1, 'ada'); CREATE VIEW v AS SELECT 1;
		CREATE TABLE log (who text) WITH (append_only); CREATE TABLE x (who text UNIQUE); CREATE TABLE n AS SELECT NULL::text AS who`)
	before := k.vault.View().Seq()
	for _, c := range [][3]string{
		{"log", "", "append-only"},
		{"", "", "append-only"},
		{"x", "", "Drop the index"},
		{"a", "nobody", "no column"},
		{"v", "", "a view"},
		{"n", "WHO", "NULL"},
		{"a b", "", "not the name"},
		{"pg_temp.a", "", "permanent"},
	} {
		_, err := k.tryBind("customers", c[0], c[1])
		if !errors.Is(err, base.ErrDenied) && !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), c[2]) || k.vault.View().Seq() != before {
			t.Fatalf("%q: %v", c, err)
		}
	}
	if said := k.bind("customers", "Public.A", `"Who"`); !strings.Contains(said, "cannot be erased: id") || !strings.Contains(said, `table "a": earlier versions`) {
		t.Errorf("the warnings are %q", said)
	}
	k.wants("alice", `SELECT actor FROM a_history`)
	k.shredsOnlyPartially("ada")
	k.wants("0", `SELECT count(*) FROM a`)

	k.fixture.Class("plain", "1y", retention.Governance, false)
	k.fixture.Class("longer", "2y", retention.Governance, true)
	k.bind("plain", "n", "")
	_, _, err := SetClass(t.Context(), k.vault, retention.Class{Name: "plain", Keep: retention.Period{Unlimited: true}, Mode: retention.Governance, Encrypt: true}, retentiontest.By)
	k.fixture.Must(err)
	k.hasOptions("n", "{class=plain}")
	k.must(`INSERT INTO a VALUES (2, 'bob')`)
	k.bind("longer", "a", "Who")
	k.must(`INSERT INTO a VALUES (3, 'bob')`)
	if _, err := Shred(t.Context(), k.vault, erasing("bob")); !errors.Is(err, retention.ErrRetained) {
		t.Errorf("a shred after the second binding: %v", err)
	}
	k.passesCheck()
}

func TestBoundDefinitions(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.db.limits = smallRecords
	k.fixture.Class("other", "0s", retention.Governance, true)
	k.bind("customers", "t", "who")
	k.bind("other", "rival", "")
	k.must(`CREATE TABLE form (id int, who text); CREATE SCHEMA s`)
	for _, text := range []string{
		`CREATE TABLE t (LIKE form)`,
		`CREATE TABLE t AS` + manyRows,
		`SELECT * INTO t FROM form; TRUNCATE t; ALTER TABLE t ADD PRIMARY KEY (id)`,
		`BEGIN; CREATE TABLE u AS SELECT 1 AS id, 's3cr3t' AS who; ALTER TABLE u RENAME TO t; COMMIT`,
		`CREATE TABLE s.t (LIKE form); ALTER TABLE s.t SET SCHEMA public`,
	} {
		k.must(`DROP TABLE IF EXISTS t; ` + text + `; INSERT INTO t VALUES (0, 's3cr3t')`)
		k.hasOptions("t", "{class=customers,data_subject=who}")
	}
	k.wants("s3cr3t", `BEGIN; ALTER TABLE t ADD c text DEFAULT 's3cr3t'; ALTER TABLE t ALTER c DROP DEFAULT; COMMIT; ALTER TABLE t RENAME TO old; SELECT c FROM old`)
	for _, text := range []string{
		`CREATE TABLE t (id int)`, `CREATE TABLE t (who text UNIQUE)`, `CREATE TABLE t (LIKE form) WITH (class = other)`,
		`CREATE TABLE t (LIKE form) WITH (data_subject = id)`, `ALTER TABLE old SET (class = other)`, `ALTER TABLE old RENAME who TO whom`,
		`ALTER TABLE old DROP who`, `ALTER TABLE old RENAME TO rival`,
	} {
		k.fails(sqlstate.BadTableDefinition, text)
	}
	k.bind("other", "", "")
	k.must(`CREATE TEMP TABLE scratch (id int); INSERT INTO form VALUES (1, 's3cr3t'); CREATE TABLE rest AS` + manyRows + `; CREATE TABLE t AS TABLE rest`)
	k.hasOptions("rest", "{class=other}")
	k.hasNoPlaintext("all")
	k.passesCheck()
}

func TestBindingOvertakesWriters(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.db.limits = smallRecords
	const columns, large = ` (id int, who text, note text)`, ` VALUES (0, 'ada', repeat('s3cr3t', 40000))`
	for _, c := range [][3]string{
		{"a", `CREATE TABLE a` + columns + `; BEGIN; INSERT INTO a` + large, `COMMIT`},
		{"b", `BEGIN; CREATE TABLE b` + columns, `INSERT INTO b` + manyRows},
		{"c", `BEGIN; CREATE TABLE c` + columns + `; INSERT INTO c` + large, `INSERT INTO c` + manyRows},
	} {
		k.must(c[1])
		k.bind("customers", c[0], "who")
		k.fails(sqlstate.SerializationFailure, c[2])
		k.must(`ROLLBACK`)
	}
	k.fixture.Class("late", "0s", retention.Governance, false)
	k.bind("late", "d", "")
	k.must(`CREATE TABLE d` + columns)
	k.fixture.Class("late", "0s", retention.Governance, true)
	k.fails(sqlstate.NotInState, `INSERT INTO d`+large)
	k.bind("late", "d", "")
	k.must(`INSERT INTO d` + large)
	k.hasNoPlaintext("all")
}

func TestRulesFollowTables(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.db.limits = smallRecords
	k.fixture.Class("books", "6y", retention.Compliance, false)
	k.bind("books", "t", "")
	k.must(`CREATE TABLE t AS` + manyRows)
	_, err := retentionadmin.New(k.vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfTable, Value: "t"}, retentiontest.By)
	k.fixture.Must(err)
	k.must(`ALTER TABLE t RENAME TO u; ALTER TABLE u ADD PRIMARY KEY (id); TRUNCATE u; INSERT INTO u VALUES (1); DROP TABLE u; CREATE TABLE t AS SELECT 1`)
	w, rows := k.vault.View(), 0
	facts, err := w.Retention()
	k.fixture.Must(err)
	r, err := retain.NewReader(w.Facts(), facts.Classes)
	k.fixture.Must(err)
	for u, err := range retain.Values(w.Facts(), "main", nil, 1, w.Seq()) {
		if k.fixture.Must(err); retain.KindOf(u.Op) != retain.Row {
			continue
		}
		p, err := r.Protection(u)
		if rows++; err != nil || p.Class != "books" || !slices.ContainsFunc(p.Rules, func(r retention.Rule) bool { return r.Matter == "case" }) {
			t.Fatalf("the row %q has %+v, %v", u.Op.Key, p, err)
		}
	}
	if rows != 62 {
		t.Errorf("%d rows were examined", rows)
	}
	k.passesCheck()
}

func TestReasons(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.bind("customers", "p", "who")
	k.wants("1|\\N\n2|local\n3|session\n4|\\N", `CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE p (id serial, who text); INSERT INTO t VALUES (1);
		SET graven.reason = 'session'; BEGIN; SET LOCAL graven.reason = 'local'; INSERT INTO t VALUES (2); COMMIT; INSERT INTO t VALUES (3);
		RESET graven.reason; INSERT INTO t VALUES (4); SELECT id, graven_reason(seq) FROM t_history`)
	k.wants(`\N|\N|\N`, `SELECT graven_reason(0), graven_reason(-1), graven_reason(9999)`)
	k.fails(sqlstate.InvalidParameter, `SET graven.reason = '`+strings.Repeat("x", record.MaxReason+1)+`'`)
	seq := k.must(`SET graven.reason = 's3cr3t'; INSERT INTO p (who) VALUES ('ada'); SHOW graven.record`)[0]
	k.wants("s3cr3t", `SELECT graven_reason($1)`, seq)
	k.shredded(Shred(t.Context(), k.vault, erasing("ada")))
	k.wants(`\N`, `SELECT graven_reason($1)`, seq)
	k.hasNoPlaintext("a reason")
	k.passesCheck()
}

func TestBindingOfAMistypedTable(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.must(`CREATE TABLE patients (id int); CREATE TABLE "Visits" (id int); CREATE TABLE log_2026 (id int); CREATE TABLE abc (id int);
		CREATE TABLE abcd (id int); CREATE TABLE notes (id int) WITH (class = 'customers')`)
	for name, meant := range map[string]string{
		"patient": "patients", "patinets": "patients", "visits": "Visits", "abce": "abc",
		"patien": "", "log_2027": "", "abx": "", "note": "",
	} {
		before := k.vault.View().Seq()
		_, err := k.tryBind("customers", name, "")
		refused := errors.Is(err, base.ErrInvalid) && strings.Contains(err.Error(), `"`+meant+`" would stay unprotected`) && k.vault.View().Seq() == before
		if refused != (meant != "") || !refused && err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
