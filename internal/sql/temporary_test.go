package sql

import (
	"slices"
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
)

// Temporary tables belong to one session, and nothing of them reaches the ledger.
func TestTemporaryTablesStayOutOfTheLedger(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TYPE size AS ENUM ('s', 'l'); CREATE TABLE kept (id int PRIMARY KEY)")
	before := k.vault.View().Seq()
	k.db.limits.Keys = 50 // more than this would be written early, if the table were permanent
	k.must(`CREATE TEMP TABLE scratch (id serial PRIMARY KEY, secret text, size size);
		INSERT INTO scratch (secret) SELECT 'confidential' || i FROM generate_series(1, 300) i;
		CREATE UNIQUE INDEX ON scratch (secret); UPDATE scratch SET size = 'l' WHERE id < 3; DELETE FROM scratch WHERE id > 200;
		CREATE TEMP TABLE child (id int REFERENCES scratch); INSERT INTO child VALUES (1); CREATE TEMP VIEW v AS TABLE child`)
	k.wants("200", "SELECT graven_check('scratch')")
	k.wants("2\n1", "BEGIN; DECLARE c CURSOR FOR SELECT id FROM scratch WHERE size = 'l' ORDER BY id DESC; FETCH ALL c")
	k.must("COMMIT")
	if now := k.vault.View().Seq(); now != before {
		t.Fatalf("temporary tables wrote records %d to %d", before+1, now)
	}

	other := &kit{t: t, db: k.db, vault: k.vault, Session: k.session("bob")}
	other.fails(sqlstate.UndefinedTable, "TABLE scratch")
	other.wants("1", "CREATE TEMP TABLE scratch (n serial); INSERT INTO scratch DEFAULT VALUES RETURNING n")
	other.must("DROP TYPE size")
	k.wants("l", "SELECT size FROM scratch WHERE id = 1")
	k.fails(sqlstate.UndefinedTable, "TABLE scratch_history")

	k.must("BEGIN; INSERT INTO child VALUES (2); INSERT INTO kept SELECT id FROM scratch WHERE secret = 'confidential7'; COMMIT")
	line, err := k.vault.View().Record(k.vault.View().Seq())
	if err != nil {
		t.Fatal(err)
	}
	if rec, err := record.Parse(line); err != nil || containsAny(string(line), "confidential", "pg_temp", "g1000") {
		t.Errorf("the record of a mixed transaction tells of temporary tables: %s (%v, %v)", line, rec.Kind, err)
	}

	k.must("BEGIN; INSERT INTO child VALUES (3); INSERT INTO kept VALUES (8)")
	k.outsider().must("INSERT INTO kept VALUES (8)")
	k.fails(sqlstate.SerializationFailure, "COMMIT")
	k.wants("1\n2", "SELECT id FROM child ORDER BY id")

	k.must("DROP TABLE scratch, child CASCADE")
	if n := k.temporaries.store.Bytes(); n > 200 {
		t.Errorf("%d bytes are left of the dropped tables", n)
	}
}

func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}
