package sql_test

import (
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/maintenance/scrub"
	"graven/internal/sql"
	"graven/internal/sql/wire"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// served is the address of a new database.
func served(t *testing.T) string {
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
	db, err := sql.Open(sql.Vault{Vault: v}, sql.Options{Rand: rand.Reader, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	s := wire.New(wire.Options{
		Enter: func(_ context.Context, _, user, _ string) (*wire.Guest, error) {
			return &wire.Guest{DB: db, Actor: user, May: func(context.Context, sql.Need) error { return nil }}, nil
		},
		Secret: func(string) (string, bool) { return "secret", true },
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(context.Background(), l) }()
	t.Cleanup(func() {
		_ = l.Close()
		s.Close()
	})
	return "postgres://admin:secret@" + l.Addr().String() + "/main?sslmode=disable"
}

// TestDump moves a database of PostgreSQL here, as one does: pg_dump | psql. Then it goes back, and on to another one of
// ours.
func TestDump(t *testing.T) {
	tally.FromCI(t)
	socket := "host=" + sql.StartPostgres(t) + " user=postgres dbname="
	there, back, here, other := socket+"postgres", socket+"back", served(t), served(t)

	run := func(command, in string, args ...string) string {
		t.Helper()
		c := exec.CommandContext(t.Context(), command, args...)
		c.Stdin = strings.NewReader(in)
		var complaints strings.Builder
		c.Stderr = &complaints
		out, err := c.Output()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s", command, args, err, complaints.String())
		}
		return string(out)
	}
	ask := func(where, text string) string {
		t.Helper()
		return run("psql", text, "-X", "-q", "-At", "-v", "ON_ERROR_STOP=1", where)
	}
	ask(there, `
CREATE TABLE people (id serial PRIMARY KEY, name varchar(40) NOT NULL DEFAULT 'nobody', born date, tags text[], extra jsonb, photo bytea, seen timestamptz DEFAULT now(), CHECK (name <> ''));
CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, person int NOT NULL REFERENCES people ON DELETE CASCADE, price numeric(8,2), twice numeric GENERATED ALWAYS AS (price * 2) STORED, at timestamp, UNIQUE (person, at));
CREATE INDEX by_price ON orders (price, id);
CREATE TABLE loose (a double precision, b text, c uuid);
CREATE SEQUENCE own START 5 INCREMENT 3; SELECT nextval('own'), nextval('own');
CREATE VIEW spent (who, much) AS SELECT p.name, sum(o.price) FROM people p JOIN orders o ON o.person = p.id GROUP BY p.id;
CREATE VIEW dear AS SELECT p.name, o.price FROM people p JOIN orders o ON o.person = p.id WHERE o.price > 5;
INSERT INTO people (name, born, tags, extra, photo) SELECT 'name ' || i, '2000-01-01'::date + i, ARRAY['a', NULL, 'b c'], '{"x": [1, 2.50]}', '\x00ff' FROM generate_series(1, 50) AS g(i);
INSERT INTO people (name) VALUES (E'tab\t, line\n, \\ and "quotes"');
INSERT INTO orders (person, price, at) SELECT i % 51 + 1, i * 0.25, '2026-01-01'::timestamp + i * interval '1 hour' FROM generate_series(1, 200) AS g(i);
INSERT INTO loose VALUES (1.5, NULL, '00000000-0000-0000-0000-000000000001'), (NULL, '', NULL), ('-infinity', 'x', NULL);`)
	ask(here, run("pg_dump", "", "-d", there))
	same := func(a, b string, questions ...string) {
		t.Helper()
		for _, q := range questions {
			if got, want := ask(a, "SET timezone = 'UTC'; "+q), ask(b, "SET timezone = 'UTC'; "+q); got != want {
				t.Errorf("%s:\n%.2000s\nthere:\n%.2000s", q, got, want)
			}
		}
	}
	all := []string{
		"SELECT * FROM people ORDER BY id", "SELECT * FROM orders ORDER BY id", "SELECT * FROM loose ORDER BY a, b", "SELECT * FROM dear ORDER BY price, name", "SELECT who, much FROM spent ORDER BY who, much",
		"SELECT table_name, column_name, column_default, is_nullable, data_type, is_identity, is_generated FROM information_schema.columns WHERE table_schema = 'public' ORDER BY table_name, ordinal_position",
		"INSERT INTO people (name) VALUES ('next') RETURNING id", "INSERT INTO orders (person, price) VALUES (52, 3) RETURNING id, twice", "SELECT nextval('own')",
		"SELECT conname, contype FROM pg_constraint WHERE connamespace = (SELECT oid FROM pg_namespace WHERE nspname = 'public') ORDER BY 1",
	}
	same(here, there, all...)
	ask(there, "CREATE DATABASE back TEMPLATE template0")
	ask(here, "ALTER TABLE orders SET (append_only = on); ALTER TABLE loose SET (append_only = on, require_reason = on)")
	dump := run("pg_dump", "", "-O", "-d", here)
	ask(back, run("sed", dump, "/^ALTER TABLE ONLY .* SET (append_only = on.*);$/d"))
	ask(other, dump)
	if got := ask(other, "SELECT relname FROM pg_class WHERE 'append_only=on' = ANY (reloptions) ORDER BY 1"); got != "loose\norders\n" {
		t.Errorf("after the restore, these tables are append-only: %q", got)
	}
	same(other, here, all[:6]...)
	same(here, back, all...)

	// A table that no transaction can take: its keys come first, and then the rows in parts.
	ask(there, "CREATE DATABASE large TEMPLATE template0")
	large, parts := socket+"large", served(t)+"&options=-c%20graven.copy_in_parts%3Don"
	ask(large, "CREATE TABLE b (id int PRIMARY KEY, n text); CREATE TABLE a (id serial PRIMARY KEY, b int REFERENCES b); INSERT INTO b SELECT i, 'name ' || i FROM generate_series(1, 70000) AS g(i); INSERT INTO a (b) SELECT i FROM generate_series(1, 20) AS g(i)")
	ask(parts, run("pg_dump", "", "-s", "-d", large)+run("pg_dump", "", "-a", "-d", large))
	same(parts, large, "SELECT count(*), sum(id), min(n), max(n) FROM b", "SELECT n FROM b WHERE id = 69999", "INSERT INTO a (b) VALUES (70000) RETURNING id")
}
