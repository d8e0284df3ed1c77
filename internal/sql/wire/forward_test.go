package wire

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"graven/internal/sql/sqlstate"
)

// heard keeps what is said to a server.
type heard struct {
	net.Conn
	mu   *sync.Mutex
	text *strings.Builder
}

func (h heard) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.text.Write(b)
	return h.Conn.Write(b)
}

// TestNothingToPassOn: the server that has a database hears nothing of an administrator by which it could
// log in elsewhere in his name, and nobody is taken for him who only says so.
func TestNothingToPassOn(t *testing.T) {
	db := newDB(t)
	enter := func(_ context.Context, _, user, password string) (*Guest, error) {
		if user != "admin" || password != "of the worker" {
			return nil, sqlstate.New(sqlstate.BadPassword, "wrong password")
		}
		return &Guest{DB: db, Actor: user}, nil
	}
	secretOf := func(of string) func(string) (string, bool) {
		return func(user string) (string, bool) { return of, user == "admin" }
	}
	serve := func(o Options) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		o.Logger = slog.New(slog.DiscardHandler)
		s := New(o)
		go func() { _ = s.Serve(t.Context(), l) }()
		t.Cleanup(func() { _ = l.Close(); s.Close() })
		return l.Addr().String()
	}
	worker := serve(Options{Enter: enter, Secret: secretOf("of the worker"), Led: true})
	h := heard{mu: new(sync.Mutex), text: new(strings.Builder)}
	gate := serve(Options{Enter: enter, Secret: secretOf(secret), Elsewhere: func(context.Context, string) (net.Conn, string, error) {
		c, err := net.Dial("tcp", worker)
		return heard{c, h.mu, h.text}, "main", err
	}})
	for password, fine := range map[string]bool{secret: true, "another one of sixteen": false} {
		for _, says := range []string{"", "admin"} {
			c, err := pgx.ParseConfig("postgres://admin@" + gate + "/acme%2Fmain?sslmode=disable")
			if err != nil {
				t.Fatal(err)
			}
			c.Password = password
			if says != "" {
				c.RuntimeParams[vouched] = says
			}
			conn, err := pgx.ConnectConfig(t.Context(), c)
			if (err == nil) != fine {
				t.Errorf("password %q, %s=%q: %v", password, vouched, says, err)
			}
			if err == nil {
				err = errors.Join(conn.Ping(t.Context()), conn.Close(t.Context()))
			}
			if fine && err != nil {
				t.Error(err)
			}
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if text := h.text.String(); !strings.Contains(text, "user\x00admin") || strings.Contains(text, "SCRAM") || strings.Contains(text, ",p=") {
		t.Errorf("the server that has the database hears %q", text)
	}
}

// TestSecondLogin has the server with the database ask an administrator once more to show who he is. He must not
// hear that: there are clients that answer.
func TestSecondLogin(t *testing.T) {
	there, here := net.Pipe()
	client, us := net.Pipe()
	defer client.Close()
	go func() {
		_, _ = there.Write([]byte("R\x00\x00\x00\x17\x00\x00\x00\x0aSCRAM-SHA-256\x00\x00"))
		_ = there.Close()
	}()
	c := &conn{raw: us}
	passed := make(chan string, 1)
	go func() {
		b, _ := io.ReadAll(client)
		passed <- string(b)
	}()
	err := c.welcome(bufio.NewReader(here), "acme/main", true)
	_ = us.Close()
	if text := <-passed; err == nil || text != "" {
		t.Errorf("he hears %q, %v", text, err)
	}
}
