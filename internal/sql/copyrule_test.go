package sql

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
)

// shredsOnlyPartially requires that a shred of all of a subject is refused without a change, and then shreds the rest.
func (k *secretKit) shredsOnlyPartially(subject string) {
	k.t.Helper()
	request, before := erasing(subject), k.vault.View().Seq()
	if r, err := Shred(k.t.Context(), k.vault, request); !errors.Is(err, errreason.StaysReadable) || r.Readable == 0 || k.vault.View().Seq() != before {
		k.t.Fatalf("the shred gives %+v, %v", r, err)
	}
	request.DryRun = true
	if r, err := Shred(k.t.Context(), k.vault, request); err != nil || len(r.Shredded) > 0 || len(r.Waiting) == 0 {
		k.t.Fatalf("its plan is %+v, %v", r, err)
	}
	request.DryRun, request.Partial = false, true
	k.shredded(Shred(k.t.Context(), k.vault, request))
	if _, err := Shred(k.t.Context(), k.vault, erasing(subject)); !errors.Is(err, errreason.StaysReadable) {
		k.t.Errorf("a further shred gives %v", err)
	}
}

// refusesBecause requires an error whose message has a text.
func (k *secretKit) refusesBecause(code, cause, text string) {
	k.t.Helper()
	if e := k.refusal(code, text); e == nil || !strings.Contains(e.Message, cause) {
		k.t.Errorf("%s\ngives %v, expected %q", text, e, cause)
	}
}

func TestACopyOfAnEncryptedTableIsEncrypted(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.db.limits = smallRecords
	k.fixture.Class("other", "0s", retention.Governance, true)
	k.must(`CREATE VIEW v AS SELECT who, name FROM people; CREATE TABLE staff (id int, pay text) WITH (class = 'other')`)
	for text, options := range map[string]string{
		`CREATE TABLE @ AS TABLE people`:                                         `{class=customers,data_subject=who}`,
		`CREATE TABLE @ (LIKE people INCLUDING ALL); INSERT INTO @ TABLE people`: `{class=customers,data_subject=who,"public_columns=town, code"}`,
		`CREATE TABLE @ (LIKE people) WITH (class = 'other')`:                    `{class=other,data_subject=who,"public_columns=town, code"}`,
		`CREATE TABLE @ AS SELECT pay FROM staff`:                                `{class=other}`,
		`CREATE TABLE @ AS SELECT id, town FROM people`:                          `\N`,
		`CREATE TABLE @ (LIKE people) WITH (class = 'main')`:                     `{class=main}`,
	} {
		name := "t" + itoa(int(k.vault.View().Seq()))
		k.must(strings.ReplaceAll(text, "@", name))
		k.hasOptions(name, options)
	}
	k.refusesBecause(sqlstate.NotInState, "would have no data subject", `CREATE TABLE x AS SELECT name FROM people`)
	k.refusesBecause(sqlstate.NotInState, "several classes", `CREATE TABLE x AS SELECT who, pay FROM people, staff`)
	k.hasNoPlaintext("the copies")
	k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-ada")))

	k.must(`CREATE TABLE renamed ("Person", b) AS SELECT who, name FROM people`)
	k.hasOptions("renamed", `{class=customers,"data_subject=\"Person\""}`)
	k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-bob")))
	k.wants("0", `SELECT count(*) FROM renamed`)
}

func TestACopyIntoClearTextIsRefused(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.must(`CREATE VIEW v AS SELECT id, name AS town FROM people; CREATE TABLE t (a int PRIMARY KEY, b text); INSERT INTO t VALUES (1, '');
		CREATE TEMP TABLE tmp AS SELECT name FROM people; CREATE TABLE guesses (name text)`)
	for _, text := range []string{
		`INSERT INTO t SELECT id + 1, name FROM people`,
		`INSERT INTO t SELECT id + 1, p::text FROM people p`,
		`INSERT INTO t SELECT id + 1, town::text FROM people town`,
		`INSERT INTO t SELECT id + 1, code FROM people p (id, town, code, x, y)`,
		`INSERT INTO t SELECT id + 1, town FROM v`,
		`INSERT INTO t SELECT id + 1, town FROM people NATURAL JOIN guesses`,
		`INSERT INTO t SELECT 9, min(name) FROM tmp`,
		`INSERT INTO t SELECT seq + id, name FROM people_history`,
		`WITH p AS (TABLE people) INSERT INTO t SELECT id + 1, town FROM p`,
		`UPDATE t SET b = name FROM people WHERE id = a`,
		`INSERT INTO t VALUES (1, '') ON CONFLICT (a) DO UPDATE SET b = (SELECT min(name) FROM people)`,
	} {
		k.refusesBecause(sqlstate.NotInState, `table "t" is not encrypted`, text)
	}
	k.must(`INSERT INTO t SELECT id + 1, town FROM people; INSERT INTO t SELECT count(*) + 10 FROM people;
		UPDATE t SET b = b || p.town FROM people p WHERE p.id = a; DELETE FROM t USING people WHERE b = name`)
	k.hasNoPlaintext("the statements")
	k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-ada")))

	k.must(`ALTER TABLE t SET (class = 'main'); UPDATE t SET b = name FROM people; CREATE TABLE further AS TABLE t`)
	k.shredsOnlyPartially("s3cr3t-bob")
}

func TestATemporaryCopyOutlivesItsSource(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.must(`CREATE TEMP TABLE saved AS TABLE people; CREATE TEMP TABLE towns AS SELECT town FROM people; DROP TABLE people;
		CREATE TEMP TABLE further AS TABLE saved; CREATE TABLE t (b text)`)
	k.refusesBecause(sqlstate.NotInState, `table "t" is not encrypted`, `INSERT INTO t SELECT name FROM saved`)
	k.refusesBecause(sqlstate.NotInState, `table "t" is not encrypted`, `INSERT INTO t SELECT name FROM further`)
	k.refusesBecause(sqlstate.NotInState, "would have no data subject", `CREATE TABLE x AS TABLE saved`)
	k.must(`INSERT INTO t TABLE towns; CREATE TABLE people WITH (class = 'customers', data_subject = who) AS TABLE saved`)
	k.hasNoPlaintext("the copies")
	k.shredsOnlyPartially("s3cr3t-ada")
}

func TestAPrivateValueInAPrimaryKeyIsACopy(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.must(`CREATE TABLE k (x text PRIMARY KEY, who text, y text) WITH (class = 'customers', data_subject = who);
		INSERT INTO k SELECT id::text, who, name FROM people`)
	k.shredded(Shred(t.Context(), k.vault, erasing("s3cr3t-ada")))
	k.must(`INSERT INTO k SELECT name, who FROM people WHERE name IS NOT NULL`)
	k.shredsOnlyPartially("s3cr3t-bob")
}

func TestOnlyAClassWithoutAPeriodDeclaresClearText(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t).withPeople()
	k.fixture.Class("plain", "0s", retention.Governance, false)
	k.fixture.Class("books", "1s", retention.Governance, false)
	k.bind("books", "bound", "")
	k.bind("customers", "notes", "")
	k.must(`CREATE TABLE a () WITH (class = 'plain'); CREATE TABLE bound () WITH (class = 'books'); CREATE TABLE "NOTES" () WITH (class = 'plain')`)
	k.refusesBecause(sqlstate.FeatureNotSupported, "cannot give its period", `CREATE TABLE b () WITH (class = 'books')`)
	k.refusesBecause(sqlstate.FeatureNotSupported, "cannot reset", `ALTER TABLE people SET (class = 'plain')`)
	k.refusesBecause(sqlstate.BadTableDefinition, "is bound", `CREATE TABLE notes () WITH (class = 'plain')`)
	k.refusesBecause(sqlstate.NotInState, "narrowly misses", `CREATE TABLE "Notes" ()`)
	k.must(`ALTER TABLE a SET (class = 'customers')`)
	k.hasOptions("a", "{class=customers}")
}

func TestTablesGetAnEncryptedDefaultClass(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.db.limits = smallRecords
	k.must(`CREATE TABLE old (id int PRIMARY KEY, note text); CREATE TABLE meant (id int); INSERT INTO old VALUES (1, '')`)
	k.fixture.Class("main", "0s", retention.Governance, true)
	k.fixture.Class("plain", "0s", retention.Governance, false)
	k.bind("plain", "chosen", "")
	k.must(`CREATE TABLE t AS` + manyRows + `; CREATE TABLE own () WITH (class = 'customers'); ALTER TABLE own ADD a int;
		CREATE TABLE chosen (); CREATE TABLE graven_loads AS SELECT 1; CREATE TEMP TABLE tmp AS SELECT 1`)
	for table, options := range map[string]string{"t": "{class=main}", "own": "{class=customers}", "chosen": `\N`, "graven_loads": `\N`} {
		k.hasOptions(table, options)
	}
	k.refusesBecause(sqlstate.NotInState, `the default class "main" is encrypted`, `INSERT INTO old VALUES (2, 's3cr3t')`)
	k.must(`DELETE FROM old; ALTER TABLE old SET (class = 'main'); INSERT INTO old VALUES (2, 's3cr3t');
		ALTER TABLE meant SET (class = 'plain'); INSERT INTO meant VALUES (1)`)
	k.hasNoPlaintext("the statements")
}

func TestEqualNumbersAreOneSubject(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.must(`CREATE TABLE a (id int, who numeric) WITH (class = 'customers', data_subject = 'who');
		CREATE TABLE b (id int, who numeric(20,8)) WITH (class = 'customers', data_subject = 'who');
		INSERT INTO a VALUES (1, 18), (2, 18.0), (3, 180), (4, 1.80), (5, 7), (6, 8); INSERT INTO b VALUES (7, 18), (8, 180)`)
	k.shredded(Shred(t.Context(), k.vault, erasing("18")))
	k.shredded(Shred(t.Context(), k.vault, erasing("1.8")))
	k.wants("3\n5\n6\n8", `SELECT id FROM a UNION SELECT id FROM b ORDER BY 1`)
	if _, err := Shred(t.Context(), k.vault, erasing("180.00")); !errors.Is(err, errreason.StaysReadable) || !strings.Contains(err.Error(), `"180" is the same number`) {
		t.Errorf("with a scale: %v", err)
	}
	k.fixture.Put("as rows were stored", []byte("x"), "customers", "7.00000000")
	k.fixture.Put("beyond every scale", []byte("x"), "customers", "8.000000000")
	k.shredsOnlyPartially("7")
	k.shredded(Shred(t.Context(), k.vault, erasing("8")))
}
