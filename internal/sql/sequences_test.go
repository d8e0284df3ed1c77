package sql

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// beside is a session of another database of the same vault, as another server has it.
func (k *kit) beside() *Session {
	k.t.Helper()
	db, err := Open(Vault{k.vault}, Options{Rand: rand.Reader, Now: time.Now})
	if err != nil {
		k.t.Fatal(err)
	}
	s, err := db.Session("bob")
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(func() { _ = s.Close() })
	return s
}

// TestSetvalReachesOthers: who has numbers from before does not give them any more.
func TestSetvalReachesOthers(t *testing.T) {
	k := newKit(t)
	other := k.beside()
	k.must("CREATE SEQUENCE s; SELECT nextval('s')")
	for _, c := range []struct{ change, want string }{
		{"SELECT 1", "33"}, {"SELECT setval('s', 1000)", "1001"}, {"SELECT setval('s', 7, false)", "7"}, {"ALTER SEQUENCE s INCREMENT BY 5 RESTART WITH 100", "100"},
	} {
		k.must(c.change)
		rows, _, err := run(other, "SELECT nextval('s')")
		if err != nil || rows[0] != c.want {
			t.Errorf("after %s another database of the vault gives %v %v, wanted %s", c.change, rows, err, c.want)
		}
	}
}

// TestUndoneSequence: two transactions make a sequence each, and what happens to that of the one that is undone is
// nothing to the other's.
func TestUndoneSequence(t *testing.T) {
	k := newKit(t)
	if err := k.both(k.outsider().Session, "BEGIN", "CREATE TABLE x (id serial)", ">CREATE TABLE y (id serial, n int)", ">INSERT INTO y (n) VALUES (1), (2)",
		"SELECT setval('x_id_seq', 1, false)", "ROLLBACK", ">INSERT INTO y (n) VALUES (3)"); err != nil {
		t.Fatal(err)
	}
	k.wants("1,2,3", "SELECT string_agg(id::text, ',' ORDER BY id) FROM y")
}

// TestOldCounter: a counter that belongs to no sequence is not that of the next one.
func TestOldCounter(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (n int)")
	r := tables.NewReader(k.db.view(), true)
	if err := errors.Join((&tables.Sequence{Number: 2}).Save(r, 32), k.commit(t.Context(), r)); err != nil {
		t.Fatal(err)
	}
	k.must("CREATE SEQUENCE s")
	k.wants("1", "SELECT nextval('s')")
}

// TestNumbersOnce lets sessions of two databases take numbers while the sequence is altered: none comes twice.
func TestNumbersOnce(t *testing.T) {
	k := newKit(t)
	k.must("CREATE SEQUENCE s")
	var mu sync.Mutex
	seen := map[string]bool{}
	var sessions sync.WaitGroup
	for _, s := range []*Session{k.session("a"), k.session("b"), k.beside(), k.beside()} {
		sessions.Go(func() {
			for range 200 {
				rows, _, err := run(s, "SELECT nextval('s')")
				mu.Lock()
				if err != nil || seen[rows[0]] {
					t.Errorf("%v comes twice, %v", rows, err)
				}
				for _, row := range rows {
					seen[row] = true
				}
				mu.Unlock()
			}
		})
	}
	for i := range 10 {
		k.must(fmt.Sprintf("ALTER SEQUENCE s INCREMENT BY %d", i%3+1))
	}
	sessions.Wait()
}

// TestReadersTakeNoNumbers: there is no place in a query where who may only read changes a sequence.
func TestReadersTakeNoNumbers(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id serial, n int); INSERT INTO a (n) VALUES (1)")
	s := k.beside()
	s.Guard(func(_ context.Context, what Need) error {
		if what == ToWrite {
			return base.ErrDenied
		}
		return nil
	})
	was := k.vault.View().Seq()
	for _, text := range []string{
		"SELECT nextval('a_id_seq')", "SELECT setval('a_id_seq', 1, false)", "COPY (SELECT setval('a_id_seq', 1, false)) TO STDOUT", "SELECT * FROM a AS OF SYSTEM TIME nextval('a_id_seq')",
		"SELECT sum(n) OVER (ORDER BY n ROWS nextval('a_id_seq') PRECEDING) FROM a", "SELECT sum(n) OVER w FROM a WINDOW w AS (ORDER BY n ROWS nextval('a_id_seq') PRECEDING)",
		"SELECT * FROM generate_series(1, nextval('a_id_seq'))", "SELECT 1 LIMIT nextval('a_id_seq')", "WITH x AS (SELECT nextval('a_id_seq')) SELECT * FROM x",
	} {
		list, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if !Writes(list[0]) {
			t.Errorf("%s: it writes nothing, it says", text)
		}
		if _, _, err := run(s, text); err == nil {
			t.Errorf("%s: it is run for one who may only read", text)
		}
	}
	if now := k.vault.View().Seq(); now != was {
		t.Errorf("%d records came of one who may only read", now-was)
	}
	if _, _, err := run(s, "SELECT nextval('a_id_seq')"); sqlstate.Of(err) != sqlstate.InsufficientPrivilege {
		t.Error(err)
	}
}

// TestPastTakesNoNumbers: a session that reads the past takes no numbers, and cannot get leave to write there.
func TestPastTakesNoNumbers(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE a (id serial, n int); INSERT INTO a (n) VALUES (1)")
	k.must(fmt.Sprintf("SET graven.as_of = '%d'", k.vault.View().Seq()))
	k.fails(sqlstate.ReadOnlyTransaction, "SELECT nextval('a_id_seq')")
	k.must("BEGIN; RESET graven.as_of")
	k.fails(sqlstate.ReadOnlyTransaction, "SET TRANSACTION READ WRITE")
}

// TestSetInMessage: what SET says in a message whose statements are one transaction goes with it.
func TestSetInMessage(t *testing.T) {
	k := newKit(t)
	for _, c := range []struct{ text, want string }{{"SET application_name = 'a'; SELECT 1 / 0", ""}, {"SET application_name = 'a'; SET LOCAL application_name = 'b'", "a"}} {
		if err := k.Begin(); err != nil {
			t.Fatal(err)
		}
		_, _, _ = run(k.Session, c.text)
		if err := k.End(t.Context()); err != nil {
			t.Fatal(err)
		}
		k.wants(c.want, "SHOW application_name")
	}
}

// TestSequencesOfColumns: a column takes numbers from one sequence, and a sequence stays as long as a column needs it.
func TestSequencesOfColumns(t *testing.T) {
	k := newKit(t)
	k.must("CREATE TABLE t (id serial PRIMARY KEY, n int); INSERT INTO t (n) VALUES (1), (2), (3); ALTER TABLE t ALTER id DROP DEFAULT; ALTER TABLE t ALTER id ADD GENERATED BY DEFAULT AS IDENTITY (START WITH 4)")
	k.wants("23", "INSERT INTO t (n) SELECT g FROM generate_series(1, 20) AS g; SELECT max(id) FROM t")
	k.must("CREATE TABLE u (id int GENERATED ALWAYS AS IDENTITY, n int); CREATE SEQUENCE free")
	k.fails(sqlstate.FeatureNotSupported, "ALTER SEQUENCE u_id_seq OWNED BY NONE")
	k.fails(sqlstate.FeatureNotSupported, "ALTER SEQUENCE free OWNED BY u.id")
	k.must("INSERT INTO u (n) VALUES (1); CREATE TABLE a (id serial); CREATE TABLE b (id int DEFAULT nextval('a_id_seq'::regclass))")
	k.fails(sqlstate.DependentObjects, "DROP TABLE a")
	k.must("INSERT INTO b VALUES (1); ALTER TABLE b ALTER id DROP DEFAULT; DROP TABLE a")

	k.must("BEGIN; CREATE SEQUENCE s; CREATE TABLE c (id int PRIMARY KEY, n int); INSERT INTO c VALUES (1, 0)")
	k.wants("2", "INSERT INTO c VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = nextval('s') + (SELECT max(id) FROM c); SELECT nextval('s')")
	k.must("ROLLBACK")
}
