package sql

import (
	"errors"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

func TestArraysNeedOneType(t *testing.T) {
	k := newKit(t)
	k.fails("42P18", "SELECT ARRAY[]")
	k.fails("42P18", "SELECT cardinality(ARRAY[])::text")
	k.wants("{}|{}", "SELECT ARRAY[]::int[], ARRAY[ARRAY[]]::text[]")
	for _, op := range []string{"=", "<", "IS DISTINCT FROM", "@>", "<@", "&&"} {
		k.fails(sqlstate.UndefinedFunction, "SELECT ARRAY[1] "+op+" ARRAY[1::bigint]")
		k.must("SELECT ARRAY[1]::bigint[] " + op + " ARRAY[1::bigint], '{1}' " + op + " ARRAY[1::bigint]")
	}
	k.wants("{1,2}", "SELECT ARRAY[1] || ARRAY[2::bigint]")
	k.fails(sqlstate.UndefinedFunction, "CREATE TABLE t (a bigint[] CHECK (a <@ ARRAY[1, 2]))")
	k.fails("42P18", "CREATE VIEW v AS SELECT ARRAY[] AS a")
}

func TestStoredDefinitionsKeepTheirArrays(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (a bigint[] CHECK (a <@ ARRAY[1]::bigint[]), b text[] DEFAULT ARRAY[]::text[])")
	key, tx := tables.DocKey(tables.TablePrefix, "t"), &vault.Tx{}
	stored := k.storedDocument(key)
	uncast := strings.NewReplacer("::bigint[]", "", "::text[]", "").Replace(stored)
	if strings.Count(stored, "::")-strings.Count(uncast, "::") != 2 {
		t.Fatalf("expected two casts in %s", stored)
	}
	tx.In(record.SpaceSQL)
	tx.Put(key, vault.Bytes([]byte(uncast)), vault.PutOptions{})
	if _, err := k.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	k = k.reopened(Vault{k.vault}, false)
	k.wants("{1}|{}", "INSERT INTO t (a) VALUES ('{1}') RETURNING *")
	k.fails(sqlstate.CheckViolation, "INSERT INTO t (a) VALUES ('{2}')")
}

func TestNewLabelWaitsForItsCommit(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TYPE mood AS ENUM ('sad'); CREATE TYPE other AS ENUM ('ok'); CREATE TABLE t (m mood, list mood[])")
	const add = "BEGIN; ALTER TYPE mood ADD VALUE 'ok'; "
	for _, use := range []string{
		"SELECT 'ok'::mood", "SELECT * FROM t WHERE m = 'ok'", "INSERT INTO t VALUES ('ok')", "INSERT INTO t (list) VALUES ('{sad,ok}')",
		"INSERT INTO t SELECT lower('OK')::mood", "ALTER TABLE t ALTER m SET DEFAULT 'ok'",
	} {
		k.fails("55P04", add+use)
		k.must("ROLLBACK")
	}
	k.must(add + "INSERT INTO t VALUES ('sad'); SELECT 'ok'::other; COMMIT; INSERT INTO t VALUES ('ok')")
}

func TestViolationsNameTheRelationAlone(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE SCHEMA shop; CREATE TABLE shop.p (id int PRIMARY KEY CHECK (id > 0), n int); CREATE TABLE shop.c (p int REFERENCES shop.p);
		INSERT INTO shop.p VALUES (1); INSERT INTO shop.c VALUES (1)`)
	for text, want := range map[string]string{
		"INSERT INTO shop.p VALUES (0)":           `new row for relation "p" violates`,
		"INSERT INTO shop.p VALUES (NULL)":        `of relation "p" violates`,
		"INSERT INTO shop.c VALUES (2)":           `on table "c" violates foreign key constraint "c_p_fkey": Key (p)=(2) is not present in table "p".`,
		"DELETE FROM shop.p":                      `on table "p" violates foreign key constraint "c_p_fkey" on table "c": Key (id)=(1) is still referenced from table "c".`,
		"ALTER TABLE shop.p ALTER n SET NOT NULL": `of relation "p" contains`,
	} {
		_, _, err := run(k.Session, text)
		if e, is := errors.AsType[*sqlstate.Error](err); !is || !strings.Contains(e.Error(), want) || !strings.HasPrefix(e.Table, "shop.") {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
