package sql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/sql/sqlstate"
)

// TestWriteConflict lets two transactions read and write one row: one of them is told to try again.
func TestWriteConflict(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 0), (2, 0)`)
	other := k.outsider().Session
	for _, text := range []string{"BEGIN", "UPDATE a SET n = n + 1 WHERE id = 1"} {
		k.must(text)
		if _, _, err := run(other, text); err != nil {
			t.Fatal(err)
		}
	}
	k.must("COMMIT")
	if _, _, err := run(other, "COMMIT"); sqlstate.Of(err) != sqlstate.SerializationFailure {
		t.Errorf("both have added to one number: %v", err)
	}
	k.wants("1", "SELECT n FROM a WHERE id = 1")
}

// TestWriteSkew lets two transactions each write what the other one has read: serializable means that one fails.
func TestWriteSkew(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE duty (name text PRIMARY KEY, there boolean); INSERT INTO duty VALUES ('a', true), ('b', true)`)
	other := k.session("bob")
	leave := func(s *Session, name string) error {
		for _, text := range []string{"BEGIN", "SELECT count(*) FROM duty WHERE there", "UPDATE duty SET there = false WHERE name = '" + name + "'"} {
			if _, _, err := run(s, text); err != nil {
				return err
			}
		}
		return nil
	}
	if err := leave(k.Session, "a"); err != nil {
		t.Fatal(err)
	}
	if err := leave(other, "b"); err != nil {
		t.Fatal(err)
	}
	_, _, err1 := run(k.Session, "COMMIT")
	_, _, err2 := run(other, "COMMIT")
	if err1 != nil || sqlstate.Of(err2) != sqlstate.SerializationFailure {
		t.Errorf("nobody is there: %v, %v", err1, err2)
	}
}

// TestDisjointRows lets 64 sessions insert, read and update rows of their own in transactions: none is in another's way.
func TestDisjointRows(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, who int, n int); CREATE INDEX ON a (who)`)
	var sessions sync.WaitGroup
	for w := range 64 {
		s := k.session(fmt.Sprint("w", w))
		sessions.Go(func() {
			for i := range 5 {
				text := fmt.Sprintf(`BEGIN; INSERT INTO a VALUES (%d, %d, 0); UPDATE a SET n = n + 1 WHERE id = %[1]d; SELECT n FROM a WHERE id = %[1]d; COMMIT`, w*100+i, w)
				if _, _, err := run(s, text); err != nil {
					t.Errorf("session %d: %v", w, err)
					return
				}
			}
		})
	}
	sessions.Wait()
	k.wants("320|320", "SELECT count(*), sum(n) FROM a")
}

// TestCounter lets sessions add to one number, each statement by itself: they are tried again until all have.
func TestCounter(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (n int); INSERT INTO a VALUES (0)`)
	var sessions sync.WaitGroup
	for w := range 4 {
		s := k.session(fmt.Sprint("w", w))
		sessions.Go(func() {
			for range 25 {
				if _, _, err := run(s, "UPDATE a SET n = n + 1"); err != nil {
					t.Error(err)
				}
			}
		})
	}
	sessions.Wait()
	k.wants("100", "SELECT n FROM a")
}

// TestUniqueRace lets sessions insert the same keys: each is there once, and all but one are told so.
func TestUniqueRace(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, name text UNIQUE)`)
	var taken atomic.Int64
	var sessions sync.WaitGroup
	for w := range 8 {
		s := k.session(fmt.Sprint("w", w))
		sessions.Go(func() {
			for i := range 20 {
				if _, _, err := run(s, fmt.Sprintf("INSERT INTO a VALUES (%d, 'n%d')", w*1000+i, i)); err != nil {
					if taken.Add(1); sqlstate.Of(err) != sqlstate.UniqueViolation {
						t.Error(err)
					}
				}
			}
		})
	}
	sessions.Wait()
	k.wants("20|20", "SELECT count(*), count(DISTINCT name) FROM a")
	if n := taken.Load(); n != 140 {
		t.Errorf("%d inserts were refused, wanted 140", n)
	}
}

// TestPast reads a table at each record of its life, and holds that against what was there then.
func TestPast(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, n int, d text)`)
	type moment struct {
		seq  uint64
		time time.Time
		rows string
	}
	var moments []moment
	for i := range 40 {
		switch i % 4 {
		case 0, 1:
			k.must(fmt.Sprintf("INSERT INTO a VALUES (%d, %d, 'x')", i, i*10))
		case 2:
			k.must(fmt.Sprintf("UPDATE a SET n = n + 1 WHERE id <= %d", i/2))
		case 3:
			k.must(fmt.Sprintf("DELETE FROM a WHERE id = %d", i/4*2))
		}
		w := k.vault.View()
		at, err := w.Time()
		if err != nil {
			t.Fatal(err)
		}
		moments = append(moments, moment{w.Seq(), at, strings.Join(k.must("SELECT * FROM a ORDER BY id"), "\n")})
		time.Sleep(time.Millisecond)
	}
	k.must("ALTER TABLE a RENAME COLUMN n TO m; ALTER TABLE a DROP COLUMN d")
	for _, m := range moments {
		k.wants(m.rows, fmt.Sprintf("SELECT * FROM a FOR SYSTEM_TIME AS OF %d ORDER BY id", m.seq))
		k.wants(m.rows, fmt.Sprintf("SELECT * FROM a AS OF SYSTEM TIME '%s' ORDER BY id", m.time.Format(time.RFC3339Nano)))
		var ids []string
		for row := range strings.Lines(m.rows) {
			id, _, _ := strings.Cut(row, "|")
			ids = append(ids, id)
		}
		k.wants(strings.Join(ids, "\n"), "SELECT id FROM a AS OF SYSTEM TIME $1 ORDER BY id", fmt.Sprint(m.seq))
	}
	for i, from := range moments[:20] {
		to := moments[39-i]
		only := func(sign string, a, b uint64) string {
			return fmt.Sprintf("SELECT '%s' AS change, * FROM (SELECT * FROM a AS OF SYSTEM TIME %d EXCEPT SELECT * FROM a AS OF SYSTEM TIME %d) AS x", sign, a, b)
		}
		k.wants(strings.Join(k.must(only("-", from.seq, to.seq)+" UNION ALL "+only("+", to.seq, from.seq)+" ORDER BY id, change DESC"), "\n"),
			fmt.Sprintf("SELECT * FROM a_diff(%d, %d) ORDER BY id, change DESC", from.seq, to.seq))
	}
	first, last := moments[3], moments[35]
	k.wants(fmt.Sprint(strings.Count(first.rows, "\n")+1, "|", strings.Count(last.rows, "\n")+1),
		fmt.Sprintf("SELECT (SELECT count(*) FROM a AS OF SYSTEM TIME %d), (SELECT count(*) FROM a AS OF SYSTEM TIME %d)", first.seq, last.seq))
	k.must(fmt.Sprintf("SET graven.as_of = '%d'", first.seq))
	k.wants(first.rows, "SELECT * FROM a ORDER BY id")
	k.fails(sqlstate.ReadOnlyTransaction, "DELETE FROM a")
	k.must("RESET graven.as_of")
	k.wants("insert|update|delete", "SELECT string_agg(operation, '|' ORDER BY version) FROM a_history WHERE id = 0")
	k.fails(sqlstate.InvalidParameter, "SELECT * FROM a AS OF SYSTEM TIME 999999999")
}

// TestIndexes reads through indexes, and wants the rows that a scan finds.
func TestIndexes(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, x int, y text, z numeric(6,2)); CREATE TABLE b (id int, x int, y text, z numeric(6,2))`)
	k.must(`CREATE INDEX ON a (x, y); CREATE INDEX ON a (z)`)
	values := `SELECT n, CASE WHEN n % 7 = 0 THEN NULL ELSE n % 10 END, 'k' || (n % 13), (n % 50) / 4.0 FROM generate_series(1, 500) AS g(n)`
	k.must("INSERT INTO a " + values + "; INSERT INTO b " + values)
	for _, where := range []string{
		"id = 77", "id IN (3, 5, 999)", "id BETWEEN 10 AND 20", "id > 490", "id <= 3", "x = 4", "x = 4 AND y = 'k4'", "x = 4 AND y > 'k5'", "x IS NULL", "x > 7", "x < 2 AND y LIKE 'k1%'",
		"z = 2.5", "z = 2.50", "z >= 12", "z < 0.5", "x = 3 OR z = 1", "x = NULL", "id = 5 AND x = 5", "x <> 4", "x IS NOT DISTINCT FROM NULL",
	} {
		want := strings.Join(k.must("SELECT * FROM b WHERE "+where+" ORDER BY id"), "\n")
		k.wants(want, "SELECT * FROM a WHERE "+where+" ORDER BY id")
	}
	for _, order := range []string{"id DESC", "x, y, id", "x DESC, y DESC, id", "z, id", "y, id"} {
		k.wants(strings.Join(k.must("SELECT id FROM b ORDER BY "+order+" LIMIT 50"), "\n"), "SELECT id FROM a ORDER BY "+order+" LIMIT 50")
	}
}

// TestBadStatements gives what makes no sense: an error each, and the session goes on.
func TestBadStatements(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, n int, s text)`)
	deep := strings.Repeat("(", 5000) + "1" + strings.Repeat(")", 5000)
	list := []string{
		"SELECT " + deep, "SELECT " + strings.Repeat("- ", 10001) + "1", strings.Repeat("SELECT (", 300), "SELECT 'abc", `SELECT "abc`, "SELECT /* abc", "SELECT $$abc", "SELECT \x00", "SELECT 1 \xff",
		"SELECT $0", "SELECT $99999", "SELECT 1e999999", "SELECT " + strings.Repeat("9", 200000), "SELECT repeat('x', 2000000000)", "SELECT lpad('x', 2000000000)",
		"SELECT count(count(*)) FROM a", "SELECT * FROM a WHERE count(*) > 1", "SELECT sum(n) OVER (ORDER BY sum(n) OVER ()) FROM a", "SELECT id FROM a GROUP BY n", "SELECT a.* FROM b", "SELECT * FROM a, a",
		"SELECT (SELECT id, n FROM a)", "SELECT 1 IN (SELECT 1, 2)", "INSERT INTO a VALUES (1, 2, 3, 4)", "INSERT INTO a (id, id) VALUES (1, 2)", "INSERT INTO a (nope) VALUES (1)", "INSERT INTO a VALUES ('x')",
		"UPDATE a SET nope = 1", "UPDATE a SET id = 1, id = 2", "DELETE FROM nope", "CREATE TABLE a (id int)", "CREATE TABLE c (id int, id int)", "CREATE TABLE c (id nope)", "CREATE TABLE c (id int PRIMARY KEY, PRIMARY KEY (id))",
		"CREATE TABLE c (id int REFERENCES nope)", "CREATE TABLE c (j jsonb PRIMARY KEY)", "CREATE TABLE c (id int CHECK (nope > 1))", "CREATE TABLE c (id int DEFAULT nope)", "ALTER TABLE a ADD COLUMN n int",
		"DROP TABLE nope", "DROP VIEW a", "CREATE VIEW v AS SELECT * FROM nope", "SAVEPOINT s", "ROLLBACK TO s", "SET nope = 1", "SET client_encoding = 'latin1'", "SHOW nope", "ATTACH 'x' AS y", "PRAGMA table_info(a)", "SELECT load_extension('x')",
		"SELECT * FROM sqlite_master", "SELECT x(1)", "SELECT * FROM t1", "EXPLAIN ANALYZE nope", "WITH RECURSIVE t AS (SELECT * FROM t) SELECT * FROM t", "SELECT * FROM a ORDER BY 9", "SELECT 1 LIMIT 'x'", "SELECT 1 LIMIT -1",
		"SELECT 'a' ~ '('", "SELECT 'a' LIKE 'a\\'", "SELECT '{'::jsonb", "SELECT array[1, 'x']", "SELECT (array[1])['x']", "SELECT 1::nope", "SELECT 'x' COLLATE \"de_DE\"", "SELECT 1 WHERE generate_series(1, 2) > 1", "SELECT * FROM generate_series(1, 2, 0)",
		"COPY a FROM '/etc/passwd'", "COPY a TO PROGRAM 'id'", "SELECT pg_read_file('/etc/passwd')", "GRANT ALL ON a TO b", "CREATE FUNCTION f() RETURNS int AS 'x' LANGUAGE sql", "LISTEN x", "SELECT * FROM a FOR SYSTEM_TIME AS OF id",
	}
	for _, text := range list {
		_, _, err := run(k.Session, text)
		if err == nil {
			t.Errorf("%.100q is taken", text)
		} else if code := sqlstate.Of(err); code == sqlstate.Internal {
			t.Errorf("%.100q ends with %.300v", text, err)
		}
	}
	k.wants("0", "SELECT count(*) FROM a")
}

// TestExplain wants to be told which index a query goes by.
func TestExplain(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE a (id int PRIMARY KEY, x int, y int); CREATE INDEX a_xy ON a (x, y); CREATE TABLE b (id int PRIMARY KEY, a int)`)
	k.wants("a by the primary key: id =", "EXPLAIN SELECT * FROM a WHERE id = 3")
	k.wants("a by index a_xy: x =, y >", "EXPLAIN (COSTS OFF) SELECT * FROM a WHERE x = $1 AND y > 3", "1")
	k.wants("all rows of b\nz by the primary key: id =", "EXPLAIN SELECT * FROM b JOIN a AS z ON z.id = b.a")
	k.fails(sqlstate.FeatureNotSupported, "EXPLAIN (FORMAT json) SELECT 1")
	if rows := k.must("EXPLAIN (ANALYZE, BUFFERS off) SELECT * FROM generate_series(1, 5)"); len(rows) < 3 || !strings.HasPrefix(rows[len(rows)-2], "Rows: 5,") || !strings.HasPrefix(rows[len(rows)-1], "Execution Time: ") {
		t.Errorf("%q", rows)
	}
}

// TestLedgerTables reads with SQL what was written without it.
func TestLedgerTables(t *testing.T) {
	k := newKit(t)
	put := func(key, value string) {
		t.Helper()
		tx := &vault.Tx{Actor: "carol"}
		tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{Type: "application/json"})
		if _, err := k.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 30 {
		put(fmt.Sprintf("people/%02d", i), fmt.Sprintf(`{"name": "n%d", "age": %d}`, i, i*3))
	}
	put("people/07", `{"name": "new", "age": 1}`)
	put("\xff", "\xff")
	k.wants("people/07|new|2", `SELECT key, value::jsonb ->> 'name', version FROM graven.keys WHERE key = 'people/07'`)
	k.wants("n7", `SELECT value::jsonb ->> 'name' FROM graven.keys AS OF SYSTEM TIME 31 WHERE key = 'people/07'`)
	k.wants("n3,n4,n5", `SELECT string_agg(value::jsonb ->> 'name', ',' ORDER BY key) FROM graven.keys WHERE key >= 'people/03' AND key < 'people/06'`)
	k.wants("31|1", `SELECT count(*), count(*) FILTER (WHERE key IS NULL AND value_bytes = '\xff') FROM graven.keys`)
	k.wants("0", `SELECT count(*) FROM graven.keys WHERE key = NULL`)
	k.wants("carol|31", `SELECT min(actor), count(*) FROM graven.log WHERE kind = 'tx' AND seq <= $1`, fmt.Sprint(k.vault.View().Seq()-2))
	k.wants("0|genesis", `SELECT seq, line ->> 'kind' FROM graven.log ORDER BY seq LIMIT 1`)

	k.must("CREATE TABLE sums (n int); BEGIN; INSERT INTO sums SELECT sum((value::jsonb ->> 'age')::int) FROM graven.keys WHERE key LIKE 'people/%'")
	put("people/99", `{"age": 5}`)
	k.fails(sqlstate.SerializationFailure, "COMMIT") // the sum is another one now
}

// TestPreparedComesBack prepares a query whose table goes and comes back: with the transaction, and with the position.
func TestPreparedComesBack(t *testing.T) {
	k := newKit(t)
	old := k.must("SHOW graven.position")[0]
	k.must("CREATE TABLE t (id int); INSERT INTO t VALUES (7); PREPARE q AS SELECT * FROM t; BEGIN; DROP TABLE t")
	k.fails(sqlstate.UndefinedTable, "EXECUTE q")
	k.must("ROLLBACK")
	k.wants("7", "EXECUTE q")
	k.must("SET graven.as_of = '" + old + "'")
	k.fails(sqlstate.UndefinedTable, "EXECUTE q")
	k.must("RESET graven.as_of")
	k.wants("7", "EXECUTE q")
}

// TestSnapshotComesFirst: a transaction chooses what it reads before it has done anything.
func TestSnapshotComesFirst(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int)")
	at := k.must("SHOW graven.position")[0]
	k.must("BEGIN; SAVEPOINT a")
	k.fails(sqlstate.ActiveTransaction, "SET TRANSACTION SNAPSHOT '"+at+"'")
	k.must("ROLLBACK; BEGIN; SET TRANSACTION SNAPSHOT '" + at + "'; INSERT INTO t VALUES (1); COMMIT")
	k.wants("1", "SELECT * FROM t")
}

// TestResetComesBack to what the session began with, and not to the present.
func TestResetComesBack(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int)")
	at := k.must("SHOW graven.position")[0]
	k.must("INSERT INTO t VALUES (1)")
	if err := k.Configure("graven.as_of", at); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"RESET ALL", "DISCARD ALL", "SET graven.as_of = ''; RESET graven.as_of"} {
		k.must(text)
		k.wants("0", "SELECT count(*) FROM t")
	}
}

// TestRightsReachInside: what a cursor or a proof reads takes the rights that a query takes.
func TestRightsReachInside(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY)")
	k.Guard(func(_ context.Context, what Need) error {
		if what == ToAudit {
			return sqlstate.New(sqlstate.InsufficientPrivilege, "may not audit")
		}
		return nil
	})
	k.fails(sqlstate.InsufficientPrivilege, "SELECT * FROM graven.log")
	k.must("BEGIN; DECLARE c CURSOR FOR SELECT * FROM graven.log")
	k.fails(sqlstate.InsufficientPrivilege, "FETCH ALL FROM c")
	k.must("ROLLBACK")
	k.fails(sqlstate.InsufficientPrivilege, "SELECT graven_prove('SELECT * FROM t WHERE id = (SELECT max(seq)::int FROM graven.log)')")
}

// TestOvertaken holds what a transaction is told that others were in the way of.
func TestOvertaken(t *testing.T) {
	k := newKit(t)
	other := k.outsider().Session
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int UNIQUE); INSERT INTO a VALUES (1, 1), (2, 2); CREATE TABLE b (x int); INSERT INTO b VALUES (1)")
	for _, c := range []struct{ theirs, ours, want string }{
		{"UPDATE a SET n = 5 WHERE id = 1", "UPDATE a SET n = n + 5 WHERE id = 1", `the row (id)=(1) of table "a".`},
		{"INSERT INTO a VALUES (9, 9)", "INSERT INTO a VALUES (9, 10)", `the row (id)=(9) of table "a".`},
		{"INSERT INTO a VALUES (10, 20)", "INSERT INTO a VALUES (11, 20)", `table "a".`},
		{"UPDATE b SET x = 2", "UPDATE b SET x = 3", `table "b".`},
		{"DROP TABLE b", "UPDATE b SET x = 3", `the definition of table "b".`},
		{"CREATE TABLE c (x int)", "CREATE TABLE d (x int)", "a definition."},
	} {
		err := k.both(other, "BEGIN", c.ours, ">"+c.theirs, "COMMIT")
		var e *sqlstate.Error
		if !errors.As(err, &e) || e.Code != sqlstate.SerializationFailure || e.Detail != "Another transaction has changed "+c.want {
			t.Errorf("%s beside %s: %v", c.ours, c.theirs, err)
		}
	}
}

// TestBeginFails: what could not begin is no transaction, and who reads the past gets no way out of it in one.
func TestBeginFails(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id int PRIMARY KEY)")
	at := k.must("SHOW graven.position")[0]
	k.must("SET graven.as_of = '" + at + "'")
	k.fails(sqlstate.ReadOnlyTransaction, "BEGIN READ WRITE")
	k.must("SELECT 1; BEGIN")
	k.fails(sqlstate.ActiveTransaction, "SET TRANSACTION SNAPSHOT '"+at+"'")
	k.must("ROLLBACK")
}
