package wire

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/time/rate"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/speed"
)

// as logs in as somebody, whatever his password.
func as(t testing.TB, address, name string) (c *rawClient, code string) {
	t.Helper()
	c = dial(t, address)
	_, _ = c.Write(greeting(version3, "user", name, "database", "main", ""))
	_, _ = c.Write(message('p', "any"))
	code, _, _ = c.until('Z', "")
	return c, code
}

// TestShareOfMemory: rows that wait for one user leave room for those of others, and make room when they go.
func TestShareOfMemory(t *testing.T) {
	address, s := listenWith(t, newDB(t), Options{Conns: 40, Memory: 100 << 20})
	begin := func(name string) *rawClient {
		c, code := as(t, address, name)
		_, _ = c.Write(message('Q', "BEGIN"))
		if _, _, ended := c.until('Z', ""); code != "" || ended {
			t.Fatalf("%s is not let in: %q", name, code)
		}
		return c
	}
	fetch := func(c *rawClient, name, want string) { // one row of 20, with a megabyte each
		t.Helper()
		_, _ = c.Write(join(message('P', name, "SELECT repeat('x', 1000000) FROM generate_series(1, 20) WHERE set_config('a.b', '', false) = ''", int16(0)),
			message('B', name, name, int16(0), int16(0), int16(0)), message('E', name, 1), atEnd))
		if code, _, ended := c.until('Z', ""); code != want || ended {
			t.Errorf("%q, wanted %q", code, want)
		}
	}
	one, two, other := begin("alice"), begin("alice"), begin("bob")
	fetch(one, "a", "")
	fetch(two, "a", sqlstate.OutOfMemory)
	fetch(other, "a", "")
	for _, c := range []*rawClient{one, two} {
		_, _ = c.Write(join(message('Q', "ROLLBACK"), message('Q', "BEGIN")))
		_, _, _ = c.until('Z', "BEGIN")
	}
	fetch(two, "b", "")
	for _, c := range []*rawClient{one, two, other} {
		_ = c.Close()
	}
	gone(t, s)
}

// gone waits until nobody is logged in any more, and looks whether all was given back.
func gone(t *testing.T, s *Server) {
	t.Helper()
	for range 6000 {
		s.mu.Lock()
		clients, bytes := s.clients, s.bytes
		s.mu.Unlock()
		if clients == 0 {
			if bytes != 0 {
				t.Errorf("%d bytes are still counted", bytes)
			}
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("clients have gone, and their statements go on")
}

// TestShareOfConnections: neither one user nor all together keep the operator out.
func TestShareOfConnections(t *testing.T) {
	address, _ := listenWith(t, newDB(t), Options{Conns: 8})
	for _, x := range []struct{ name, want string }{
		{"alice", ""},
		{"alice", ""},
		{"alice", ""},
		{"alice", ""},
		{"alice", sqlstate.TooManyConnections},
		{"bob", ""},
		{"bob", ""},
		{"bob", ""},
		{"bob", sqlstate.TooManyConnections},
		{"carol", sqlstate.TooManyConnections},
	} {
		c, code := as(t, address, x.name)
		if code != x.want {
			t.Fatalf("%s: %q, wanted %q", x.name, code, x.want)
		}
		defer c.Close()
	}
	connect(t, address, "admin", secret)
}

// TestGoneWithMoreSent: a statement ends when its client has gone, also if he has sent much more before.
func TestGoneWithMoreSent(t *testing.T) {
	address, s := listenWith(t, newDB(t), Options{})
	for _, syncs := range []int{0, 4000, 400_000} {
		c := enter(t, address)
		_, _ = c.Write(message('Q', "SELECT count(*) FROM generate_series(1, 9000000000000)"))
		for range syncs / 400 {
			_, _ = c.Write([]byte(strings.Repeat(string(atEnd), 400)))
		}
		_ = c.Close()
	}
	gone(t, s)
}

// TestSentWhileRunning: what comes while a statement runs is answered behind it.
func TestSentWhileRunning(t *testing.T) {
	address, s := listenWith(t, newDB(t), Options{})
	holder, c := enter(t, address), enter(t, address)
	_, _ = holder.Write(message('Q', "SELECT pg_advisory_lock(1)"))
	_, _, _ = holder.until('Z', "")
	_, _ = c.Write(message('Q', "SELECT pg_advisory_lock(1)"))
	time.AfterFunc(watchAfter+200*time.Millisecond, func() { _ = holder.Close() })
	for range 100 {
		_, _ = c.Write(message('Q', "SELECT length('"+strings.Repeat("x", 30_000)+"')"))
	}
	_, _ = c.Write(message('Q', "SELECT 'the last'"))
	if code, _, ended := c.until('Z', "the last"); code != "" || ended {
		t.Errorf("%q, ended: %v", code, ended)
	}
	_ = c.Close()
	gone(t, s)
}

// TestPace: who sends more statements than he may waits, and others do not.
func TestPace(t *testing.T) { paceStatements(t) }

func BenchmarkPace(b *testing.B) { speed.Run(b, paceStatements) }

// paced lets each connection run so many statements a second.
func paced(db *sql.DB, perSecond float64) Options {
	return Options{Enter: func(_ context.Context, _, user, _ string) (*Guest, error) {
		return &Guest{DB: db, Actor: user, May: allowAll, Pace: rate.NewLimiter(rate.Limit(perSecond), max(1, int(perSecond))).Wait}, nil
	}}
}

func paceStatements(t testing.TB) {
	address, _ := listenWith(t, nil, paced(newDB(t), 20))
	a, b := connect(t, address, "admin", secret), connect(t, address, "guest", "guest")
	run := func(c *pgx.Conn, n int) time.Duration {
		began := time.Now()
		for range n {
			if _, err := c.Exec(t.Context(), "SELECT 1"); err != nil {
				t.Fatal(err)
			}
		}
		return time.Since(began)
	}
	if took := run(a, 40); took < 900*time.Millisecond {
		t.Errorf("40 statements take %v, and 20 a second may be run", took)
	}
	speed.AtMost(t, "a statement of another user", run(b, 1), 500*time.Millisecond)

	// At this rate a user's second statement would wait for days, so an answer shows that users are paced separately.
	address, _ = listenWith(t, nil, paced(newDB(t), 1e-6))
	run(connect(t, address, "admin", secret), 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := connect(t, address, "guest", "guest").Exec(ctx, "SELECT 1"); err != nil {
		t.Errorf("another user waits: %v", err)
	}
}

// TestTimeoutOfServer ends a statement of a session that has set no time.
func TestTimeoutOfServer(t *testing.T) {
	address, _ := listenWith(t, newDB(t), Options{Timeout: 100 * time.Millisecond})
	c := connect(t, address, "admin", secret)
	if _, err := c.Exec(t.Context(), "SELECT count(*) FROM generate_series(1, 9000000000000)"); codeOf(err) != sqlstate.Canceled {
		t.Error(err)
	}
}

// TestReturningInParts: if there is no room for the rows that a change gives back, it did not happen.
func TestReturningInParts(t *testing.T) {
	address := listen(t)
	c, admin := enter(t, address), connect(t, address, "admin", secret)
	if _, err := admin.Exec(t.Context(), "CREATE TABLE a (n int)"); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		rows, stay int
		want       string
	}{{100, 0, sqlstate.LimitExceeded}, {3, 3, ""}} {
		text := fmt.Sprintf("INSERT INTO a SELECT n FROM generate_series(1, %d) AS g(n) RETURNING repeat('x', 1000000)", x.rows)
		_, _ = c.Write(join(message('P', "", text, int16(0)), message('B', "", "", int16(0), int16(0), int16(0)), message('E', "", 1), atEnd))
		if code, _, _ := c.until('Z', ""); code != x.want {
			t.Errorf("%d rows: %q, wanted %q", x.rows, code, x.want)
		}
		wantRows(t, admin, x.stay)
	}
}

func wantRows(t *testing.T, c *pgx.Conn, want int) {
	t.Helper()
	var n int
	if err := c.QueryRow(t.Context(), "SELECT count(*) FROM a").Scan(&n); err != nil || n != want {
		t.Errorf("%d rows, wanted %d: %v", n, want, err)
	}
}

// TestRevokedMeanwhile takes the right to write away while a statement waits for its rows, for the next message, or for a
// lock: nothing of it is committed.
func TestRevokedMeanwhile(t *testing.T) {
	db := openDB(t, func(v sql.Vault) sql.Ledger { return asking{v} })
	var revoked atomic.Bool
	var asked atomic.Int64
	address, _ := listenWith(t, db, Options{Enter: func(_ context.Context, _, user, _ string) (*Guest, error) {
		return &Guest{DB: db, Actor: user, May: func(_ context.Context, what sql.Need) error {
			if user == "admin" || what != sql.ToWrite {
				return nil
			}
			asked.Add(1)
			if revoked.Load() {
				return base.ErrDenied
			}
			return nil
		}}, nil
	}})
	admin := connect(t, address, "admin", secret)
	if _, err := admin.Exec(t.Context(), "CREATE TABLE a (n int); SELECT pg_advisory_lock(1)"); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		name   string
		before []byte
		until  byte // 0: until somebody was asked
		behind []byte
	}{
		{"COPY", message('Q', "COPY a FROM STDIN"), 'G', join(message('d', []byte("1\n")), message('c'))},
		{"Execute", join(message('P', "", "INSERT INTO a VALUES (1)", int16(0)), message('B', "", "", int16(0), int16(0), int16(0)), message('E', "", 0)), '2', atEnd},
		{"Sync", join(message('P', "", "INSERT INTO a VALUES (1)", int16(0)), message('B', "", "", int16(0), int16(0), int16(0)), message('E', "", 0), message('H')), 'C', atEnd},
		{"a lock", message('Q', "INSERT INTO a SELECT count(pg_advisory_lock(1))"), 0, nil},
	} {
		revoked.Store(false)
		before := asked.Load()
		c := enter(t, address)
		_, _ = c.Write(x.before)
		if x.until != 0 {
			_, _, _ = c.until(x.until, "")
		}
		for x.until == 0 && asked.Load() == before {
			time.Sleep(time.Millisecond)
		}
		revoked.Store(true)
		if x.until == 0 {
			if _, err := admin.Exec(t.Context(), "SELECT pg_advisory_unlock(1)"); err != nil {
				t.Fatal(err)
			}
		}
		_, _ = c.Write(x.behind)
		if code, _, _ := c.until('Z', ""); code != sqlstate.InsufficientPrivilege {
			t.Errorf("%s: %q", x.name, code)
		}
		wantRows(t, admin, 0)
		_ = c.Close()
	}
}

// asking is a ledger that asks before it commits, as that of a server does.
type asking struct{ sql.Vault }

func (a asking) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	if err := MayWrite(ctx); err != nil {
		return nil, err
	}
	return a.Vault.Commit(ctx, tx)
}

// TestEndOfServer: a statement that does not end holds the server up for a while only.
func TestEndOfServer(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		s := New(Options{Logger: slog.New(slog.DiscardHandler)})
		s.work.Add(1)
		s.Close()
		s.work.Done()
	})
}
