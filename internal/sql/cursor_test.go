package sql

import (
	"context"
	"testing"
	"time"

	"graven/internal/sql/sqlstate"
)

// TestCursor asks for the rows of a large query a few at a time.
func TestCursor(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a SELECT i, i * 2 FROM generate_series(1, 2000) AS g(i)")
	k.fails(sqlstate.NoTransaction, "DECLARE c CURSOR FOR SELECT 1")
	k.must("BEGIN; DECLARE c NO SCROLL CURSOR WITHOUT HOLD FOR SELECT id, n FROM a ORDER BY id; INSERT INTO a VALUES (0, 0); DELETE FROM a WHERE id = 3")
	k.wants("1|2\n2|4\n3|6", "FETCH FORWARD 3 FROM c") // as it was when the cursor was made
	k.wants("4|8", "FETCH c")
	k.must("MOVE 1000 IN c")
	k.wants("1005|2010", "FETCH NEXT FROM c")
	k.wants("2000", "SELECT count(*) FROM a")
	k.must("DECLARE endless CURSOR FOR SELECT i FROM generate_series(1, 1000000000000) AS g(i)")
	k.wants("1\n2", "FETCH 2 FROM endless")
	if rows := k.must("FETCH ALL FROM c"); len(rows) != 995 || rows[994] != "2000|4000" {
		t.Errorf("%d rows are left", len(rows))
	}
	k.wants("", "FETCH 5 FROM c")
	k.must("CLOSE c; SAVEPOINT s; DECLARE c CURSOR FOR SELECT count(*) FROM a; ROLLBACK TO s")
	k.fails(sqlstate.NoCursor, "FETCH c")
	k.must("ROLLBACK TO s; CLOSE ALL; COMMIT")
	for _, text := range []string{"DECLARE c SCROLL CURSOR FOR SELECT 1", "DECLARE c CURSOR WITH HOLD FOR SELECT 1 FROM a FOR UPDATE", "FETCH PRIOR FROM c", "FETCH -1 FROM c", "DECLARE c CURSOR FOR SELECT pg_advisory_lock(1)"} {
		k.must("BEGIN")
		k.fails(sqlstate.FeatureNotSupported, text)
		k.must("ROLLBACK")
	}
	k.must("BEGIN")
	k.wants("", "DECLARE c CURSOR FOR SELECT id FROM a WHERE n = $1", "8")
	k.wants("4", "FETCH ALL FROM c")
	k.must("DECLARE d CURSOR FOR SELECT 1 / (id - 2) FROM a ORDER BY id")
	k.wants("0\n-1", "FETCH 2 FROM d")
	k.fails("22012", "FETCH d")
	k.must("ROLLBACK")
}

// TestCursorReads counts what a cursor has read as read by its transaction.
func TestCursorReads(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (1, 1), (2, 2)")
	k.must("BEGIN; DECLARE c CURSOR FOR SELECT n FROM a")
	k.wants("1", "FETCH c")
	other := k.session("bob")
	if _, _, err := run(other, "UPDATE a SET n = 5 WHERE id = 2"); err != nil {
		t.Fatal(err)
	}
	k.must("INSERT INTO a VALUES (3, 3)")
	k.fails(sqlstate.SerializationFailure, "COMMIT")
}

// TestFetchEnds ends a cursor's query with the statement that asks for its rows.
func TestFetchEnds(t *testing.T) {
	k := newKit(t)
	k.must("BEGIN; DECLARE c CURSOR FOR SELECT count(*) FROM generate_series(1, 1000000000000) AS g(i)")
	for _, text := range []string{"FETCH c", "SELECT pg_sleep(1000000)"} { // neither ends unless it is canceled
		list, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		p, err := k.Prepare(list[0], nil)
		if err != nil {
			t.Fatal(err)
		}
		ctx, end := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if _, err = p.Run(ctx, nil, func([]any) error { return nil }); sqlstate.Of(err) != sqlstate.Canceled {
			t.Errorf("%s ends with %v", text, err)
		}
		end()
		k.must("ROLLBACK")
	}
}

// TestPrepare gives statements names.
func TestPrepare(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id int PRIMARY KEY, n text); PREPARE put (int, text) AS INSERT INTO a VALUES ($1, $2); PREPARE get AS SELECT n FROM a WHERE id = $1")
	k.must("EXECUTE put(1, 'x'); EXECUTE put(1 + 1, upper('y'))")
	k.wants("Y", "EXECUTE get(2)")
	k.wants("", "EXECUTE get(NULL)")
	k.fails("42P05", "PREPARE get AS SELECT 1")
	k.fails(sqlstate.Syntax, "EXECUTE get")
	k.must("DEALLOCATE get")
	k.fails(sqlstate.NoStatement, "EXECUTE get(1)")
	k.fails(sqlstate.NoStatement, "DEALLOCATE PREPARE get")
	k.must("DEALLOCATE ALL")
	k.fails(sqlstate.NoStatement, "EXECUTE put(3, '')")
	if len(k.statements) != 0 {
		t.Error("statements are left")
	}
}
