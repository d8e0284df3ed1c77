package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
)

const swapDebitAndCredit = "ALTER TABLE j RENAME debit TO x; ALTER TABLE j RENAME credit TO debit; ALTER TABLE j RENAME x TO credit"

func TestDefinitionsAreAttributed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ change, before, after, notice string }{
		{"ALTER TABLE j ADD ok boolean DEFAULT true", `1|100|0|\N`, "1|100|0|t", `added column "ok"`},
		{"CREATE DOMAIN d AS int DEFAULT 7; ALTER TABLE j ADD n d, DROP CONSTRAINT j_pkey", `1|100|0|\N`, "1|100|0|7", `added column "n"`},
		{swapDebitAndCredit, "1|0|100", "1|100|0", `renamed column "debit" to "credit", renamed column "credit" to "debit"`},
		{"ALTER TABLE j DROP debit, ADD debit int", "1|0|100", `1|0|\N`, `dropped column "debit", added column "debit"`},
		{"ALTER TABLE j DROP debit", "", "", `dropped column "debit"`},
		{"ALTER TABLE j ALTER debit TYPE text", "", "", `changed the type of column "debit" from integer to text`},
	} {
		k := newKit(t)
		then := k.recorded("CREATE TABLE j (id int PRIMARY KEY, debit int); ALTER TABLE j ADD credit int; INSERT INTO j VALUES (1, 100, 0)")
		k.Session = k.session("bob")
		seq := k.recorded("BEGIN; " + c.change + "; COMMIT")
		var notices []string
		k.Notify = func(_ string, what *sqlstate.Error) { notices = append(notices, what.Message) }
		history, diff := "alice|insert|"+then, ""
		if c.after != "" {
			history, diff = history+"\nbob|update|"+seq, "-|"+c.before+"\n+|"+c.after
		}
		k.wants(history, "SELECT actor, operation, seq FROM j_history WHERE id IN (1, 2)")
		k.wants(diff, "SELECT * FROM j_diff("+then+", now()) ORDER BY change DESC")
		if want := fmt.Sprintf(`table "j": record %s by actor "bob" %s`, seq, c.notice); !slices.Equal(notices, []string{want, want}) {
			t.Errorf("%s: the notices are %q, expected twice %q", c.change, notices, want)
		}
	}
}

func TestSwappedTableIsNamed(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.must("CREATE TABLE j (n int); CREATE TABLE draft AS SELECT 1 AS n; ALTER TABLE draft RENAME TO other; ALTER TABLE j RENAME TO old")
	seq := k.recorded("ALTER TABLE other RENAME TO j")
	k.wants("1", "SELECT n FROM j_history")
	want := `table "j": record ` + seq + ` by actor "alice" renamed the table from "other" to "j", a name that was used before`
	if !slices.Equal(k.notices, []string{want}) {
		t.Errorf("the notices are %q, expected %q", k.notices, want)
	}
}

// A condition on the name of the primary key also finds versions in which another column had that name.
func TestHistoryOfSwappedKeyName(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	then := k.recorded("CREATE TABLE j (debit int PRIMARY KEY, credit int); INSERT INTO j VALUES (100, 0)")
	k.must(swapDebitAndCredit)
	k.wants("100|insert", "SELECT debit, operation FROM j_history WHERE credit = 0")
	k.wants("-|100", "SELECT change, debit FROM j_diff("+then+", now()) WHERE credit = 0")
}

func TestAppendOnlyKeepsNames(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must("CREATE SCHEMA s; CREATE TABLE j (debit int, credit int) WITH (append_only); CREATE TABLE other (debit int);" + swapDebitAndCredit)
	k.must("INSERT INTO j (debit, credit) VALUES (100, 0)")
	for _, c := range [][2]string{ // an allowed change, and then a refused one
		{"", "BEGIN; " + swapDebitAndCredit + "; COMMIT"},
		{"ALTER TABLE j RENAME debit TO owed", "ALTER TABLE j ADD debit int"},
		{"ALTER TABLE j RENAME TO book", "ALTER TABLE book RENAME credit TO debit"},
		{"ALTER TABLE book RENAME owed TO debit; ALTER TABLE book SET SCHEMA s; ALTER SCHEMA s RENAME TO old", "ALTER TABLE old.book ADD owed int"},
		{"ALTER TABLE old.book SET SCHEMA public; ALTER TABLE book RENAME TO j", "ALTER TABLE j RENAME credit TO owed"},
	} {
		k.must(c[0])
		k.fails(sqlstate.InsufficientPrivilege, c[1])
	}
	k.must("DROP TABLE other; CREATE TABLE other (id int)")
	k, _ = k.regrouped(2) // the vault must find definitions that are still being synced
	k.wants("100|0|insert", "SELECT debit, credit, operation FROM j_history")
}

func (k *secretKit) hears(statement, notice string) {
	k.t.Helper()
	k.notices = nil
	if k.must(statement); len(k.notices) != min(len(notice), 1) || !strings.Contains(strings.Join(k.notices, ""), notice) {
		k.t.Errorf("%s: the notices are %q, expected %q", statement, k.notices, notice)
	}
}

func TestAppendOnlyTableIsRotated(t *testing.T) {
	t.Parallel()
	for _, rotate := range []string{
		"BEGIN; ALTER TABLE j RENAME TO j25; CREATE TABLE j (n int) WITH (append_only); COMMIT",
		"BEGIN; ALTER TABLE j RENAME TO j25; COMMIT; ALTER TABLE other RENAME TO j",
	} {
		k := newSecretKit(t)
		before := k.recorded("CREATE TABLE j (n int) WITH (append_only); CREATE TABLE other (n int); INSERT INTO j VALUES (1)")
		k.notices = nil
		seq := k.recorded(rotate)
		const warning = `the append-only table "j25" had the name "j" before`
		if !strings.Contains(fmt.Sprint(k.notices), warning) {
			t.Errorf("%s: the notices are %q", rotate, k.notices)
		}
		last := k.recorded("ALTER TABLE j ADD note text; INSERT INTO j VALUES (2)")
		notice := `record ` + seq + ` by actor "alice" gave it a name that another table had`
		for _, from := range []string{"j_history", "j FOR SYSTEM_TIME ALL", "j_diff(" + seq + ", " + last + ")"} {
			k.hears("SELECT n FROM "+from, notice)
		}
		k.fails(sqlstate.FeatureNotSupported, "SELECT * FROM j_diff("+before+", "+last+")")
		k.hears("SELECT n FROM j25_history", "")
		k.hears("ALTER TABLE j RENAME TO j26; CREATE VIEW j AS SELECT n FROM j25 UNION ALL SELECT n FROM j26", `had the name "j" before`)
	}
}

func TestDroppingHistoriesWarns(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.must("CREATE TABLE t AS SELECT 1 AS n; CREATE VIEW v AS TABLE t; CREATE SCHEMA s")
	for _, what := range []string{"VIEW graven.t_history, v", "VIEW t_history CASCADE", "SCHEMA graven", "SCHEMA graven, s CASCADE"} {
		k.hears("DROP "+what, "histories cannot be dropped")
	}
	k.wants("1", "CREATE VIEW v AS TABLE t; CREATE SCHEMA s; SELECT n FROM t_history")
	k.restricted("public.*=ddl").gets(t, "", "DROP VIEW graven.t_history; DROP SCHEMA graven CASCADE")
	k.fails(sqlstate.UndefinedTable, "DROP VIEW other_history")
	k.hears("DROP TABLE t CASCADE", "view v")
	k.hears("DROP VIEW graven.t_history", "histories cannot be dropped")
}
