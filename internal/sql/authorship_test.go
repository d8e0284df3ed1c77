package sql

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/formatgate"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
)

func TestClaimedActorSetting(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must("CREATE TABLE t (id serial)")
	const set, insert = "SET graven.claimed_actor = 'ann'; ", "; INSERT INTO t DEFAULT VALUES; "
	const newest = "SELECT actor, graven_claimed_actor(seq), graven_reason(seq) FROM t_history ORDER BY seq DESC LIMIT 1"
	k.wants("alice|ann|why", set+"SET graven.reason = 'why'"+insert+"RESET ALL;"+newest)
	k.wants("ann", set+"SHOW graven.claimed_actor")
	for _, reset := range []string{
		set + "RESET ALL", set + "DISCARD ALL", set + "RESET graven.claimed_actor", set + "SET graven.claimed_actor = ''", "BEGIN; " + set + "ROLLBACK",
		"BEGIN; SET LOCAL graven.claimed_actor = 'ann'" + insert + "COMMIT", "BEGIN; SELECT set_config('graven.claimed_actor', 'ann', true)" + insert + "ROLLBACK",
	} {
		k.wants(`alice|\N|\N`, reset+insert+newest)
	}
	const choose = "SELECT set_config('graven.claimed_actor', $1, false)"
	k.must(choose, strings.Repeat("é", record.MaxName/2))
	for _, name := range []string{strings.Repeat("x", record.MaxName+1), " ", "\u200b", "a\nb"} {
		k.fails(sqlstate.InvalidParameter, choose, name)
	}
	if err := k.Configure(ClaimedActorSetting, "at startup"); err != nil {
		t.Fatal(err)
	}
	k.wants(`alice|at startup|\N`, set+"DISCARD ALL"+insert+newest)
}

func (k *kit) lacksReason(text string) {
	k.t.Helper()
	if _, _, err := run(k.Session, text); !errors.Is(err, errreason.NeedsReason) || sqlstate.Of(err) != sqlstate.InsufficientPrivilege {
		k.t.Errorf("%s\nends with %v, expected that it requires a reason", text, err)
	}
}

func TestRequiredReasons(t *testing.T) {
	t.Parallel()
	k, _ := newKit(t).cramped(false)
	const schema = `CREATE SCHEMA s; CREATE TABLE s.sites (id int PRIMARY KEY); CREATE TYPE s.grade AS ENUM ('low');
		CREATE TABLE s.t (id int PRIMARY KEY, site int REFERENCES s.sites ON DELETE CASCADE ON UPDATE SET NULL, n int, g s.grade);
		INSERT INTO s.sites VALUES (1); INSERT INTO s.t VALUES (1, 1, 1, 'low'); ALTER TABLE s.t SET (require_reason = on)`
	for _, change := range []string{
		"INSERT INTO s.t VALUES (2)", "INSERT INTO s.t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 2", "INSERT INTO s.t SELECT generate_series(2, 99)",
		"UPDATE s.t SET n = 2", "DELETE FROM s.t", "DELETE FROM s.sites", "UPDATE s.sites SET id = 2", "TRUNCATE s.t", "TRUNCATE s.sites CASCADE",
		"DROP TABLE s.t", "DROP SCHEMA s CASCADE", "DROP TYPE s.grade CASCADE",
		"ALTER TABLE s.t DROP n", "ALTER TABLE s.t ADD m int DEFAULT 1", "ALTER TABLE s.t RENAME n TO m", "ALTER TABLE s.t RENAME TO u",
		"ALTER TABLE s.t ALTER n TYPE text",
	} {
		k.must(schema)
		before := k.vault.View().Size()
		if k.lacksReason(change); k.vault.View().Size() != before {
			t.Errorf("%s has written records", change)
		}
		k.must("SET graven.reason = 'why'; " + change + "; DROP SCHEMA IF EXISTS s CASCADE; RESET ALL")
	}
	k.must(schema + `; INSERT INTO s.sites VALUES (2); DELETE FROM s.t WHERE false; CREATE INDEX ON s.t (n); COMMENT ON TABLE s.t IS 'x';
		ALTER TABLE s.t ADD CHECK (n > 0), ALTER n SET DEFAULT 3`)
	k.fails(sqlstate.InvalidParameter, "SET graven.reason = '\u200b'")
	k.wants("{require_reason=on}", "SELECT reloptions FROM pg_class WHERE relname = 't'")
	k.must("SET graven.reason = 'why'; TRUNCATE s.t; ALTER TABLE s.t RENAME TO u")
	k.refusal(sqlstate.InsufficientPrivilege, "ALTER TABLE s.u SET (require_reason = off)")
	k.refusal(sqlstate.InsufficientPrivilege, "ALTER TABLE s.u RESET (require_reason)")
	k.refusal(sqlstate.InvalidParameter, "CREATE TEMP TABLE scratch () WITH (require_reason)")
	k.lacksReason("RESET ALL; SET graven.claimed_actor = 'ann'; INSERT INTO s.u VALUES (1)")
}

// The vault finds the rule again after it is opened, and applies it to writes that bypass SQL.
func TestRequiredReasonsOfRawWrites(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY) WITH (require_reason); SET graven.reason = 'why'; INSERT INTO t VALUES (1)")
	k.fixture.Reopen()
	tx := &vault.Tx{ClaimedActor: "ann"}
	tx.In(record.SpaceSQL)
	tx.Delete([]byte("a1 a0 a1 "), vault.DeleteOptions{})
	if _, err := k.fixture.Vault.Commit(t.Context(), tx); !errors.Is(err, errreason.NeedsReason) {
		t.Errorf("without a reason: %v", err)
	}
	tx.Reason = "why"
	if _, err := k.fixture.Vault.Commit(t.Context(), tx); err != nil {
		t.Errorf("with a reason: %v", err)
	}
	k.passesCheck()
}

func TestAuthorshipOfEncryptedRows(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	k.must(`CREATE TABLE p (id int PRIMARY KEY, who text) WITH (require_reason); SET graven.reason = 'why'; INSERT INTO p VALUES (0, 'cy')`)
	k.bind("customers", "p", "who")
	k.must(`SET graven.claimed_actor = 's3cr3t'; INSERT INTO p SELECT i, 'ada' FROM generate_series(1, 9) i; INSERT INTO p VALUES (10, 'bob')`)
	seq := k.must("SELECT seq FROM p_history WHERE id = 1")[0]
	k.wants("s3cr3t", `SELECT graven_claimed_actor($1)`, seq)
	k.shredded(shredWithin(t.Context(), k.vault, erasing("ada"), 3))
	k.wants(`\N`, `SELECT graven_claimed_actor($1)`, seq)
	k.wants("s3cr3t", `SELECT graven_claimed_actor(seq) FROM p_history WHERE id = 10`)
	k.shredded(Shred(t.Context(), k.vault, erasing("bob")))
	k.wants("1", "SELECT graven_check('p')")
	k.hasNoPlaintext("a claimed actor")
	k.passesCheck()
}

func TestClaimUnderABindingOfAllKeys(t *testing.T) {
	t.Parallel()
	k := newSecretKit(t)
	announced := func() bool { return slices.Contains(k.vault.View().Policy().Features, formatgate.Authorship.Name) }
	if k.must("SET graven.claimed_actor = 'ann'; CREATE TABLE gone (); DROP TABLE gone"); announced() {
		t.Error("a claim that every release can verify has changed the policy")
	}
	k.bind("customers", "", "")
	if k.must("SET graven.claimed_actor = 's3cr3t'; CREATE TABLE t (id int)"); !announced() {
		t.Error("the policy lacks the feature")
	}
	k.hasNoPlaintext("a claimed actor")
	k.passesCheck()
}

func TestAuthorshipOfATablesReader(t *testing.T) {
	t.Parallel()
	k, _ := newKit(t).cramped(false)
	k.must("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE secret (id int)")
	guest := k.restricted("t=select u=select secret=insert")
	var visible []string
	for i, step := range []struct {
		statements string
		ofItsRows  bool
	}{
		{"INSERT INTO t VALUES (1)", true},
		{"INSERT INTO secret VALUES (1)", false},
		{"INSERT INTO secret VALUES (2); UPDATE t SET id = 2", true},
		{"INSERT INTO secret VALUES (3); COMMENT ON TABLE t IS 'x'; CREATE INDEX ON t (id)", false},
		{"INSERT INTO t SELECT generate_series(3, 99)", true},
		{"ALTER TABLE t ADD n int DEFAULT 1", true},
		{"DELETE FROM t WHERE id = 2", true},
		{"TRUNCATE secret", false},
		{"TRUNCATE t", true},
	} {
		k.must(fmt.Sprintf("BEGIN; SET LOCAL graven.claimed_actor = 'u%d'; SET LOCAL graven.reason = 'r%[1]d'; %s; COMMIT", i, step.statements))
		if step.ofItsRows {
			visible = append(visible, fmt.Sprintf("u%d|r%[1]d", i))
		}
	}
	k.must("ALTER TABLE t RENAME TO u; CREATE TABLE t ()")
	guest.gets(t, strings.Join(visible, " "), "SELECT DISTINCT graven_claimed_actor(seq), graven_reason(seq) FROM u_history ORDER BY 1")

	var found []string
	for seq := -1; seq < int(k.vault.View().Size())+2; seq++ {
		rows, err := guest.run(fmt.Sprintf("SELECT graven_claimed_actor(%d), graven_reason(%[1]d)", seq))
		if err == nil && rows[0] != `\N|\N` {
			found = append(found, rows[0])
		} else if err != nil && !strings.Contains(err.Error(), "it changes no rows of a table that you may select") {
			t.Errorf("record %d: %v", seq, err)
		}
	}
	if !slices.Equal(found, visible) {
		t.Errorf("a search of all records finds %q, expected %q", found, visible)
	}
	guest.grant("t=select") // the name is now that of another table
	guest.denied(t, "SELECT graven_reason("+k.must("SELECT min(seq) FROM u_history")[0]+")")
}
