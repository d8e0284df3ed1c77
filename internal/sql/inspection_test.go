package sql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/proctest"
)

// TestPrivilegesAgreeWithStatements compares what an auditor is told about a user with what that user can do.
func TestPrivilegesAgreeWithStatements(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must(privilegeSchema)
	guest := k.restricted("")
	k.db.opts.Users = func(context.Context) ([]User, error) {
		return []User{{Name: "admin", Allowed: []Need{ToRead, ToWrite}}, {Name: "guest", Restricted: guest.granted}}, nil
	}
	for question, statement := range map[string]string{
		"has_table_privilege(@'t', 'select')":                "SELECT * FROM t",
		"has_table_privilege(@'graven.t_history', 'select')": "SELECT * FROM graven.t_history",
		"has_table_privilege(@'sales.t_history', 'select')":  "SELECT * FROM sales.t_history",
		"has_table_privilege(@'ids'::regclass, 'SELECT')":    "SELECT * FROM ids",
		"has_table_privilege(@'sales.t', 'truncate')":        "TRUNCATE sales.t",
		"has_table_privilege(@'graven.log', 'select')":       "SELECT * FROM graven.log",
		"has_table_privilege(@'graven.keys', 'select')":      "SELECT * FROM graven.keys",
		"has_column_privilege(@'t', 'v', 'update')":          "UPDATE t SET v = 2",
		"has_any_column_privilege(@'t', 'insert')":           "INSERT INTO t VALUES (2)",
		"has_sequence_privilege(@'t_n_seq', 'usage')":        "SELECT nextval('t_n_seq')",
		"has_sequence_privilege(@'tickets', 'update')":       "SELECT setval('tickets', 5)",
		"has_schema_privilege(@'sales', 'create')":           "CREATE TABLE sales.u (a int)",
		"has_schema_privilege(@'graven', 'create')":          "CREATE TABLE graven.u (a int)",
		"has_database_privilege(@'main', 'create')":          "CREATE SCHEMA other",
		"has_database_privilege(@'main', 'temp')":            "CREATE TEMP TABLE u (a int)",
		"has_function_privilege(@'lower(text)', 'execute')":  "SELECT lower('A')",
		"has_type_privilege(@'mood', 'usage')":               "SELECT 'ok'::mood",
		"pg_has_role(@'pg_read_all_data', 'member')":         "SELECT * FROM secret",
	} {
		k.must("DEALLOCATE ALL; PREPARE ask AS SELECT " + strings.Replace(question, "@", "'guest', ", 1))
		for _, grants := range []string{"", "t=select,update ids=select", "t=insert tickets=update", "sales.*=select,delete,ddl", "*=select,ddl"} {
			guest.grant(grants)
			_, err := guest.run("BEGIN; " + statement)
			if err != nil && sqlstate.Of(err) != sqlstate.InsufficientPrivilege {
				t.Fatal(statement, err)
			}
			want := fmt.Sprint(err == nil)[:1]
			guest.gets(t, want, "ROLLBACK; SELECT "+strings.Replace(question, "@", "", 1))
			k.wants(want, "EXECUTE ask -- "+question+" with "+grants)
		}
	}
	k.must("PREPARE list AS SELECT privilege_type FROM pg_class, aclexplode(relacl) WHERE oid = 't'::regclass AND grantee = 'guest'::regrole")
	k.wants("SELECT\nREFERENCES\nTRIGGER", "EXECUTE list")
	guest.grant("t=insert")
	k.wants("INSERT", "EXECUTE list")
	k.wants("id\nv\nn", "SELECT column_name FROM information_schema.column_privileges WHERE grantee = 'guest'")
	k.wants("t_n_seq", "SELECT object_name FROM information_schema.usage_privileges WHERE grantee = 'guest'")
	k.wants(`t|f|f|f|\N`, `SELECT has_table_privilege('guest', 't', 'select, insert'), has_table_privilege('guest', 't', 'insert with grant option'),
		has_table_privilege('public', 't', 'select'), has_table_privilege('graven.t_history', 'insert'), has_column_privilege('t', 9::int2, 'select')`)
	k.wants("t|f", "SELECT has_table_privilege('graven.log', 'select'), has_table_privilege('graven.keys', 'insert')")
	k.fails(sqlstate.UndefinedObject, "SELECT has_table_privilege('nobody', 't', 'select')")
	k.fails(sqlstate.InvalidParameter, "SELECT has_table_privilege('t', 'select, usage')")
	k.fails(sqlstate.UndefinedColumn, "SELECT has_column_privilege('t', 'nothing', 'select')")
	k.fails(sqlstate.WrongObjectType, "SELECT has_sequence_privilege('t', 'usage')")
	k.fails(sqlstate.FeatureNotSupported, "SELECT * FROM information_schema.table_privileges AS OF SYSTEM TIME 2")
}

func TestLocksAreListed(t *testing.T) {
	t.Parallel()
	k := newLockingKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 2)")
	k.must("BEGIN; UPDATE t SET v = 3; SELECT pg_advisory_lock(4294967298), pg_advisory_lock(7, -1); DECLARE c CURSOR FOR SELECT pg_backend_pid()")
	k.wants(k.must("FETCH c")[0], "CLOSE c; SELECT pid FROM pg_stat_activity")
	bob, done := k.session("bob"), make(chan error)
	go func() {
		_, _, err := run(bob, "UPDATE t SET v = 4 WHERE id = 1")
		done <- err
	}()
	proctest.Eventually(t, func() error {
		if n := k.db.locks.Waiting(); n != 1 {
			return fmt.Errorf("%d sessions wait", n)
		}
		return nil
	})
	k.wants("bob|active|Lock|tuple", "SELECT usename, state, wait_event_type, wait_event FROM pg_stat_activity WHERE pg_blocking_pids(pid) = ARRAY[pg_backend_pid()]")
	k.wants("alice|t|t|f\nbob|t|f|t", "SELECT usename, relation::regclass, granted, waitstart IS NOT NULL FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE locktype = 'tuple' ORDER BY 1")
	k.wants("2", "SELECT count(*) FROM pg_locks WHERE relation = 't'::regclass AND mode = 'RowExclusiveLock'")
	k.wants("1|2|1\n7|4294967295|2", "SELECT classid, objid, objsubid FROM pg_locks WHERE locktype = 'advisory' ORDER BY 1")
	k.must("COMMIT; SELECT pg_advisory_unlock_all()")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	k.wants("idle|0", "SELECT state, (SELECT count(*) FROM pg_locks) FROM pg_stat_activity WHERE usename = 'bob'")
}

func TestNodesHaveSeparateProcessIDs(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	for place := range 5 {
		k.db.opts.Node = func() (int, int) { return place, 5 }
		if pid := k.session("bob").Attach(Client{}); pid <= 0 || int(pid%5) != place {
			t.Errorf("node %d of 5 has the process ID %d", place, pid)
		}
	}
}

func TestHistoriesAreListed(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, price numeric(8,2), actor varchar(5)); INSERT INTO t VALUES (1, 1.5); ALTER TABLE t ALTER price TYPE int;
		CREATE SCHEMA sales; CREATE TABLE sales.t (n int[]); CREATE TEMP TABLE scratch (a int)`)
	k.wants("sales.t_history|VIEW\nt_history|VIEW", "SELECT table_name, table_type FROM information_schema.tables WHERE table_schema = 'graven'")
	k.restricted("t=insert sales.t=select").gets(t, "sales.t_history", "SELECT DISTINCT table_name FROM information_schema.columns WHERE table_schema = 'graven'")
	for _, name := range []string{"t_history", "sales.t_history"} {
		relation := `graven."` + name + `"`
		rows, err := answer(k.Session, "SELECT * FROM "+relation)
		if err != nil {
			t.Fatal(err)
		}
		want := rows[0][1:]
		k.wants(want, "SELECT string_agg(attname || ':' || atttypid, '|' ORDER BY attnum) FROM pg_attribute WHERE attrelid = to_regclass($1)", relation)
		for _, where := range []string{"table_name = $1", "table_name LIKE $1", "table_schema = 'graven' AND table_name LIKE $1"} {
			k.wants(want, "SELECT string_agg(column_name || ':' || to_regtype(udt_name)::oid, '|' ORDER BY ordinal_position) FROM information_schema.columns WHERE "+where, name)
		}
	}
	k.wants(`graven.t_history|v|f|\N|\N`, "SELECT oid::regclass, relkind, pg_table_is_visible(oid), col_description(oid, 1), to_regclass('t_history') FROM pg_class WHERE relname = 't_history'")
	k.must("CREATE SCHEMA graven; DROP VIEW IF EXISTS graven.t_history; DROP SCHEMA IF EXISTS graven CASCADE; PREPARE n AS SELECT count(*) FROM pg_namespace WHERE nspname = 'graven'")
	k.must("DROP VIEW graven.t_history")
	k.wants("1", "EXECUTE n")
	k.wants("0", "SET graven.list_history = off; EXECUTE n")
	k.wants("0", "RESET ALL; SELECT set_config('search_path', '', false); SET synchronize_seqscans = off; EXECUTE n")
}

func TestSizesFollowTheRows(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must(`CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE, v text); PREPARE sizes AS SELECT n_live_tup, pg_relation_size(relid) / 10000, pg_indexes_size('t') > 0,
		pg_total_relation_size('t') = pg_table_size('t') + pg_relation_size('t_n_key') FROM pg_stat_user_tables`)
	k.wants("0|0|f|t", "EXECUTE sizes")
	k.wants("3|3|t|t", "BEGIN; INSERT INTO t SELECT i, i, repeat('x', 10000) FROM generate_series(1, 3) i; EXECUTE sizes")
	k.wants("2|2|t|t", "COMMIT; DELETE FROM t WHERE id = 1; EXECUTE sizes")
	k.wants(`t|\N`, "SELECT pg_database_size('main') > 0, pg_relation_size(1)")
	k.restricted("t=insert").gets(t, `\N|\N|\N`, "SELECT n_live_tup, pg_table_size('t'), pg_database_size('main') FROM pg_stat_user_tables")
}

func TestStoredCodePointsToIngest(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"CREATE OR REPLACE FUNCTION f()", "CREATE PROCEDURE p()", "CREATE TRIGGER x", "CALL p()"} {
		_, err := Parse(text)
		if e, is := errors.AsType[*sqlstate.Error](err); !is || !strings.Contains(e.Hint, "graven ingest") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
