package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

// serveSQL begins a server, and returns its address for clients of PostgreSQL.
func serveSQL(t *testing.T, store string) (address string, kill func()) {
	t.Helper()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("0123456789abcdef"), 0o600); err != nil {
		t.Fatal(err)
	}
	server, said := startServer(t, store, "serve", "--listen", "127.0.0.1:0", "--sql-listen", "127.0.0.1:0", "--token-file", token)
	return strings.Replace(said.SQL, "admin@", "admin:0123456789abcdef@", 1), server.Kill
}

// TestSQLKilled kills a server again and again while clients move money between accounts with SQL. Of what was
// committed nothing is missing, and nothing is half there: what each account has follows from the list of moves.
func TestSQLKilled(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	const writers, accounts, each = 6, 8, 100
	rounds := tally.Cases(2, 5, 60)
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	done := make([]int, writers) // moves that are known to be committed
	var moved atomic.Int64       // all of them together
	address, kill := serveSQL(t, store)
	first, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		"CREATE TABLE accounts (id int PRIMARY KEY, n int NOT NULL CHECK (n >= 0))", "CREATE TABLE moves (who int, nr int, src int, dst int, PRIMARY KEY (who, nr))",
		fmt.Sprintf("INSERT INTO accounts SELECT i, %d FROM generate_series(1, %d) AS g(i)", each, accounts),
	} {
		if _, err := first.Exec(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	move := func(ctx context.Context, c *pgx.Conn, who int, r *rand.Rand) error {
		src, dst := 1+r.IntN(accounts), 1+r.IntN(accounts)
		return pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
			for _, x := range []struct {
				text string
				args []any
			}{
				{"UPDATE accounts SET n = n - 1 WHERE id = $1", []any{src}},
				{"INSERT INTO moves VALUES ($1, $2, $3, $4)", []any{who, done[who], src, dst}},
				{"UPDATE accounts SET n = n + 1 WHERE id = $1", []any{dst}},
			} {
				if _, err := tx.Exec(ctx, x.text, x.args...); err != nil {
					return err
				}
			}
			return nil
		})
	}
	random := rand.New(rand.NewPCG(tally.Seed(1), 2))
	for round := range rounds {
		var writing sync.WaitGroup
		for who := range writers {
			r := rand.New(rand.NewPCG(uint64(round), uint64(who)))
			writing.Go(func() {
				c, err := pgx.Connect(t.Context(), address)
				if err != nil {
					return // it was killed before
				}
				defer c.Close(t.Context())
				for {
					err := move(t.Context(), c, who, r)
					var said *pgconn.PgError
					switch {
					case err == nil:
						done[who]++
						moved.Add(1)
					case !errors.As(err, &said): // the line is cut
						return
					case said.Code == sqlstate.UniqueViolation: // the last move before the kill was committed after all
						done[who]++
					case said.Code != sqlstate.SerializationFailure && said.Code != sqlstate.Deadlock && said.Code != sqlstate.CheckViolation:
						t.Errorf("round %d: %v", round, err)
						return
					}
				}
			})
		}
		awaitCount(t, &moved, 3*writers)
		time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond)
		kill()
		writing.Wait()
		address, kill = serveSQL(t, store)
	}
	defer kill()
	tally.Add(t, tally.Kills, rounds)
	c, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	sum := 0
	for who, n := range done {
		sum += n
		var rows, last int
		if err := c.QueryRow(t.Context(), "SELECT count(*), coalesce(max(nr), -1) FROM moves WHERE who = $1", who).Scan(&rows, &last); err != nil {
			t.Fatal(err)
		}
		if rows != last+1 || rows < n || rows > n+1 { // the very last one nobody knows of
			t.Errorf("writer %d knows of %d moves, and %d are there, the last of them is %d", who, n, rows, last)
		}
	}
	var wrong, total int
	if err := c.QueryRow(t.Context(), `SELECT count(*) FILTER (WHERE n <> $1 - (SELECT count(*) FROM moves WHERE src = a.id) + (SELECT count(*) FROM moves WHERE dst = a.id)), sum(n) FROM accounts AS a`, each).Scan(&wrong, &total); err != nil {
		t.Fatal(err)
	}
	if wrong != 0 || total != accounts*each || sum < rounds*writers {
		t.Errorf("after %d moves %d accounts have what they should not, and all together %d", sum, wrong, total)
	}
}
