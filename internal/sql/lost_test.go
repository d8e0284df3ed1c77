package sql

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
)

// losing runs statements, and writes off the data keys that they have made.
func (k *secretKit) losing(text string) (by uint64, restore func()) {
	connect := func() {
		db, err := Open(Vault{k.fixture.Vault}, Options{Rand: rand.Reader, Now: time.Now})
		k.fixture.Must(err)
		notify := k.Notify
		k.db, k.vault = db, k.fixture.Vault
		k.Session = k.session("alice")
		k.Notify = notify
	}
	restore = k.fixture.Lose(func() { connect(); k.must(text) })
	connect()
	if _, _, err := run(k.Session, `SELECT * FROM people`); !strings.Contains(fmt.Sprint(err), `table "people" cannot be read: the data key`) {
		k.t.Errorf("before the write-off: %v", err)
	}
	return k.fixture.WriteOff().Records[0], restore
}

func TestLostRows(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	by, restore := k.losing(`INSERT INTO people SELECT i, 'cy', 'old', 'Ulm', i * 10 FROM generate_series(4, 7) i`)
	notice := fmt.Sprintf(`4 lost rows of table "people" were left out (written off by record %d)`, by)
	k.tells("3", notice, `SELECT count(*) FROM people`)
	k.tells("2", notice, `SELECT count(*) FROM people WHERE town = 'Ulm'`)
	k.tells("3", notice, `SELECT count(*) FROM people_history`)
	k.tells("", notice, `UPDATE people SET name = 'x' WHERE id > 3 RETURNING id`)
	for _, where := range []string{"name IS NULL", "id > 3 AND name IS NULL", "id IN (SELECT id FROM people WHERE name IS NULL)", "to_jsonb(people)->>'name' IS NULL"} {
		k.tells("", notice, `DELETE FROM people WHERE `+where+` RETURNING id`)
	}
	k.fails(sqlstate.UniqueViolation, `INSERT INTO people VALUES (4, 'cy')`)
	k.fails(sqlstate.UniqueViolation, `INSERT INTO people VALUES (9, 'cy', '', '', 40)`)
	k.tells(`4|\N`, "", `DELETE FROM people WHERE id = 4 RETURNING id, name`)
	k.must(`INSERT INTO people VALUES (4, 'cy', 'new', 'Rom', 40)`)
	k.must(`INSERT INTO people VALUES (5, 'cy', 'new', 'Rom', 50) ON CONFLICT (id) DO UPDATE SET name = excluded.name`)
	k.must(`BEGIN; DELETE FROM people; ROLLBACK; DELETE FROM people WHERE id IN (1, 6); ALTER TABLE people ADD age int DEFAULT 1`)
	k.fails(sqlstate.NotInState, `CREATE UNIQUE INDEX ON people (town, code)`)
	k.fails(sqlstate.NotInState, `ALTER TABLE people ADD UNIQUE (town, code)`)
	k.must(`CREATE INDEX ON people (town, id)`)

	restore()
	k.tells("4new 5new 7old", "", `SELECT string_agg(id || name, ' ' ORDER BY id) FROM people WHERE id > 3`)
	k.tells("7|1|5", "", `SELECT id, age, graven_check('people') FROM people WHERE town = 'Ulm' AND id > 3`)
	k.passesCheck()
}

func TestAShredDeletesLostRows(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.must(`CREATE TABLE notes (id int PRIMARY KEY REFERENCES people)`)
	k.losing(`INSERT INTO people VALUES (4, 'cy', 'old', 'Ulm', 40), (5, 'cy', 'old', 'Ulm', 50); INSERT INTO notes VALUES (5)`)
	_, err := Shred(t.Context(), k.vault, retention.ShredRequest{DataSubject: "cy"})
	k.fixture.Must(err)
	k.must(`INSERT INTO people VALUES (4, 'dee', 'new', 'Rom', 40)`)
	k.fails(sqlstate.UniqueViolation, `INSERT INTO people VALUES (5, 'dee')`)
	k.must(`SELECT graven_check('people'), graven_check('notes')`)
}

func TestLostRowsKeepTheirReferences(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.must(`CREATE TABLE notes (id text PRIMARY KEY, who text, code int REFERENCES people (code)) WITH (class = customers, data_subject = who, public_columns = code)`)
	by, restore := k.losing(`INSERT INTO people VALUES (4, 'cy', 'old', 'Ulm', 40); INSERT INTO notes VALUES ('a b', 'cy', 10), ('c', 'cy', 20), ('d', 's3cr3t-bob', 40)`)
	k.fails(sqlstate.ForeignKeyViolation, `DELETE FROM people WHERE id = 1`)
	k.fails(sqlstate.ForeignKeyViolation, `DELETE FROM people WHERE id = 4`)
	k.must(`INSERT INTO people VALUES (4, 'cy', 'new', 'Ulm', 40) ON CONFLICT (id) DO UPDATE SET name = excluded.name`)
	k.must(`DELETE FROM notes WHERE id = 'a b'; DELETE FROM people WHERE id = 1`)
	k.tells("", fmt.Sprintf(`1 lost row of table "notes" was left out (written off by record %d); after this rewrite, a restored key brings such rows back only in the table's history`, by),
		`ALTER TABLE notes ADD luck float8 DEFAULT random()`)
	restore()
	k.wants("1|3|20", `SELECT graven_check('notes'), graven_check('people'), (SELECT max(code) FROM notes_history WHERE id = 'c')`)
}

func TestLostRowsAreNamedInADump(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	by, restore := k.losing(`COMMENT ON TABLE people IS 'Ours.'; INSERT INTO people VALUES (4, 'cy')`)
	const comments = ` FROM pg_description WHERE objoid = 'people'::regclass`
	k.wants("Ours.", `SELECT description`+comments)
	k.must(`SET application_name = pg_dump`)
	ended, end := context.WithCancel(t.Context())
	end()
	k.Session.ctx = ended // as between two statements of a connection
	list, err := Parse(`SELECT description AS dumped` + comments)
	k.fixture.Must(err)
	p, err := k.Prepare(list[0], nil)
	k.fixture.Must(err)
	var got any
	_, err = p.Run(t.Context(), nil, func(row []any) error { got = row[0]; return nil })
	k.fixture.Must(errors.Join(err, p.Close()))
	if got != fmt.Sprintf("Ours.\nINCOMPLETE: the dump from Graven leaves out lost rows of this table; the first was written off by record %d.", by) {
		t.Errorf("pg_dump gets the comment %q", got)
	}
	restore()
	k.wants("Ours.", `SELECT description AS restored`+comments)
}
