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
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	_ "graven/client/sqldriver" // database/sql gets to know "graven"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/sql/proven"
	"graven/internal/sql/wire"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

const token = "a-token-of-sixteen"

// scene is a server with both faces, and somebody between its proofs and the clients.
type scene struct {
	t     testing.TB
	vault *vault.Vault
	vkey  string
	sql   string // connection string
	url   string
	liar  *liar
}

// liar passes on what is asked, and changes answers if a test wants it.
type liar struct {
	ledgerpbconnect.UnimplementedLedgerServiceHandler
	real   ledgerpbconnect.LedgerServiceClient
	change atomic.Pointer[func(q *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse)]
	asked  atomic.Int64
	values atomic.Pointer[http.HandlerFunc] // answers downloads in place of the server
}

func (l *liar) Prove(ctx context.Context, r *connect.Request[ledgerpb.ProveRequest]) (*connect.Response[ledgerpb.ProveResponse], error) {
	l.asked.Add(1)
	a, err := l.real.Prove(ctx, connect.NewRequest(r.Msg))
	if err != nil {
		return nil, err
	}
	if f := l.change.Load(); f != nil {
		(*f)(r.Msg, a.Msg)
	}
	return connect.NewResponse(a.Msg), nil
}

func (l *liar) ProveConsistency(ctx context.Context, r *connect.Request[ledgerpb.ProveConsistencyRequest]) (*connect.Response[ledgerpb.ProveConsistencyResponse], error) {
	a, err := l.real.ProveConsistency(ctx, connect.NewRequest(r.Msg))
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(a.Msg), nil
}

func newScene(t testing.TB) *scene {
	t.Helper()
	store, err := store.Create(t.Context(), base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader, Owner: "a test"}, base.CreateOptions{}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	real := httptest.NewServer(h)
	t.Cleanup(real.Close)
	api, _, err := client.Raw(client.Options{URL: real.URL, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	s := &scene{t: t, vault: v, vkey: v.VKeys()[0], liar: &liar{real: api}}
	_, between := ledgerpbconnect.NewLedgerServiceHandler(s.liar)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch values := s.liar.values.Load(); {
		case !strings.HasPrefix(r.URL.Path, "/records/") && !strings.HasPrefix(r.URL.Path, "/sql/"):
			between.ServeHTTP(w, r)
		case values != nil:
			(*values)(w, r)
		default:
			h.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	s.url = front.URL

	db, err := sql.Open(sql.Vault{Vault: v}, sql.Options{Rand: rand.Reader, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	w := wire.New(wire.Options{
		Enter: func(_ context.Context, _, user, _ string) (*wire.Guest, error) {
			return &wire.Guest{DB: db, Actor: user, May: func(context.Context, sql.Need) error { return nil }}, nil
		},
		Secret: func(string) (string, bool) { return token, true },
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = w.Serve(context.Background(), l) }()
	t.Cleanup(func() { _ = l.Close(); w.Close() })
	s.sql = fmt.Sprintf("postgres://admin:%s@%s/main?sslmode=disable", url.PathEscape(token), l.Addr())
	return s
}

// open opens the database with a client of its own.
func (s *scene) open() *databasesql.DB {
	s.t.Helper()
	q := url.Values{"vkey": {s.vkey}, "token": {token}, "state": {client.NoState}, "database": {s.sql}}
	db, err := databasesql.Open("graven", s.url+"/main?"+q.Encode())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = db.Close() })
	return db
}

func do(t testing.TB, db *databasesql.DB, text string, args ...any) {
	t.Helper()
	if _, err := db.Exec(text, args...); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
}

// querier is a database or a transaction.
type querier interface {
	Query(text string, args ...any) (*databasesql.Rows, error)
}

// read returns the rows of a query as text, one a line.
func read(db querier, text string, args ...any) (out string, err error) {
	rows, err := db.Query(text, args...)
	if err != nil {
		return "", err
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return "", err
	}
	for rows.Next() {
		row, to := make([]databasesql.NullString, len(names)), make([]any, len(names))
		for i := range row {
			to[i] = &row[i]
		}
		if err := rows.Scan(to...); err != nil {
			return out, err
		}
		for i, v := range row {
			if i > 0 {
				out += "|"
			}
			out += v.String
		}
		out += "\n"
	}
	return out, rows.Err()
}

func (s *scene) wants(db querier, want, text string, args ...any) {
	s.t.Helper()
	if got, err := read(db, text, args...); err != nil || strings.TrimSpace(got) != want {
		s.t.Errorf("%s: %q, %v; wanted %q", text, got, err, want)
	}
}

func fill(t testing.TB, db *databasesql.DB) {
	t.Helper()
	do(t, db, `CREATE TABLE people (id int PRIMARY KEY, name text NOT NULL, age int, born date, tags text[])`)
	do(t, db, `CREATE INDEX ON people (age)`)
	do(t, db, `CREATE TABLE orders (id int PRIMARY KEY, person int REFERENCES people, price numeric(8,2))`)
	do(t, db, `INSERT INTO people SELECT i, 'name ' || i, i % 10, '2026-01-01'::date + i, ARRAY['a', 'b'] FROM generate_series(1, 300) AS g(i)`)
	do(t, db, `INSERT INTO orders SELECT i, i % 7 + 1, i * 1.25 FROM generate_series(1, 40) AS g(i)`)
}

// TestQueries asks all kinds of things, and gets what the server's own SQL says.
func TestQueries(t *testing.T) {
	tally.FromCI(t)
	s := newScene(t)
	db := s.open()
	fill(t, db)
	there, err := databasesql.Open("pgx", s.sql)
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	then := s.vault.View().Seq()
	do(t, db, `UPDATE people SET name = 'Ada' WHERE id = $1`, 7)
	do(t, db, `DELETE FROM orders WHERE id > 30`)
	tx := &vault.Tx{}
	tx.Put([]byte("docs/a"), vault.Bytes([]byte(`{"x": 1}`)), vault.PutOptions{})
	if _, err := s.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	for _, q := range []string{
		`SELECT * FROM people WHERE id = 7`,
		`SELECT * FROM people WHERE id = 7000`,
		`SELECT name FROM people WHERE id BETWEEN 5 AND 9 ORDER BY id DESC`,
		`SELECT id, name FROM people WHERE age = 3 ORDER BY id`,
		`SELECT count(*), sum(age), max(born) FROM people`,
		`SELECT p.name, sum(o.price) FROM people AS p JOIN orders AS o ON o.person = p.id GROUP BY p.name ORDER BY 1`,
		fmt.Sprintf(`SELECT now.name, old.name FROM people AS now JOIN people AS OF SYSTEM TIME %d AS old USING (id) WHERE now.name <> old.name`, then),
		fmt.Sprintf(`SELECT change, id FROM orders_diff(%d, now()) ORDER BY 1, 2`, then),
		`SELECT id, version, operation, actor FROM orders_history WHERE id IN (3, 35) ORDER BY id, version`,
		`SELECT key, value::jsonb ->> 'x' FROM graven.keys WHERE key LIKE 'docs/%'`,
		`SELECT count(*) FROM graven.log`,
		`SELECT table_name FROM information_schema.tables WHERE table_schema = 'public' ORDER BY 1`,
		`SELECT 1 / 0`, `SELECT nobody FROM people`,
	} {
		want, err1 := read(there, q)
		got, err2 := read(db, q)
		if got != want && err1 == nil || (err1 == nil) != (err2 == nil) {
			t.Errorf("%s:\n%s%v\nthe server:\n%s%v", q, got, err2, want, err1)
		}
	}
	var at time.Time
	var raw []byte
	if err := db.QueryRow(`SELECT $1::timestamptz, $2::bytea`, time.Unix(1, 0), []byte{0, 255}).Scan(&at, &raw); err != nil || at.Unix() != 1 || string(raw) != "\x00\xff" {
		t.Errorf("%v %x %v", at, raw, err)
	}
	s.wants(db, "2", `SELECT count(*) FROM people WHERE name = ANY($1)`, []string{"Ada", "name 8"})
	s.wants(db, "301", `INSERT INTO people (id, name) VALUES (301, 'new') RETURNING id`)
	s.wants(db, "new", `SELECT name FROM people WHERE id = 301`)
}

// TestTransactions: what one reads before it writes is proven and noted, what it wrote it sees.
func TestTransactions(t *testing.T) {
	s := newScene(t)
	db, other := s.open(), s.open()
	fill(t, db)
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	before := s.liar.asked.Load()
	s.wants(tx, "name 5", `SELECT name FROM people WHERE id = 5`)
	if s.liar.asked.Load() == before {
		t.Error("nothing was proven")
	}
	do(t, other, `UPDATE people SET name = 'somebody else' WHERE id = 5`)
	s.wants(tx, "name 5", `SELECT name FROM people WHERE id = 5`)
	if _, err := tx.Exec(`UPDATE people SET name = 'new' WHERE id = 6`); err != nil {
		t.Fatal(err)
	}
	s.wants(tx, "new", `SELECT name FROM people WHERE id = 6`)
	if err := tx.Commit(); err == nil || !strings.Contains(err.Error(), "40001") {
		t.Errorf("what it had read was another one at its end: %v", err)
	}
	s.wants(db, "name 6", `SELECT name FROM people WHERE id = 6`)

	still, err := db.BeginTx(t.Context(), &databasesql.TxOptions{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	s.wants(still, "somebody else", `SELECT name FROM people WHERE id = 5`)
	do(t, other, `DELETE FROM people WHERE id = 300`)
	s.wants(still, "300", `SELECT count(*) FROM people`)
	if err := still.Commit(); err != nil {
		t.Error(err)
	}
	s.wants(db, "299", `SELECT count(*) FROM people`)
}

// TestLies: a server that hides a row, changes one, or says that something was written is not believed.
func TestLies(t *testing.T) {
	s := newScene(t)
	db := s.open()
	fill(t, db)
	must := func(f func(q *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse)) { s.liar.change.Store(&f) }
	for what, change := range map[string]func(q *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse){
		"a value is another one": func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			for i := range a.Values {
				a.Values[i] = []byte(strings.ReplaceAll(string(a.Values[i]), "name 5", "name 6"))
			}
		},
		"no values": func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) { a.Values = nil },
		"a proof of other rows": func(q *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			if strings.HasPrefix(q.Subject, "list:") {
				other, err := s.liar.real.Prove(context.Background(), connect.NewRequest(&ledgerpb.ProveRequest{Vault: "main", Subject: `list:{"space":"73","prefix":"x"}`}))
				if err == nil {
					a.Proof = other.Msg.Proof
				}
			}
		},
		"an op less": func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
			lines := strings.SplitAfter(a.Proof, "\n")
			a.Proof = strings.Join(append(lines[:3:3], lines[4:]...), "")
		},
	} {
		must(change)
		for _, q := range []string{`SELECT name FROM people WHERE id = 5`, `SELECT count(name) FROM people`, `SELECT name FROM people WHERE age = 5`} {
			if got, err := read(s.open(), q); !errors.Is(err, client.ErrLie) {
				t.Errorf("%s, %s: %q, %v", what, q, got, err)
			}
		}
	}
	must(func(q *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) {
		if strings.HasPrefix(q.Subject, "record:") {
			a.Proof = ""
		}
	})
	if _, err := db.Exec(`DELETE FROM orders`); !errors.Is(err, client.ErrLie) {
		t.Errorf("a change that is not proven: %v", err)
	}
	s.liar.change.Store(nil)
	s.wants(db, "300", `SELECT count(*) FROM people`)
}

// TestDefinitionOfTwoReadings: whoever holds the vault writes a table's definition that programs read differently.
func TestDefinitionOfTwoReadings(t *testing.T) {
	s := newScene(t)
	fill(t, s.open())
	w := s.vault.View().In(record.SpaceSQL)
	key := proven.TableKey("orders")
	e, err := w.Get(key)
	if err != nil {
		t.Fatal(err)
	}
	v, err := w.Value(e)
	if err != nil {
		t.Fatal(err)
	}
	text, err := v.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	tx.Put(key, vault.Bytes(append(text[:len(text)-1], `,"NAME":"debts"}`...)), vault.PutOptions{})
	if _, err := s.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	if got, err := read(s.open(), "SELECT count(*) FROM orders"); err == nil || !strings.Contains(err.Error(), "NAME") {
		t.Errorf("%s, %v", got, err)
	}
}
