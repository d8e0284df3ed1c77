package sqldriver_test

import (
	"context"
	"crypto/rand"
	databasesql "database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/engine/vault"
	"graven/internal/sql"
	"graven/internal/sql/wire"
)

// serve speaks PostgreSQL's protocol for a ledger.
func (s *scene) serve(l sql.Ledger, now func() time.Time) string {
	db, err := sql.Open(l, sql.Options{Rand: rand.Reader, Now: now})
	if err != nil {
		s.t.Fatal(err)
	}
	w := wire.New(wire.Options{
		Enter: func(_ context.Context, _, user, _ string) (*wire.Guest, error) {
			return &wire.Guest{DB: db, Actor: user, May: func(context.Context, sql.Need) error { return nil }}, nil
		},
		Secret: func(string) (string, bool) { return token, true },
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	at, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		s.t.Fatal(err)
	}
	go func() { _ = w.Serve(context.Background(), at) }()
	s.t.Cleanup(func() { _ = at.Close(); w.Close() })
	return fmt.Sprintf("postgres://admin:%s@%s/main?sslmode=disable", url.PathEscape(token), at.Addr())
}

// openWith opens the database with another server for changes.
func (s *scene) openWith(database string) *databasesql.DB {
	q := url.Values{"vkey": {s.vkey}, "token": {token}, "state": {client.NoState}, "database": {database}}
	db, err := databasesql.Open("graven", s.url+"/main?"+q.Encode())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = db.Close() })
	return db
}

// run runs statements on one connection, and returns the first error.
func (s *scene) run(db *databasesql.DB, list ...string) error {
	s.t.Helper()
	c, err := db.Conn(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	for _, text := range list {
		if _, err := c.ExecContext(s.t.Context(), text); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}

// TestTransactionsInSQL: BEGIN, COMMIT and ROLLBACK as statements are those of a real transaction.
func TestTransactionsInSQL(t *testing.T) {
	s := newScene(t)
	db := s.open()
	fill(t, db)
	const count = "SELECT count(*) FROM orders"
	for _, x := range []struct {
		want string
		list []string
	}{
		{"40", []string{"BEGIN", "DELETE FROM orders", "ROLLBACK"}},
		{"40", []string{"BEGIN", "DELETE FROM orders"}}, // and the connection goes back to the pool
		{"39", []string{"START TRANSACTION", "DELETE FROM orders WHERE id = 1", "SAVEPOINT a", "DELETE FROM orders", "ROLLBACK TO a", "RELEASE a", "COMMIT"}},
		{"38", []string{"BEGIN; DELETE FROM orders WHERE id = 2; COMMIT"}},
		{"38", []string{"BEGIN; DELETE FROM orders; ROLLBACK;"}},
		{"37", []string{"SET statement_timeout = 10000; DELETE FROM orders WHERE id = 3; SELECT 1"}},
	} {
		if err := s.run(db, x.list...); err != nil {
			t.Error(err)
		}
		s.wants(db, x.want, count)
	}
	for _, x := range []struct{ code, text string }{
		{"25P01", "COMMIT"},
		{"25P01", "ROLLBACK"},
		{"25P01", "SAVEPOINT a"},
		{"0A000", "PREPARE p AS DELETE FROM orders"},
		{"22012", "DELETE FROM orders; SELECT 1 / 0"},
		{"0A000", "DELETE FROM orders; BEGIN; DELETE FROM people; COMMIT"},
		{"0A000", "BEGIN; SELECT 1; COMMIT; DELETE FROM orders"},
		{"25006", "BEGIN READ ONLY; DELETE FROM orders; COMMIT"},
	} {
		if err := s.run(db, x.text); err == nil || !strings.Contains(err.Error(), x.code) {
			t.Errorf("%s: %v, wanted %s", x.text, err, x.code)
		}
	}
	if got, err := read(db, "DELETE FROM orders; SELECT 1"); err == nil {
		t.Errorf("a query of two statements: %s", got)
	}
	s.wants(db, "37", count)

	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	for _, text := range []string{"COMMIT", "ROLLBACK", "BEGIN"} {
		if _, err := tx.Exec(text); err == nil || !strings.Contains(err.Error(), "25001") {
			t.Errorf("%s in a transaction of database/sql: %v", text, err)
		}
	}
}

// TestReadOnlyRefusesChanges: in a transaction that only reads nothing is changed, nor behind it.
func TestReadOnlyRefusesChanges(t *testing.T) {
	s := newScene(t)
	db := s.open()
	fill(t, db)
	tx, err := db.BeginTx(t.Context(), &databasesql.TxOptions{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec("DELETE FROM orders"); err == nil || !strings.Contains(err.Error(), "25006") {
		t.Errorf("DELETE: %v", err)
	}
	if _, err := read(tx, "DELETE FROM orders RETURNING id"); err == nil {
		t.Error("DELETE … RETURNING is taken")
	}
	_ = tx.Rollback()
	s.wants(db, "40", "SELECT count(*) FROM orders")
}

// TestPoolHasNoTransactions: a BEGIN that nobody ended is not there for whoever gets the connection next.
func TestPoolHasNoTransactions(t *testing.T) {
	s := newScene(t)
	db, other := s.open(), s.open()
	db.SetMaxOpenConns(1)
	fill(t, db)
	for _, text := range []string{"BEGIN", "BEGIN READ ONLY"} {
		do(t, db, text)
		do(t, other, "INSERT INTO orders VALUES ((SELECT max(id) + 1 FROM orders))")
	}
	s.wants(db, "42", "SELECT count(*) FROM orders")
}

// TestSettingsOnBothSides: what SET says holds for changes too, also for a connection that comes later.
func TestSettingsOnBothSides(t *testing.T) {
	s := newScene(t)
	fill(t, s.open())
	db := s.open()
	db.SetMaxOpenConns(1)
	then := s.vault.View().Seq()
	do(t, s.open(), "DELETE FROM orders")
	do(t, db, fmt.Sprintf("SET graven.as_of = '%d'", then))
	s.wants(db, "40", "SELECT count(*) FROM orders")
	if _, err := db.Exec("DELETE FROM people"); err == nil {
		t.Error("the past was changed")
	}
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	s.wants(tx, "40", "SELECT count(*) FROM orders")
	_ = tx.Rollback()
	do(t, db, "RESET graven.as_of")
	do(t, db, "INSERT INTO orders VALUES (1)")
	s.wants(db, "1", "SELECT count(*) FROM orders")
}

// TestSameRowsOnBothSides: the server notes the rows that are read here. Where chance says which, it could not.
func TestSameRowsOnBothSides(t *testing.T) {
	s := newScene(t)
	ahead := func() time.Time { return time.Now().Add(time.Minute) }
	db, other := s.openWith(s.serve(sql.Vault{Vault: s.vault}, ahead)), s.open()
	fill(t, db)
	do(t, db, "CREATE TABLE due (id int PRIMARY KEY, at timestamptz, n int)")
	do(t, db, "CREATE INDEX ON due (at)")
	do(t, db, "INSERT INTO due VALUES (1, now() - interval '30 seconds', 0)") // the server's now is a minute later
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	s.wants(tx, "1", "SELECT id FROM due WHERE at < now()")
	do(t, other, "UPDATE due SET n = n + 1")
	if _, err := tx.Exec("INSERT INTO orders VALUES (1000)"); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(); err == nil || !strings.Contains(err.Error(), "40001") {
		t.Errorf("a row that was found by the time has changed: %v", err)
	}

	do(t, db, "CREATE VIEW chance AS SELECT id FROM people WHERE id = (SELECT 1 + floor(random() * 2)::int)")
	for _, text := range []string{"SELECT id FROM people WHERE id = (SELECT 1 + floor(random() * 2)::int)", "SELECT * FROM chance", "SELECT gen_random_uuid()", "SELECT id FROM people WHERE clock_timestamp() > now()"} {
		if tx, err = db.Begin(); err != nil {
			t.Fatal(err)
		}
		if got, err := read(tx, text); err == nil || !strings.Contains(err.Error(), "0A000") {
			t.Errorf("%s: %s, %v", text, got, err)
		}
		_ = tx.Rollback()
		if _, err := read(db, text); err != nil {
			t.Errorf("%s outside of a transaction: %v", text, err)
		}
	}
	wrong := func() time.Time { return time.Now().Add(-time.Hour) }
	if _, err := s.openWith(s.serve(sql.Vault{Vault: s.vault}, wrong)).Begin(); !errors.Is(err, client.ErrLie) {
		t.Errorf("a transaction of an hour ago: %v", err)
	}
}

// old is a ledger that tells of an old position.
type old struct {
	sql.Vault
	at atomic.Uint64
	// stale counts the old views. It catches up after view number last.
	stale, last atomic.Uint64
}

func (o *old) View() sql.View {
	w := o.Vault.View()
	if at := o.at.Load(); at > 0 {
		if w, _ = w.At(at); o.stale.Add(1) == o.last.Load() {
			o.at.Store(0)
		}
	}
	return w
}

// TestTransactionBeginsBehindWhatIsKnown: a server cannot let one begin before what this client has written and read.
func TestTransactionBeginsBehindWhatIsKnown(t *testing.T) {
	s := newScene(t)
	o := &old{Vault: sql.Vault{Vault: s.vault}}
	db := s.openWith(s.serve(o, time.Now))
	fill(t, db)
	then := s.vault.View().Seq()
	do(t, db, "UPDATE people SET name = 'new' WHERE id = 5")
	s.wants(db, "new", "SELECT name FROM people WHERE id = 5")
	o.at.Store(then)
	if _, err := db.Begin(); !errors.Is(err, client.ErrLie) {
		t.Errorf("a transaction begins in the past: %v", err)
	}
	o.last.Store(o.stale.Swap(0) / 2) // a replica that catches up after half of the attempts
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	s.wants(tx, "new", "SELECT name FROM people WHERE id = 5")
	_ = tx.Rollback()
}

// forgetful is a ledger that says of changes that some record has them.
type forgetful struct {
	sql.Vault
	says func() uint64 // nil: it commits them
}

func (f *forgetful) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if f.says == nil {
		return f.Vault.Commit(ctx, tx)
	}
	return &vault.Receipt{Seq: f.says()}, nil
}

// TestChangesThatWereNotMade: a change is confirmed by a record that is new, and of that table, and of so many rows.
func TestChangesThatWereNotMade(t *testing.T) {
	s := newScene(t)
	f := &forgetful{Vault: sql.Vault{Vault: s.vault}}
	db, other := s.openWith(s.serve(f, time.Now)), s.open()
	fill(t, db)
	old := s.vault.View().Seq() - 1
	do(t, db, "UPDATE people SET name = 'new' WHERE id = 5")
	by := func(text string) func() uint64 { // somebody else's
		return func() uint64 { do(t, other, text); return s.vault.View().Seq() - 1 }
	}
	for what, says := range map[string]func() uint64{
		"no record": func() uint64 { return 0 }, "an old one": func() uint64 { return old }, "one that will be": func() uint64 { return 1 << 40 },
		"another table's": by("UPDATE people SET name = 'other' WHERE id < 4"), "one of less rows": by("UPDATE orders SET price = 1 WHERE id = 7"),
		"a definition": by("CREATE TABLE IF NOT EXISTS mine (id int)"), "a commit": func() uint64 { return by("UPDATE orders SET price = 2 WHERE id < 4")() + 1 },
	} {
		f.says = says
		if _, err := db.Exec("DELETE FROM orders WHERE id IN (2, 3)"); err == nil {
			t.Errorf("%s: a change is confirmed that was not made", what)
		}
		if got, err := read(db, "DELETE FROM orders WHERE id IN (2, 3) RETURNING id"); err == nil {
			t.Errorf("%s: a change is confirmed that was not made, with RETURNING: %s", what, got)
		}
		tx, err := db.Begin()
		if err != nil {
			t.Fatal(err)
		}
		_, err = tx.Exec("INSERT INTO orders VALUES (1001), (1002)")
		if err := errors.Join(err, tx.Commit()); err == nil {
			t.Errorf("%s: a transaction is confirmed that was not made", what)
		}
	}
	f.says = nil
	s.wants(db, "40", "SELECT count(*) FROM orders")
}

// TestChangesAreConfirmed: no honest change is taken for one that was not made.
func TestChangesAreConfirmed(t *testing.T) {
	s := newScene(t)
	db := s.open()
	fill(t, db)
	for _, list := range [][]string{
		{"UPDATE orders SET price = price WHERE id = 1"},
		{"UPDATE orders SET id = id + 100 WHERE id < 5"},
		{"DELETE FROM orders WHERE id = 5000"},
		{"INSERT INTO orders VALUES (1), (2) ON CONFLICT (id) DO UPDATE SET price = 1"},
		{"INSERT INTO orders VALUES (1) ON CONFLICT DO NOTHING"},
		{"BEGIN", "INSERT INTO orders VALUES (500), (501)", "DELETE FROM orders WHERE id >= 500", "COMMIT"},
		{"BEGIN", "DELETE FROM orders WHERE id = 10", "INSERT INTO orders VALUES (10)", "UPDATE orders SET id = 11000 WHERE id = 10", "DELETE FROM orders WHERE id = 11000", "COMMIT"},
		{"BEGIN", "INSERT INTO people (id, name) VALUES (900, 'x')", "INSERT INTO orders VALUES (900, 900)", "DELETE FROM orders WHERE id = 900", "DELETE FROM people WHERE id = 900", "COMMIT"},
		{"BEGIN", "CREATE TABLE a (id serial PRIMARY KEY)", "INSERT INTO a DEFAULT VALUES", "ALTER TABLE a RENAME TO b", "INSERT INTO b DEFAULT VALUES", "COMMIT"},
		{"BEGIN", "INSERT INTO b DEFAULT VALUES", "DROP TABLE b", "CREATE TABLE b (id int)", "DROP TABLE b", "COMMIT"},
		{"BEGIN", "SAVEPOINT a", "INSERT INTO orders VALUES (700)", "ROLLBACK TO a", "COMMIT"},
		{"CREATE TABLE IF NOT EXISTS orders (id int)", "DROP TABLE IF EXISTS nothing", "CREATE TABLE c AS SELECT * FROM people", "CREATE INDEX ON c (id)", "CREATE VIEW v AS SELECT 1 AS x", "DROP VIEW v", "DROP TABLE c"},
		{"CREATE SEQUENCE q", "SELECT nextval('q')", "ALTER SEQUENCE q RESTART", "SELECT setval('q', 7)", "DROP SEQUENCE q", "TRUNCATE orders", "TRUNCATE orders", "VACUUM", "ANALYZE"},
		{"SELECT pg_advisory_lock(1)", "SELECT pg_advisory_unlock(1)"},
		{"DELETE FROM people", "INSERT INTO people SELECT i, 'x' FROM generate_series(1, 3000) AS g(i)"},
	} {
		if err := s.run(db, list...); err != nil {
			t.Errorf("%q: %v", list, err)
		}
	}
	s.wants(db, "5000", "INSERT INTO people (id, name) VALUES (5000, 'x') RETURNING id")
	if _, err := read(db, "INSERT INTO people (id, name) VALUES (5001, 'x')"); err != nil {
		t.Errorf("a change as a query: %v", err)
	}
}

// TestHarmlessStatementsKeepProofs: only a change makes rows of a transaction the server's word.
func TestHarmlessStatementsKeepProofs(t *testing.T) {
	s := newScene(t)
	db := s.open()
	fill(t, db)
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer tx.Rollback()
	for i, text := range []string{"SAVEPOINT a", "SET statement_timeout = 10000", "SELECT 1", "LOCK TABLE people", "SHOW timezone", "EXPLAIN SELECT 1", "DELETE FROM orders; ROLLBACK TO a"} {
		if _, err := tx.Exec(text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		before := s.liar.asked.Load()
		s.wants(tx, fmt.Sprint("name ", 10+i), "SELECT name FROM people WHERE id = $1", 10+i)
		if s.liar.asked.Load() == before {
			t.Errorf("behind %s nothing is proven any more", text)
		}
	}
}

// TestNothingBesideTheServersWord: what only the server can say brings nothing else along that is not proven.
func TestNothingBesideTheServersWord(t *testing.T) {
	s := newScene(t)
	db := s.open()
	db.SetMaxOpenConns(1)
	do(t, db, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (7); CREATE SEQUENCE q")
	for _, x := range [][2]string{
		{"SELECT pg_try_advisory_lock(length('job'))", "true\n"},
		{"SELECT lpad(nextval('q')::text, 3, '0'), lastval()", "001|1\n"},
		{"SELECT setval('q', (SELECT max(id) FROM t))", "7\n"},
		{"SELECT count(nextval('q')) FROM generate_series(1, 3)", "3\n"},
		{"SELECT graven_check('t')", "1\n"},
		{"SELECT graven_check('t'), pg_try_advisory_lock(1)", ""},
		{"SELECT concat(lastval(), graven_check('t'))", ""},
		{"SELECT id, nextval('q') FROM t", ""},
		{"SELECT lastval(), (SELECT id FROM t)", ""},
		{"SELECT lastval() FROM generate_series(1, graven_check('t')) ", ""},
	} {
		if got, err := read(db, x[0]); got != x[1] || (err == nil) != (x[1] != "") {
			t.Errorf("%s: %q, %v", x[0], got, err)
		}
	}
	do(t, db, "SELECT setval('q', max(id)) FROM t") // nothing of it is read
}
