package sql

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

// secretKit is a database with the encrypted class "customers". Every private value in its tests contains "s3cr3t".
type secretKit struct {
	*kit
	fixture *retentiontest.Fixture
	notices []string
}

const peopleTable = `CREATE TABLE people (id int PRIMARY KEY, who text, name text, town text, code int UNIQUE)
	WITH (class = 'customers', data_subject = 'who', public_columns = 'town, code')`

func newSecretKit(t *testing.T) *secretKit {
	f := retentiontest.New(t, base.Options{})
	f.Class("customers", "0s", retention.Governance, true)
	db, err := Open(Vault{f.Vault}, Options{Rand: rand.Reader, Now: time.Now})
	f.Must(err)
	k := &secretKit{kit: &kit{t: t, db: db, vault: f.Vault}, fixture: f}
	k.Session = k.session("alice")
	k.Notify = func(_ string, what *sqlstate.Error) { k.notices = append(k.notices, what.Message) }
	return k
}

// withPeople adds a table in which Ada has the rows 1 and 2, and Bob has row 3.
func (k *secretKit) withPeople() *secretKit {
	k.must(peopleTable + `; CREATE INDEX ON people (town); CREATE INDEX ON people (lower(town)) WHERE code > 0;
		INSERT INTO people VALUES (1, 's3cr3t-ada', 's3cr3t 1', 'Ulm', 10), (2, 's3cr3t-ada', 's3cr3t 2', 'Rom', 20), (3, 's3cr3t-bob', 's3cr3t 3', 'Ulm', 30)`)
	return k
}

// tells requires the rows and the notices of a statement.
func (k *secretKit) tells(rows, notice, text string) {
	k.t.Helper()
	k.notices = nil
	k.wants(rows, text)
	if got := strings.Join(k.notices, "\n"); got != notice {
		k.t.Errorf("%s\ntells %q, expected %q", text, got, notice)
	}
}

func leftOutNotice(rows int, table string, by uint64) string {
	if rows == 1 {
		return fmt.Sprintf("1 erased row of table %q was left out (erased by record %d)", table, by)
	}
	return fmt.Sprintf("%d erased rows of table %q were left out (erased by record %d)", rows, table, by)
}

func erasing(subject string) retention.ShredRequest {
	return retention.ShredRequest{DataSubject: subject, Change: retentiontest.By}
}

// shredded returns the record of a shred.
func (k *secretKit) shredded(r *retention.Report, err error) uint64 {
	k.t.Helper()
	if err != nil || len(r.Shredded) == 0 {
		k.t.Fatalf("the shred gives %+v, %v", r, err)
	}
	return r.Shredded[0].Seq
}

func (k *secretKit) hasNoPlaintext(after string) {
	k.t.Helper()
	for name, content := range retentiontest.Files(k.t, k.fixture.Disk) {
		if i := bytes.Index(content, []byte("s3cr3t")); i >= 0 {
			k.t.Fatalf("after %.100s\n%s has plaintext: %q", after, name, content[max(0, i-60):min(len(content), i+60)])
		}
	}
}

func (k *secretKit) passesCheck() {
	k.t.Helper()
	k.fixture.Reopen()
	if r, err := check.Run(k.t.Context(), k.fixture.Store, "main", check.Options{}); err != nil || len(r.Findings) > 0 {
		k.t.Errorf("the check gives %+v, %v", r, err)
	}
}

func TestEncryptedWritePaths(t *testing.T) {
	tally.FromCI(t)
	k := newSecretKit(t).withPeople()
	k.db.limits = tables.Limits{Keys: 40, Bytes: 1 << 20, BatchKeys: 16, BatchBytes: 4 << 10}
	var lines strings.Builder
	for i := 100; i < 200; i++ {
		fmt.Fprintf(&lines, "%d\ts3cr3t-%d\ts3cr3t copy\tUlm\t%d\n", i, i%3, i)
	}
	if _, _, err := runCopy(k.Session, "COPY people FROM STDIN", strings.NewReader(lines.String())); err != nil {
		t.Fatal(err)
	}
	k.hasNoPlaintext("COPY")
	for _, text := range []string{
		`UPDATE people SET name = 's3cr3t new' WHERE id = 1`,
		`INSERT INTO people VALUES (2, 's3cr3t-ada', 's3cr3t again') ON CONFLICT (id) DO UPDATE SET name = excluded.name`,
		`INSERT INTO people VALUES (4, 's3cr3t-ada', repeat('s3cr3t ', 40000))`,
		`CREATE TABLE notes (id int REFERENCES people ON UPDATE CASCADE, who text, note text) WITH (class = customers, data_subject = who, public_columns = id);
			INSERT INTO notes VALUES (3, 's3cr3t-bob', 's3cr3t note'); UPDATE people SET id = 5 WHERE id = 3`,
		`ALTER TABLE people ALTER name TYPE varchar USING name || '!'`,
		`CREATE TABLE copies WITH (class = 'customers', data_subject = 'who') AS SELECT * FROM people`,
		`BEGIN; TRUNCATE copies; INSERT INTO copies SELECT * FROM people; SAVEPOINT a; UPDATE copies SET name = 's3cr3t 9'; ROLLBACK TO a; COMMIT`,
		`CREATE TABLE shared (name text) WITH (class = 'customers'); INSERT INTO shared VALUES ('s3cr3t of nobody')`,
		`CREATE TABLE later (id int, who text); ALTER TABLE later SET (class = 'customers', data_subject = 'who'); INSERT INTO later VALUES (1, 's3cr3t-ada')`,
	} {
		k.must(text)
		k.hasNoPlaintext(text)
	}
	k.must(`BEGIN; TRUNCATE copies; INSERT INTO copies SELECT * FROM people`) // it writes early
	k.fails(sqlstate.BadTableDefinition, `CREATE INDEX ON copies (who)`)
	k.must(`ROLLBACK`)
	k.hasNoPlaintext("a refused index")
	k.wants("104|280001", `SELECT count(*), max(length(name)) FROM people`)

	k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-ada")))
	k.shredded(shredWithin(t.Context(), k.vault, erasing("s3cr3t-0"), 10))
	k.tells("68|68|1|0", "", `SELECT graven_check('people'), graven_check('copies'), graven_check('shared'), graven_check('later')`)
	k.wants("", `SELECT id FROM people_history WHERE who IN ('s3cr3t-ada', 's3cr3t-0') UNION SELECT id FROM copies_history WHERE who = 's3cr3t-ada'`)
	k.passesCheck()
}

func TestEncryptedDefinitions(t *testing.T) {
	k := newSecretKit(t)
	k.must(k.chooseLocale("C"))
	k.fixture.Class("plain", "1y", retention.Governance, false)
	k.tells("", `the rows of table "people" are encrypted; columns that stay in clear text and cannot be erased: id, town, code`, peopleTable)
	k.must(`CREATE TABLE towns (name text PRIMARY KEY)`)
	for code, list := range map[string][]string{
		sqlstate.UndefinedObject: {`CREATE TABLE t (a int) WITH (class = 'nobody')`},
		sqlstate.UndefinedColumn: {`CREATE TABLE t (a int) WITH (class = 'customers', data_subject = 'b')`},
		sqlstate.InvalidParameter: {
			`CREATE TABLE t (a int) WITH (data_subject = 'a')`, `CREATE TABLE t (a int) WITH (class = '')`, `CREATE TEMP TABLE t (a int) WITH (class = 'customers')`,
			`CREATE TABLE t (a int, b int) WITH (class = 'customers', data_subject = 'a, b')`, `CREATE TABLE t (a int) WITH (class = 'customers', class = 'customers')`,
		},
		sqlstate.FeatureNotSupported: {`CREATE TABLE t (a int) WITH (class = 'plain')`, `ALTER TABLE people RESET (class)`, `ALTER TABLE people RESET (data_subject)`},
		sqlstate.BadTableDefinition: {
			`CREATE TABLE t (a int UNIQUE) WITH (class = 'customers')`, `CREATE INDEX ON people (name)`, `CREATE INDEX CONCURRENTLY ON people (name)`,
			`CREATE INDEX ON people (lower(name))`, `CREATE INDEX ON people (town) INCLUDE (name)`, `CREATE INDEX ON people (town) WHERE name > 'a'`,
			`ALTER TABLE people ADD UNIQUE (who)`, `ALTER TABLE people ADD FOREIGN KEY (name) REFERENCES towns`, `ALTER TABLE people RESET (public_columns)`,
		},
		sqlstate.DependentObjects: {`ALTER TABLE people DROP who`, `ALTER TABLE people ALTER who DROP NOT NULL`},
		sqlstate.NotNullViolation: {`INSERT INTO people VALUES (1)`},
		sqlstate.CheckViolation:   {`INSERT INTO people VALUES (1, '')`},
	} {
		for _, text := range list {
			k.fails(code, text)
		}
	}
	k.must(`ALTER TABLE people RENAME town TO "Town, old"; ALTER TABLE people DROP code; ALTER TABLE people RENAME who TO person`)
	const options = `SELECT array_to_string(reloptions, ';') FROM pg_class WHERE relname = 'people'`
	k.wants(`class=customers;data_subject=person;public_columns="Town, old"`, options)
	k.must(`ALTER TABLE people SET (public_columns = '"Town, old", NAME')`)
	k.wants(`class=customers;data_subject=person;public_columns="Town, old", name`, options)
	if c, err := k.catalogAt(k.db.view().In(record.SpaceSQL)); err != nil || c.V != 2 {
		t.Errorf("the catalogue is %+v, %v; expected version 2", c, err)
	}

	k.must(`CREATE TABLE old (id int PRIMARY KEY, who text); INSERT INTO old VALUES (1, 'eve')`)
	k.tells("", `the rows of table "old" are encrypted; columns that stay in clear text and cannot be erased: id
earlier versions of the rows stay in the ledger in clear text, and cannot be erased`, `ALTER TABLE old SET (class = 'customers', data_subject = 'who')`)
	k.shredsOnlyPartially("eve")
	k.tells("", "", `SELECT * FROM old`)
}

func TestShredDeletesRows(t *testing.T) {
	k := newSecretKit(t).withPeople()
	first := k.vault.View().Seq()
	k.must(`UPDATE people SET name = 's3cr3t 4' WHERE id IN (1, 3)`)
	second := k.vault.View().Seq()
	past := fmt.Sprintf(`SELECT count(*), min(name) FROM people AS OF SYSTEM TIME %d`, first)
	k.tells("3|s3cr3t 1", "", past)

	_, err := retentionadmin.New(k.vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfDataSubject, Value: "s3cr3t-bob"}, retentiontest.By)
	k.fixture.Must(err)
	if _, err := shredWithin(t.Context(), k.vault, erasing("s3cr3t-bob"), 1); !errors.Is(err, retention.ErrRetained) {
		t.Errorf("the shred of a held subject gives %v", err)
	}
	by := k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-ada")))
	k.tells("3|1", "", `SELECT id, graven_check('people') FROM people`)
	k.tells("1|s3cr3t 3", leftOutNotice(2, "people", by), past)
	k.tells("3|insert\n3|update", leftOutNotice(3, "people", by), `SELECT id, operation FROM people_history`)
	k.tells("-|s3cr3t 3\n+|s3cr3t 4", leftOutNotice(2, "people", by), fmt.Sprintf(`SELECT change, name FROM people_diff(%d, %d)`, first, second))
	for seq, want := range map[uint64]int{by - 1: 3, by: 1} { // the shred's own record deletes them
		if got := len(k.must(fmt.Sprintf(`SELECT id FROM people AS OF SYSTEM TIME %d`, seq))); got != 1 {
			t.Errorf("%d rows can be read at record %d", got, seq)
		}
		at, err := k.vault.View().In(record.SpaceSQL).At(seq)
		k.fixture.Must(err)
		got := 0
		for range at.List(ledger.Query{Prefix: []byte("a1 a0 ")}) {
			got++
		}
		if got != want {
			t.Errorf("record %d has the keys of %d rows, expected %d", seq, got, want)
		}
	}
	k.must(`INSERT INTO people VALUES (1, 's3cr3t-ada', 's3cr3t 5', 'Ulm', 10)`) // its keys are free again
	k.tells("1|4|s3cr3t 5", leftOutNotice(2, "people", by), `SELECT id, version, name FROM people_history WHERE id = 1`)
	k.passesCheck()
}

func TestErasedRowsThatStay(t *testing.T) {
	k := newSecretKit(t).withPeople()
	k.must(`INSERT INTO people SELECT i, 's3cr3t-' || CASE i % 4 WHEN 0 THEN 'ada' ELSE 'bob' END, 's3cr3t', 'Bonn' FROM generate_series(101, 140) i`)
	k.fixture.Put("k", []byte("s3cr3t"), "customers", "s3cr3t-ada")
	queries := []struct {
		text, rows string
		erased     int
	}{
		{`SELECT count(*) FROM people`, "31", 12},
		{`SELECT sum(code), count(name) FROM people`, "30|31", 12},
		{`SELECT name FROM people WHERE id = 1`, "", 1},
		{`SELECT id FROM people WHERE code = 20`, "", 1},
		{`SELECT id FROM people WHERE town = 'Ulm'`, "3", 1},
		{`SELECT id FROM people WHERE lower(town) = 'ulm' AND code > 0`, "3", 1},
		{`SELECT id FROM people ORDER BY id LIMIT 1`, "3", 2},
		{`SELECT count(*) FROM people a JOIN people b ON a.name = b.name`, "901", 12},
		{`SELECT graven_check('people')`, "31", 12},
	}
	for _, q := range queries {
		k.must(q.text) // caches get their chance
	}
	by := k.shredded(retentionadmin.New(k.vault).Shred(t.Context(), erasing("s3cr3t-ada")))
	for _, q := range queries {
		k.tells(q.rows, leftOutNotice(q.erased, "people", by), q.text)
	}
	k.tells("3", leftOutNotice(2, "people", by), `BEGIN; DECLARE c CURSOR FOR SELECT id FROM people; FETCH 1 FROM c`)
	k.tells("", "", `COMMIT`)
	k.tells(`k|\N|\N`, fmt.Sprintf("1 erased value of graven.keys was read as NULL (erased by record %d)", by), `SELECT key, value, value_bytes FROM graven.keys`)
	k.fails(sqlstate.UniqueViolation, `INSERT INTO people VALUES (1, 's3cr3t-eve')`)
	k.fails(sqlstate.UniqueViolation, `INSERT INTO people VALUES (1, 's3cr3t-eve') ON CONFLICT (id) DO UPDATE SET name = 'x'`)
	k.wants("", `INSERT INTO people VALUES (9, 's3cr3t-eve', '', '', 10) ON CONFLICT DO NOTHING RETURNING id`)
	k.tells("3", leftOutNotice(2, "people", by), `UPDATE people SET name = 's3cr3t 6' WHERE id < 9 RETURNING id`)
	k.must(`CREATE INDEX ON people (code, town); CREATE INDEX CONCURRENTLY ON people (town, code); ALTER TABLE people ALTER name SET NOT NULL`)
	k.wants("31", `SELECT graven_check('people')`)
	k.tells("", leftOutNotice(12, "people", by), `ALTER TABLE people ALTER name TYPE text USING name || ''`)
	k.tells("31", "", `SELECT count(*) FROM people`)
	k.wants("3|1\n3|2", `SELECT id, version FROM people_history WHERE id < 9`)
	k.must(`INSERT INTO people VALUES (1, 's3cr3t-eve', '')`)
}

func TestShredWithForeignKeys(t *testing.T) {
	k := newSecretKit(t).withPeople()
	k.must(`CREATE TABLE bills (person int REFERENCES people ON DELETE CASCADE); INSERT INTO bills VALUES (1);
		CREATE TABLE notes (id int PRIMARY KEY, person int REFERENCES people, next int REFERENCES notes, who text)
			WITH (class = 'customers', data_subject = 'who', public_columns = 'person, next');
		INSERT INTO notes VALUES (1, 2, 1, 's3cr3t-ada'), (2, 2, 1, 's3cr3t-ada');
		CREATE TABLE events (person int REFERENCES people, who text) WITH (class = 'customers', data_subject = 'who', public_columns = 'person', append_only);
		INSERT INTO events VALUES (3, 's3cr3t-ada')`)
	report, err := Shred(t.Context(), k.vault, erasing("s3cr3t-ada"))
	by := k.shredded(report, err)
	for _, want := range []string{`table "events" keeps the keys of erased rows (1), because the table is append-only`, `table "people" keeps the keys of erased rows (1)`} {
		if !strings.Contains(strings.Join(notice.Texts(report.Warnings), "\n"), want) {
			t.Errorf("the warnings %q lack %q", report.Warnings, want)
		}
	}
	k.tells("", "", `SELECT * FROM notes`)
	k.tells("", leftOutNotice(1, "events", by), `SELECT * FROM events`)
	k.tells(`1|\N`, leftOutNotice(1, "people", by), `SELECT person, name FROM bills LEFT JOIN people ON id = person`)
	k.wants("3", `DELETE FROM people RETURNING id`) // only an erased row refers to it
	k.fails(sqlstate.DependentObjects, `ALTER TABLE people ALTER name TYPE text USING name || ''`)
	k.must(`ALTER TABLE bills DROP CONSTRAINT bills_person_fkey; ALTER TABLE notes DROP CONSTRAINT notes_person_fkey; ALTER TABLE events DROP CONSTRAINT events_person_fkey;
		ALTER TABLE people ALTER name TYPE text USING name || ''; ALTER TABLE bills ADD FOREIGN KEY (person) REFERENCES people NOT VALID`)
	k.passesCheck()
}

// A cursor hashes the rows of a join again after a shred.
func TestErasedRowsOfAnOpenJoin(t *testing.T) {
	k := newSecretKit(t).withPeople()
	k.must(`INSERT INTO people SELECT i, 's3cr3t-' || CASE i % 4 WHEN 0 THEN 'ada' ELSE 'bob' END, 's3cr3t', 'Bonn' FROM generate_series(101, 140) i`)
	k.must(`BEGIN; DECLARE c CURSOR FOR SELECT p.id FROM generate_series(101, 140) g LEFT JOIN people p ON p.id + 0 = g; FETCH 9 FROM c`)
	k.shredded(retentionadmin.New(k.vault).Shred(t.Context(), erasing("s3cr3t-ada")))
	k.must(`MOVE 2 FROM c`)
	rows := k.must(`FETCH 5 FROM c`)
	if want := []string{`\N`, "113", "114", "115", `\N`}; !slices.Equal(rows, want) {
		t.Errorf("got %q, expected %q", rows, want)
	}
}
