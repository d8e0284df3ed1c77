package wire

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"os/exec"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/maintenance/scrub"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

const secret = "a token of sixteen"

// newDB makes a database of a new vault.
func newDB(t testing.TB) *sql.DB {
	t.Helper()
	return openDB(t, func(v sql.Vault) sql.Ledger { return v })
}

// openDB is newDB with a ledger around the vault.
func openDB(t testing.TB, around func(sql.Vault) sql.Ledger) *sql.DB {
	t.Helper()
	store, err := store.Create(t.Context(), base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: crand.Reader, Owner: "a test"}, base.CreateOptions{}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open(around(sql.Vault{Vault: v}), sql.Options{Rand: crand.Reader, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

// listen serves a new vault, and returns its address.
func listen(t testing.TB) string {
	t.Helper()
	address, _ := listenWith(t, newDB(t), Options{Conns: 40})
	return address
}

// listenWith serves a database within bounds.
func listenWith(t testing.TB, db *sql.DB, o Options) (string, *Server) {
	t.Helper()
	var left atomic.Bool // the leaver may write once, and then not any more
	if o.Enter == nil {
		o.Enter = func(_ context.Context, _, user, password string) (*Guest, error) {
			if user == "guest" && password != "guest" {
				return nil, sqlstate.New(sqlstate.BadPassword, "wrong password")
			}
			return &Guest{DB: db, Actor: user, May: func(_ context.Context, what sql.Need) error {
				if what == sql.ToWrite && (user == "guest" || user == "leaver" && left.Swap(true)) {
					return base.ErrDenied
				}
				return nil
			}}, nil
		}
	}
	o.Secret = func(user string) (string, bool) {
		if user == "kept" {
			return keptSecret, true
		}
		return secret, user == "admin"
	}
	o.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	s := New(o)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(context.Background(), l) }()
	t.Cleanup(func() {
		_ = l.Close()
		s.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String(), s
}

func connect(t testing.TB, address, user, password string) *pgx.Conn {
	t.Helper()
	var c *pgx.Conn
	var err error
	for range 3000 { // those that were cut off before may still be counted
		c, err = pgx.Connect(t.Context(), fmt.Sprintf("postgres://%s:%s@%s/main?sslmode=disable", user, strings.ReplaceAll(password, " ", "%20"), address))
		if codeOf(err) != sqlstate.TooManyConnections {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

func codeOf(err error) string {
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
		return e.Code
	}
	return fmt.Sprint(err)
}

// keptSecret is secret as PostgreSQL keeps it.
const keptSecret = "SCRAM-SHA-256$4096:c2l4dGVlbiBieXRlcyBpdA==$QgcJapr/m4BJWhKNqZK3RAp3SPi1gCqO/it8s0fzZGc=:ofqLDOksMHnxFqXGSnRX/GrbS7WcO4cmFOEF0sRCNAU="

// TestKeptSecret proves a secret to a server that does not have it.
func TestKeptSecret(t *testing.T) {
	address := listen(t)
	connect(t, address, "kept", secret)
	for _, wrong := range []string{"x", url.QueryEscape(keptSecret)} {
		if _, err := pgx.Connect(t.Context(), fmt.Sprintf("postgres://kept:%s@%s/main?sslmode=disable", wrong, address)); codeOf(err) != sqlstate.BadPassword {
			t.Errorf("%s: %v, wanted %s", wrong, err, sqlstate.BadPassword)
		}
	}
	for _, broken := range []string{"SCRAM-SHA-256$", "SCRAM-SHA-256$4096:x", "SCRAM-SHA-256$4096:!$!:!", "SCRAM-SHA-256$x:YQ==$YQ==:YQ=="} {
		if _, err := keysOf(broken); err == nil {
			t.Errorf("no error for %q", broken)
		}
	}
}

// TestTypes sends a value of each type, in the binary format where there is one, and gets it back.
func TestTypes(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	at := time.Date(2026, 1, 2, 3, 4, 5, 678_901_000, time.UTC)
	for typ, v := range map[string]any{
		"boolean": true, "smallint": int16(-7), "integer": int32(42), "bigint": int64(1 << 40), "real": float32(1.5), "double precision": 2.25, "text": "é'\\", "varchar(5)": "abc", "bytea": []byte{0, 1, 255},
		"uuid": [16]byte{1, 2, 3}, "timestamptz": at, "date": at.Truncate(24 * time.Hour), "jsonb": map[string]any{"a": []any{1.0, nil}}, "integer[]": []int32{1, 2}, "text[]": []string{"a", "b c"}, "numeric": "12.50",
	} {
		got := reflect.New(reflect.TypeOf(v))
		if err := c.QueryRow(t.Context(), "SELECT $1::"+typ, v).Scan(got.Interface()); err != nil {
			t.Errorf("%s: %v", typ, err)
			continue
		}
		back := got.Elem().Interface()
		if a, ok := back.(time.Time); ok {
			back = a.UTC()
		}
		if !reflect.DeepEqual(back, v) {
			t.Errorf("%s: sent %v, got %v", typ, v, back)
		}
	}
	for _, text := range []string{"0", "1", "-1", "12.50", "0.0001", "-12345678.9", "99999999999999999999.000000000001", "10000"} {
		var got string
		if err := c.QueryRow(t.Context(), "SELECT $1::numeric", text).Scan(&got); err != nil || got != text {
			t.Errorf("numeric %s comes back as %s, %v", text, got, err)
		}
	}
}

// TestBatch sends many statements before it reads an answer: they are one transaction.
func TestBatch(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	if _, err := c.Exec(t.Context(), "CREATE TABLE a (id int PRIMARY KEY, n int)"); err != nil {
		t.Fatal(err)
	}
	send := func(ids ...int) error {
		b := &pgx.Batch{}
		for _, id := range ids {
			b.Queue("INSERT INTO a VALUES ($1, $2)", id, id*2)
		}
		return c.SendBatch(t.Context(), b).Close()
	}
	if err := send(1, 2, 3); err != nil {
		t.Fatal(err)
	}
	if err := send(4, 5, 1, 6); codeOf(err) != sqlstate.UniqueViolation {
		t.Errorf("a batch with a row that is there: %v", err)
	}
	var n, sum int
	if err := c.QueryRow(t.Context(), "SELECT count(*), sum(n) FROM a").Scan(&n, &sum); err != nil || n != 3 || sum != 12 {
		t.Errorf("%d rows, %d, %v; wanted the three of the first batch", n, sum, err)
	}
	tx, err := c.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tx.Exec(t.Context(), "DELETE FROM a"); err != nil {
		t.Fatal(err)
	}
	if err := tx.Rollback(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows := [][]any{{10, 1}, {11, nil}, {12, 3}}
	if _, err := c.CopyFrom(t.Context(), pgx.Identifier{"a"}, []string{"id", "n"}, pgx.CopyFromRows(rows)); err != nil {
		t.Error(err)
	}
	if err := c.QueryRow(t.Context(), "SELECT count(*) FROM a").Scan(&n); err != nil || n != 6 {
		t.Errorf("%d rows, %v", n, err)
	}
}

// TestReplan changes a table under a prepared statement.
func TestReplan(t *testing.T) {
	address := listen(t)
	c, other := connect(t, address, "admin", secret), connect(t, address, "admin", secret)
	for _, text := range []string{"CREATE TABLE a (id int PRIMARY KEY, n int)", "INSERT INTO a VALUES (1, 7)"} {
		if _, err := c.Exec(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 4 {
		var n int
		if err := c.QueryRow(t.Context(), "SELECT n FROM a WHERE id = $1", 1).Scan(&n); err != nil || n != 7 {
			t.Errorf("%d, %v", n, err)
		}
		if _, err := other.Exec(t.Context(), fmt.Sprintf("ALTER TABLE a ADD COLUMN c%d int; CREATE INDEX ON a (c%[1]d)", i)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCtypeReachesPreparedStatements(t *testing.T) {
	address := listen(t)
	c, other := connect(t, address, "admin", secret), connect(t, address, "admin", secret)
	for _, step := range [][2]string{{"C", "MüLLER"}, {"C.UTF-8", "MÜLLER"}, {"C", "MüLLER"}} {
		if _, err := other.Exec(t.Context(), "ALTER DATABASE main SET lc_ctype TO '"+step[0]+"'"); err != nil {
			t.Fatal(err)
		}
		var got [2]string
		if err := c.QueryRow(t.Context(), "SELECT current_setting('lc_ctype'), upper($1)", "müller").Scan(&got[0], &got[1]); err != nil || got != step {
			t.Errorf("got %q and %v, expected %q", got, err, step)
		}
	}
}

// TestCancel ends a statement from outside, and by its time.
func TestCancel(t *testing.T) {
	address := listen(t)
	c, other := connect(t, address, "admin", secret), connect(t, address, "admin", secret)
	const endless = "SELECT count(*) FROM generate_series(1, 9000000000000) AS a(n) WHERE n % 7 = 3"
	// The statement gives up a lock when it starts. A cancel request before that would be ignored.
	if _, err := c.Exec(t.Context(), "SELECT pg_advisory_lock(1)"); err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = other.Exec(t.Context(), "SELECT pg_advisory_lock(1)")
		_ = c.PgConn().CancelRequest(context.Background())
	}()
	if _, err := c.Exec(t.Context(), endless+" AND (n > 3 OR pg_advisory_unlock(1))"); codeOf(err) != sqlstate.Canceled {
		t.Errorf("canceled: %v", err)
	}
	if _, err := c.Exec(t.Context(), "BEGIN; SET LOCAL statement_timeout = 100"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Exec(t.Context(), endless); codeOf(err) != sqlstate.Canceled {
		t.Errorf("out of time: %v", err)
	}
	if _, err := c.Exec(t.Context(), "ROLLBACK; SELECT 1"); err != nil {
		t.Errorf("the session does not go on: %v", err)
	}
}

// TestWho lets people in who have the right password, and refuses what they may not do.
func TestWho(t *testing.T) {
	address := listen(t)
	for _, x := range []struct{ user, password, code string }{{"admin", "wrong", sqlstate.BadPassword}, {"guest", "wrong", sqlstate.BadPassword}} {
		c, err := pgx.Connect(t.Context(), fmt.Sprintf("postgres://%s:%s@%s/main?sslmode=disable", x.user, x.password, address))
		if err == nil {
			_ = c.Close(t.Context())
		}
		if codeOf(err) != x.code {
			t.Errorf("%s with password %q: %v", x.user, x.password, err)
		}
	}
	c := connect(t, address, "guest", "guest")
	if _, err := c.Exec(t.Context(), "CREATE TABLE a (id int)"); codeOf(err) != sqlstate.InsufficientPrivilege {
		t.Errorf("a guest writes: %v", err)
	}
	if _, err := c.Exec(t.Context(), "SELECT 1"); err != nil {
		t.Error(err)
	}
}

// TestGarbage sends bytes that make no sense, before and behind a login. The server goes on with others.
func TestGarbage(t *testing.T) {
	tally.FromCI(t)
	address := listen(t)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 200 {
		raw, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, random.IntN(300))
		for j := range b {
			b[j] = byte(random.Uint32())
		}
		if i%2 == 0 && len(b) > 8 { // a length that could be one, and the number of the protocol
			copy(b, []byte{0, 0, byte(random.IntN(2)), byte(random.Uint32()), 0, 3, 0, 0})
		}
		_ = raw.SetDeadline(time.Now().Add(2 * time.Second))
		_, _ = raw.Write(b)
		_ = raw.Close()
	}
	for i := range 100 {
		c := connect(t, address, "admin", secret)
		raw := c.PgConn().Conn()
		b := make([]byte, 5+random.IntN(100))
		for j := range b {
			b[j] = byte(random.Uint32())
		}
		b[0] = "QPBDECSHXdcf"[i%12]
		copy(b[1:], []byte{0, 0, 0, byte(4 + random.IntN(len(b)-4))})
		_ = raw.SetDeadline(time.Now().Add(time.Second))
		_, _ = raw.Write(b)
		_ = raw.Close()
	}
	c := connect(t, address, "admin", secret)
	if _, err := c.Exec(t.Context(), "SELECT 1"); err != nil {
		t.Error(err)
	}
}

// TestPsql runs psql itself: its own questions of the catalogue, COPY both ways, errors with their place.
func TestPsql(t *testing.T) {
	tally.FromCI(t)
	if _, err := exec.LookPath("psql"); err != nil {
		t.Skip("skipped: psql is not here; apt-get install postgresql-client")
	}
	address := listen(t)
	psql := func(in string, args ...string) string {
		t.Helper()
		cmd := exec.Command("psql", append([]string{"-X", "postgres://admin@" + address + "/main?sslmode=disable"}, args...)...)
		cmd.Env = append(cmd.Environ(), "PGPASSWORD="+secret, "LC_ALL=C")
		cmd.Stdin = strings.NewReader(in)
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	psql("", "-c", "CREATE TABLE u (id serial PRIMARY KEY, name varchar(20) UNIQUE, n numeric(6,2) DEFAULT 1 CHECK (n > 0)); CREATE TABLE o (id int PRIMARY KEY, u int REFERENCES u ON DELETE CASCADE); CREATE VIEW v AS SELECT name FROM u")
	for _, x := range []struct {
		in    string
		args  []string
		wants []string
	}{
		{"", []string{"-c", `\dt`}, []string{"| u ", "| o ", "(2 rows)"}},
		{"", []string{"-c", `\d u`}, []string{"character varying(20)", "numeric(6,2)", `"u_pkey" PRIMARY KEY, btree (id)`, `"u_n_check" CHECK (n > 0::numeric)`, `TABLE "o" CONSTRAINT "o_u_fkey" FOREIGN KEY (u) REFERENCES u(id) ON DELETE CASCADE`}},
		{"", []string{"-c", `\d o`}, []string{`"o_u_fkey" FOREIGN KEY (u) REFERENCES u(id) ON DELETE CASCADE`}},
		{"", []string{"-c", `\dv`, "-c", `\di`, "-c", `\l`, "-c", `\du`, "-c", `\dn`, "-c", `\df`, "-c", `\d+ u`, "-c", `\d v`}, []string{"| v ", "u_name_key", "UTF8", "admin", "public"}},
		{"a\t1.5\nb\t\\N\n", []string{"-c", "COPY u (name, n) FROM STDIN"}, []string{"COPY 2"}},
		{"", []string{"-c", "COPY (SELECT name, n FROM u ORDER BY name) TO STDOUT WITH (FORMAT csv, HEADER)"}, []string{"name,n\na,1.50\nb,\n"}},
		{"", []string{"-c", "SELECT 1 + nothing"}, []string{`ERROR:  column "nothing" does not exist`, "LINE 1: SELECT 1 + nothing\n                   ^"}},
		{"SELECT 1;\n-- nothing\n;\nSELECT 2;\n", []string{"-At"}, []string{"1\n2\n"}},
	} {
		out := psql(x.in, x.args...)
		for _, want := range x.wants {
			if !strings.Contains(out, want) {
				t.Errorf("psql %q: wanted %q in\n%s", x.args, want, out)
			}
		}
		if strings.Contains(out, "ERROR") && !strings.Contains(x.wants[0], "ERROR") {
			t.Errorf("psql %q:\n%s", x.args, out)
		}
	}
}

// TestPipelinedBegin sends BEGIN and what follows it at once, as JDBC's driver does. Nothing is committed by that.
func TestPipelinedBegin(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	if _, err := c.Exec(t.Context(), "CREATE TABLE a (id int PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	send := func(texts ...string) (err error) {
		p := c.PgConn().StartPipeline(t.Context())
		for _, text := range texts {
			p.SendQueryParams(text, nil, nil, nil, nil)
		}
		if err := p.Sync(); err != nil {
			t.Fatal(err)
		}
		for {
			r, e := p.GetResults()
			if reader, ok := r.(*pgconn.ResultReader); ok {
				e = errors.Join(e, reader.Read().Err)
			}
			if err = errors.Join(err, e); e == nil && r == nil || len(texts) == 0 {
				break
			}
			if _, synced := r.(*pgconn.PipelineSync); synced {
				break
			}
		}
		return errors.Join(err, p.Close())
	}
	rows := func(want int) {
		t.Helper()
		var n int
		if err := c.QueryRow(t.Context(), "SELECT count(*) FROM a").Scan(&n); err != nil || n != want {
			t.Errorf("%d rows, wanted %d: %v", n, want, err)
		}
	}
	if err := send("BEGIN", "INSERT INTO a VALUES (1)"); err != nil || c.PgConn().TxStatus() != 'T' {
		t.Fatalf("status %c: %v", c.PgConn().TxStatus(), err)
	}
	if _, err := c.Exec(t.Context(), "ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	rows(0)
	if err := send("INSERT INTO a VALUES (1)", "INSERT INTO a VALUES (2)"); err != nil {
		t.Fatal(err)
	}
	rows(2)
	if err := send("INSERT INTO a VALUES (3)", "SELEC 1"); codeOf(err) != sqlstate.Syntax {
		t.Errorf("a bad statement behind a good one: %v", err)
	}
	rows(2)
}

// TestErrorsEndTransactions: whatever is wrong with a statement, nothing of its transaction is committed.
func TestErrorsEndTransactions(t *testing.T) {
	c := connect(t, listen(t), "admin", secret).PgConn()
	do := func(text string) error {
		_, err := c.Exec(t.Context(), text).ReadAll()
		return err
	}
	if err := do("CREATE TABLE a (id int PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"SELEC 1", "SELECT $1", "COPY nowhere FROM STDIN", "SELECT 1/0"} {
		if err := do("INSERT INTO a VALUES (1); " + text); err == nil {
			t.Errorf("%s is taken", text)
		}
		if err := do("BEGIN; INSERT INTO a VALUES (2)"); err != nil {
			t.Fatal(err)
		}
		if err := do(text); err == nil || c.TxStatus() != 'E' {
			t.Errorf("%s: %v, status %c", text, err, c.TxStatus())
		}
		if err := do("COMMIT"); err != nil {
			t.Fatal(err)
		}
	}
	for _, text := range []string{"INSERT INTO a VALUES (3); ROLLBACK", "INSERT INTO a VALUES (4); SELECT 1/0; COMMIT"} {
		_ = do(text) // either way the row is not to stay
	}
	if r, err := c.Exec(t.Context(), "SELECT id FROM a").ReadAll(); err != nil || len(r[0].Rows) > 0 {
		t.Errorf("%d rows are there: %v", len(r[0].Rows), err)
	}
}

// TestLongGreeting announces two gigabytes before it is known who that is.
func TestLongGreeting(t *testing.T) {
	address := listen(t)
	raw, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	_ = raw.SetDeadline(time.Now().Add(5 * time.Second))
	start := append([]byte{0, 0, 0, 0, 0, 3, 0, 0}, "user\x00admin\x00\x00"...)
	start[3] = byte(len(start))
	if _, err := raw.Write(append(start, 'p', 0x7f, 0xff, 0xff, 0xff)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, raw); err != nil { // it hangs up
		t.Error(err)
	}
}

// TestRightThatIsGone takes the right to write away before the end of a transaction: it is not committed.
func TestRightThatIsGone(t *testing.T) {
	for _, texts := range [][]string{{"BEGIN", "INSERT INTO a VALUES (1)", "COMMIT"}, {"INSERT INTO a VALUES (1); SELECT 1"}} {
		address := listen(t)
		admin, leaver := connect(t, address, "admin", secret), connect(t, address, "leaver", "any").PgConn()
		if _, err := admin.Exec(t.Context(), "CREATE TABLE a (id int)"); err != nil {
			t.Fatal(err)
		}
		for i, text := range texts {
			want := "<nil>"
			if i == len(texts)-1 {
				want = sqlstate.InsufficientPrivilege
			}
			if _, err := leaver.Exec(t.Context(), text).ReadAll(); codeOf(err) != want {
				t.Errorf("%s: %v, wanted %s", text, err, want)
			}
		}
		var n int
		if err := admin.QueryRow(t.Context(), "SELECT count(*) FROM a").Scan(&n); err != nil || n != 0 {
			t.Errorf("%q: %d rows: %v", texts, n, err)
		}
	}
}

// TestErrorsName: programs hear which table, column or constraint an error is about, as from PostgreSQL.
func TestErrorsName(t *testing.T) {
	c := connect(t, listen(t), "admin", secret)
	if _, err := c.Exec(t.Context(), "CREATE TABLE a (id int PRIMARY KEY, n int CONSTRAINT small CHECK (n < 9), m int UNIQUE, name text NOT NULL); CREATE TABLE b (a int CONSTRAINT of REFERENCES a); INSERT INTO a VALUES (1, 1, 1, 'x'); INSERT INTO b VALUES (1)"); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"INSERT INTO a VALUES (1, 1, 2, 'x')":  "a  a_pkey",
		"INSERT INTO a VALUES (2, 1, 1, 'x')":  "a  a_m_key",
		"INSERT INTO a VALUES (2, 10, 2, 'x')": "a  small",
		"INSERT INTO a VALUES (2, 1, 2, NULL)": "a name ",
		"INSERT INTO b VALUES (2)":             "b  of",
		"DELETE FROM a":                        "b  of",
	} {
		var e *pgconn.PgError
		if _, err := c.Exec(t.Context(), text); !errors.As(err, &e) || e.SchemaName != "public" || e.TableName+" "+e.ColumnName+" "+e.ConstraintName != want {
			t.Errorf("%s: %+v, wanted %q", text, err, want)
		}
	}
}
