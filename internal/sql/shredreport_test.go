package sql

import (
	"strings"
	"testing"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func TestTheErasureReportNamesReadableRows(t *testing.T) {
	k := newSecretKit(t)
	const encrypt = ` SET (class = 'customers', data_subject = 'who')`
	for _, text := range []string{
		`CREATE TABLE first (id int PRIMARY KEY, who text)`, `INSERT INTO first VALUES (1, 'ada'), (2, 'ada'), (3, 'bob'), (4, 'eda')`,
		`DELETE FROM first WHERE id = 2`, `UPDATE first SET who = 'ada' WHERE id = 4`,
		`ALTER TABLE first` + encrypt, `ALTER TABLE first RENAME TO late`, `DROP TABLE late`, `CREATE TABLE late (id int)`,
		`CREATE TABLE early (id int PRIMARY KEY, who text)`, `ALTER TABLE early` + encrypt,
		`INSERT INTO early VALUES (7, 'adda'), (8, 'bob')`, `UPDATE early SET who = 'ada' WHERE id = 7`,
		`INSERT INTO early VALUES (9, 'ada')`, `ALTER TABLE early ADD n serial`, `ALTER TABLE early ALTER who TYPE text USING CASE id WHEN 9 THEN 'eve' ELSE who END`,
	} {
		k.must(text)
	}
	request := erasing("ada")
	request.Partial = true
	for _, request.DryRun = range []bool{true, false, true} {
		report, err := Shred(t.Context(), k.vault, request)
		k.fixture.Must(err)
		said := strings.Join(notice.Texts(report.Warnings), "\n")
		for text, want := range map[string]int{
			`table "late" had rows before`: 1, `table "early" had`: 0, `stored key`: 0, `(id)=(3)`: 0, `(id)=(8)`: 0,
			`(id)=(1) of table "late" without encryption`: 1, `(id)=(2) of table "late" without encryption`: 1, `(id)=(4) of table "late"`: 2,
			`(id)=(7) of table "early" for another data subject`: 1, `(id)=(9) of table "early" for another data subject`: 1,
		} {
			if strings.Count(said, text) != want {
				t.Errorf("expected %q (%v) in:\n%s", text, want, said)
			}
		}
	}
}

func TestTheErasureReportNamesCopies(t *testing.T) {
	k := newSecretKit(t)
	k.must(`CREATE TABLE src (id int PRIMARY KEY, who text, note text) WITH (class = 'customers', data_subject = 'who');
		INSERT INTO src VALUES (1, 'ada', 'x'); CREATE VIEW v AS SELECT note FROM src`)
	cases := []struct {
		text  string
		named bool
	}{
		{`INSERT INTO @ SELECT 2, note FROM src`, true},
		{`INSERT INTO @ SELECT 2, b FROM t0 WHERE a = 2`, true},
		{`INSERT INTO @ VALUES (2, (SELECT note FROM v)); TRUNCATE @`, true},
		{`UPDATE @ SET b = note FROM src; DROP TABLE @`, true},
		{`INSERT INTO @ VALUES (1, '') ON CONFLICT (a) DO UPDATE SET b = (SELECT note FROM src)`, true},
		{`WITH u AS (UPDATE src SET note = 'y' RETURNING note) INSERT INTO @ SELECT 2, note FROM u`, true},
		{`DROP TABLE @; BEGIN; CREATE TABLE @ WITH (class = 'main') AS SELECT note AS b FROM src; ALTER TABLE @ ADD n serial; COMMIT`, true},
		{`CREATE TEMP TABLE tmp AS SELECT note FROM src; INSERT INTO @ SELECT 2, note FROM tmp`, true},
		{`ALTER TABLE @ SET (class = 'customers'); UPDATE @ SET b = note FROM src`, true},
		{`BEGIN; UPDATE @ SET b = note FROM src; ROLLBACK`, false},
		{`INSERT INTO @ SELECT 2, note FROM src WHERE false; DELETE FROM @ USING src`, false},
		{`ALTER TABLE @ ADD who text; UPDATE @ SET who = 'ada'; DELETE FROM @`, true},
		{`ALTER TABLE @ ADD who text; UPDATE @ SET who = 'bob'`, false},
	}
	for i, c := range cases {
		for text := range strings.SplitSeq(`CREATE TABLE @ (a int PRIMARY KEY, b text) WITH (class = 'main'); INSERT INTO @ VALUES (1, ''); `+c.text, "; ") {
			k.must(strings.ReplaceAll(text, "@", "t"+itoa(i)))
		}
	}
	request := erasing("ada")
	request.Partial = true
	for _, request.DryRun = range []bool{true, false, true} {
		report, err := Shred(t.Context(), k.vault, request)
		k.fixture.Must(err)
		said := strings.Join(notice.Texts(report.Warnings), "\n")
		for i, c := range cases {
			if strings.Contains(said, `table "t`+itoa(i)+`"`) != c.named || strings.Count(said, "backups, archives") != 1 {
				t.Errorf("%s\nexpected named: %v, in:\n%s", c.text, c.named, said)
			}
		}
	}
}

func TestAHoldKeepsRowsFromBeforeTheSubjectColumn(t *testing.T) {
	k := newSecretKit(t)
	k.fixture.Class("short", "1h", retention.Governance, true)
	for _, text := range []string{ // each write gets a data key of its own
		`CREATE TABLE t (id int PRIMARY KEY) WITH (class = 'short')`, `INSERT INTO t VALUES (1)`, `ALTER TABLE t ADD name text`,
		`UPDATE t SET name = 'ada'`, `INSERT INTO t VALUES (2, 'ada')`, `INSERT INTO t VALUES (3, 'bob')`, `DELETE FROM t WHERE id > 1`,
		`ALTER TABLE t RENAME name TO who`, `ALTER TABLE t SET (data_subject = 'who')`,
	} {
		k.must(text)
		k.fixture.Clock.Pass(time.Hour)
	}
	if _, err := Shred(t.Context(), k.vault, erasing("bob")); err == nil || !strings.Contains(err.Error(), `(id)=(3) of table "t"`) {
		t.Errorf("erasing a subject that has only an earlier row gives %v", err)
	}
	_, err := retentionadmin.New(k.vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfDataSubject, Value: "ada"}, retentiontest.By)
	k.fixture.Must(err)
	report, err := Shred(t.Context(), k.vault, retention.ShredRequest{Expired: true, Change: retentiontest.By})
	k.fixture.Must(err)
	if len(report.Shredded) != 1 || len(report.Blocked) != 4 {
		t.Errorf("expected that only the row of bob expires: %+v", report)
	}
}

func TestTheFirstCopiesOfTwoTransactionsDoNotConflict(t *testing.T) {
	for _, readCommitted := range []bool{false, true} {
		k := newSecretKit(t).withPeople()
		k.db.opts.ReadCommitted = readCommitted
		k.must(`CREATE TABLE copied (id int PRIMARY KEY) WITH (append_only = true)`)
		first, second := k.session("ann"), k.session("bob")
		for _, text := range []string{`BEGIN`, `INSERT INTO copied SELECT id FROM people WHERE id = @`, `SELECT 1; COMMIT`} {
			for i, s := range []*Session{first, second} {
				k.Session = s
				k.must(strings.ReplaceAll(text, "@", itoa(i+1)))
			}
		}
		k.wants("2", `SELECT count(*) FROM copied`)
	}
}
