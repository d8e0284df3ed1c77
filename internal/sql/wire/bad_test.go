package wire

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/speed"
	"graven/internal/testkit/tally"
)

// What no client should send, by kinds: each has a name, and the answer that it must get. That is a SQLSTATE; with !
// before it the connection ends too, and ! alone is a connection that ends without a word. Behind each of them the
// server answers others as before, nothing of the table has changed, and at the end nothing is left.

// message builds a message: its letter, its length and its parts. A string ends with a NUL.
func message(kind byte, parts ...any) []byte {
	b := fill([]byte{kind, 0, 0, 0, 0}, parts...)
	binary.BigEndian.PutUint32(b[1:], uint32(len(b)-1))
	return b
}

// greeting builds a first message, which has no letter.
func greeting(parts ...any) []byte { return message(0, parts...)[1:] }

func fill(b []byte, parts ...any) []byte {
	for _, p := range parts {
		switch p := p.(type) {
		case string:
			b = append(append(b, p...), 0)
		case []byte:
			b = append(b, p...)
		case byte:
			b = append(b, p)
		case int16:
			b = binary.BigEndian.AppendUint16(b, uint16(p))
		case int:
			b = binary.BigEndian.AppendUint32(b, uint32(p))
		default:
			panic(fmt.Sprintf("a part of type %T", p))
		}
	}
	return b
}

// sized is a message that tells another length than it has.
func sized(kind byte, size int, parts ...any) []byte {
	return fill([]byte{kind}, append([]any{size}, parts...)...)
}

func join(list ...[]byte) (all []byte) {
	for _, b := range list {
		all = append(all, b...)
	}
	return all
}

const version3 = 3 << 16

var atEnd = message('S')

// rawClient says what it likes.
type rawClient struct {
	net.Conn
	in *bufio.Reader
}

func dial(t testing.TB, address string) *rawClient {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(2 * time.Minute))
	return &rawClient{c, bufio.NewReader(c)}
}

// enter is dial with a user who has said who he is.
func enter(t testing.TB, address string) *rawClient {
	t.Helper()
	c := dial(t, address)
	_, _ = c.Write(greeting(version3, "user", "alice", "database", "main", ""))
	_, _ = c.Write(message('p', "any"))
	if code, _, ended := c.until('Z', ""); code != "" || ended {
		t.Fatalf("alice is not let in: %q", code)
	}
	return c
}

// until reads messages up to one of a kind, behind one that has a text: the first error in them, and the last message.
func (c *rawClient) until(kind byte, text string) (code string, body []byte, ended bool) {
	for seen := text == ""; ; {
		var head [5]byte
		if _, err := io.ReadFull(c.in, head[:]); err != nil {
			return code, nil, true
		}
		body = make([]byte, binary.BigEndian.Uint32(head[1:])-4)
		if _, err := io.ReadFull(c.in, body); err != nil {
			return code, nil, true
		}
		if head[0] == 'E' && code == "" {
			_, rest, _ := strings.Cut(string(body), "\x00C")
			code, _, _ = strings.Cut(rest, "\x00")
		}
		seen = seen || strings.Contains(string(body), text)
		if seen && head[0] == kind {
			return code, body, false
		}
	}
}

// answerTo sends bytes, and returns the answer as the tables have it. If the connection is to go on, it does.
func (c *rawClient) answerTo(b []byte, ends bool) string {
	go func() {
		_, _ = c.Write(b)
		if ends {
			_ = c.Conn.(*net.TCPConn).CloseWrite()
		} else {
			_, _ = c.Write(join(atEnd, message('Q', "ROLLBACK"), message('Q', "SELECT 'still ' || 'here'")))
		}
	}()
	code, _, ended := c.until('Z', "still here")
	if ended {
		return "!" + code
	}
	return code
}

// badInput is one of the tables.
type badInput struct {
	name string
	sent []byte
	want string
}

// ground is a server with a table, and what was there before anything bad came.
type ground struct {
	testing.TB
	address    string
	names      map[string]bool
	content    string
	goroutines int
	heap       uint64
}

func heap() uint64 {
	runtime.GC()
	runtime.GC() // what has a finalizer goes with the second one
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func newGround(t testing.TB) *ground {
	g := &ground{TB: t, address: listen(t), names: map[string]bool{}}
	c := enter(t, g.address)
	if code := c.answerTo(message('Q', "CREATE TABLE a (id int PRIMARY KEY, name text, n numeric); INSERT INTO a SELECT i, 'row ' || i, i / 3.0 FROM generate_series(1, 50) AS g(i)"), false); code != "" {
		t.Fatal(code)
	}
	_ = c.Close()
	g.content = g.rows()
	time.Sleep(100 * time.Millisecond) // for the connections to go
	g.goroutines, g.heap = runtime.NumGoroutine(), heap()
	return g
}

// settle waits until there are no more goroutines than so many, or long enough.
func settle(n int) {
	for range 6000 {
		if runtime.NumGoroutine() <= n {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// rows asks a new connection for what is in the table.
func (g *ground) rows() string {
	g.Helper()
	c := enter(g, g.address)
	defer c.Close()
	_, _ = c.Write(message('Q', "SELECT md5(string_agg(id || name || n, ',' ORDER BY id)) FROM a"))
	code, _, ended := c.until('T', "")
	if code != "" || ended {
		g.Fatalf("the server does not answer any more: %q", code)
	}
	_, row, _ := c.until('D', "")
	return string(row)
}

// check notes an answer, and looks whether all is as it was.
func (g *ground) check(name, got, want string) {
	g.Helper()
	if g.names[name] {
		g.Errorf("%s is there twice", name)
	}
	g.names[name] = true
	if got != want {
		g.Errorf("%s: answered with %q, wanted %q", name, got, want)
	}
	if now := g.rows(); now != g.content {
		g.Fatalf("%s: the table is another one: %q, and was %q", name, now, g.content)
	}
}

// end looks whether anything is left.
func (g *ground) end(least int) {
	g.Helper()
	if len(g.names) < least && !testing.Short() {
		g.Errorf("%d inputs, wanted %d", len(g.names), least)
	}
	settle(g.goroutines)
	if n := runtime.NumGoroutine(); n > g.goroutines {
		b := make([]byte, 1<<20)
		g.Errorf("%d goroutines, and before there were %d:\n%s", n, g.goroutines, b[:runtime.Stack(b, true)])
	}
	if now := heap(); now > g.heap+16<<20 {
		g.Errorf("%d MiB of memory are in use, and before it were %d", now>>20, g.heap>>20)
	}
}

// TestBadGreetings sends first messages that make no sense.
func TestBadGreetings(t *testing.T) {
	g := newGround(t)
	for _, x := range badGreetings() {
		c := dial(t, g.address)
		g.check(x.name, c.answerTo(x.sent, true), x.want)
		_ = c.Close()
	}
	for _, x := range badProofs {
		c := dial(t, g.address)
		_, _ = c.Write(greeting(version3, "user", "admin", ""))
		if _, _, ended := c.until('R', ""); ended {
			t.Fatal("the server does not ask who it is")
		}
		got := ""
		if x.then == nil {
			got = c.answerTo(x.first, true)
		} else {
			_, _ = c.Write(x.first)
			_, offer, _ := c.until('R', "")
			nonce, _, _ := strings.Cut(strings.TrimPrefix(string(offer[4:]), "r="), ",")
			got = c.answerTo(x.then(nonce), true)
		}
		g.check(x.name, got, x.want)
		_ = c.Close()
	}
	g.end(45)
}

// TestBadMessages sends messages that make no sense, or not there, behind a login.
func TestBadMessages(t *testing.T) {
	tally.FromCI(t)
	g := newGround(t)
	for _, x := range badMessages() {
		if testing.Short() && len(x.sent) > 1<<20 {
			continue
		}
		c := enter(t, g.address)
		g.check(x.name, c.answerTo(x.sent, strings.HasPrefix(x.want, "!")), x.want)
		_ = c.Close()
	}
	for _, x := range badValues() {
		c := enter(t, g.address)
		sent := join(message('P', "", "SELECT $1::"+x.typ, int16(0)), message('B', "", "", int16(1), int16(x.format), int16(1), len(x.value), x.value, int16(0)), message('E', "", 0))
		g.check(x.typ+": "+x.name, c.answerTo(sent, false), x.want)
		_ = c.Close()
	}
	for _, size := range []int{1 << 20, 16 << 20, 63 << 20, 64 << 20} {
		if testing.Short() && size > 1<<20 {
			break
		}
		want := ""
		if size == maxMessage {
			want = "!08P01"
		}
		c := enter(t, g.address)
		value := bytes.Repeat([]byte("x"), size)
		sent := join(message('P', "", "SELECT length($1::text)", int16(0)), message('B', "", "", int16(0), int16(1), len(value), value, int16(0)), message('E', "", 0))
		g.check(fmt.Sprintf("a parameter of %d MiB", size>>20), c.answerTo(sent, want != ""), want)
		_ = c.Close()
	}
	g.end(150)
}

// TestBadStatements asks for what is wrong, or too much.
func TestBadStatements(t *testing.T) {
	tally.FromCI(t)
	sendBadStatements(t)
}

func BenchmarkBadStatements(b *testing.B) { speed.Run(b, sendBadStatements) }

func sendBadStatements(t testing.TB) {
	g := newGround(t)
	for _, x := range append(badStatements(), badLimits()...) {
		c := enter(t, g.address)
		if x.want == sqlstate.Canceled {
			if code := c.answerTo(message('Q', "SET statement_timeout = 100"), false); code != "" {
				t.Fatal(code)
			}
		}
		began := time.Now()
		g.check(x.name, c.answerTo(message('Q', x.text), false), x.want)
		speed.AtMost(t, x.name, time.Since(began), 5*time.Second)
		_ = c.Close()
	}
	g.end(135)
}

// TestBadJSON sends over HTTP what is wrong, or too much.
func TestBadJSON(t *testing.T) {
	db := newDB(t)
	ask := func(body string, within time.Duration) (any, error) {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		answer, _, err := AnswerJSON(ctx, db, "alice", func(context.Context, sql.Need) error { return nil }, anyRoom, []byte(body))
		return answer, err
	}
	if _, err := ask(`{"sql": "CREATE TABLE a (id int PRIMARY KEY); INSERT INTO a VALUES (1)"}`, time.Minute); err != nil {
		t.Fatal(err)
	}
	goroutines, before := runtime.NumGoroutine(), heap()
	for _, x := range badRequests() {
		within := time.Minute
		if x.want == sqlstate.Canceled {
			within = 100 * time.Millisecond
		}
		if _, err := ask(x.text, within); stateOf(err) != x.want {
			t.Errorf("%s: %.300v, wanted %s", x.name, err, x.want)
		}
		if now, _, err := AnswerJSON(t.Context(), db, "alice", func(context.Context, sql.Need) error { return nil }, anyRoom, []byte(`{"sql": "SELECT * FROM a"}`)); err != nil || len(now.(Answer).Rows) != 1 {
			t.Fatalf("%s: behind it there is %v, %v", x.name, now, err)
		}
	}
	settle(goroutines)
	if n := runtime.NumGoroutine(); n > goroutines {
		t.Errorf("%d goroutines, and before there were %d", n, goroutines)
	}
	if now := heap(); now > before+16<<20 {
		t.Errorf("%d MiB of memory are in use, and before it were %d", now>>20, before>>20)
	}
}

// TestSlowClients has clients who say nothing, and others who ask for much and do not read it: nobody waits for them,
// except for rows that they have locked.
func TestSlowClients(t *testing.T) { workBesideSlowClients(t) }

func BenchmarkSlowClients(b *testing.B) { speed.Run(b, workBesideSlowClients) }

func workBesideSlowClients(t testing.TB) {
	g := newGround(t)
	var slow []*rawClient
	for i := range 60 {
		c := dial(t, g.address)
		slow = append(slow, c)
		if i%4 == 0 {
			_, _ = c.Write([]byte{0, 0})
		}
	}
	for i := range 15 {
		c := enter(t, g.address)
		slow = append(slow, c)
		_, _ = c.Write(message('Q', []string{
			"SELECT repeat('x', 100000), a.* FROM a, generate_series(1, 1000000)",
			"BEGIN; DELETE FROM a WHERE id > 20; SELECT repeat('x', 1000000) FROM generate_series(1, 1000000)",
			"COPY (SELECT repeat('x', 100000) FROM generate_series(1, 1000000)) TO STDOUT",
			"COPY a FROM STDIN",
			"SELECT pg_advisory_lock(1)",
		}[i%5]))
	}
	began := time.Now()
	for i := range 20 {
		c := enter(t, g.address)
		if code := c.answerTo(message('Q', fmt.Sprintf("UPDATE a SET n = n + 1 WHERE id = %d; CREATE TABLE b%[1]d (id int); DROP TABLE b%[1]d; UPDATE a SET n = n - 1 WHERE id = %[1]d", i+1)), false); code != "" {
			t.Errorf("beside slow clients: %s", code)
		}
		_ = c.Close()
	}
	speed.AtMost(t, "20 changes while clients are slow", time.Since(began), 5*time.Second)
	for _, c := range slow {
		_ = c.Close()
	}
	g.check("slow clients", "", "")
	g.end(1)
}
