package wire

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// Options of a server.
type Options struct {
	// Enter opens a database for a user who has shown a password.
	Enter func(ctx context.Context, database, user, password string) (*Guest, error)
	// Secret is the password of a user who proves that he has it without sending it; false: his is sent, and so only
	// over TLS or from this machine.
	Secret func(user string) (password string, known bool)
	TLS    *tls.Config // nil: there is none
	// Elsewhere connects to the server that has a database, and says what that is called there. Nil: they are all here.
	// Where it fails, Enter is asked, and refuses.
	// Users of Secret show here that they have it: a server elsewhere that somebody has taken over could pass on to another
	// one what they say, and would be taken for them.
	Elsewhere func(ctx context.Context, database string) (to net.Conn, name string, err error)
	// Led: whoever connects was led here by such a server, whose word for users of Secret counts.
	Led bool
	// Identify, on a server with Elsewhere, verifies passwords that the server elsewhere cannot, such as ID tokens. It returns
	// a credential to send in the password's place, or "" to send the password. Nil: the server elsewhere asks the client.
	Identify func(ctx context.Context, password string) (credential string, err error)
	// EnterAs, on a server with Led, is Enter for a credential that Identify has returned.
	EnterAs func(ctx context.Context, database, user, credential string) (*Guest, error)
	// CancelElsewhere, if it is set, gets the requests to cancel that name no connection of this server.
	CancelElsewhere func(ctx context.Context, pid uint32, secret []byte)

	Logger *slog.Logger
	// Conns is how many clients may be logged in; 0: 256. How many connect at all the listener bounds. One user gets half
	// of these places at most, and the last of them are for users of Secret.
	Conns int
	// Memory bounds what is kept for all clients, in bytes: rows that they have not fetched yet, and what they send while
	// a statement runs; 0: 1 GiB. One user gets a quarter of it.
	Memory int
	// Timeout ends statements of sessions that have set no statement_timeout; 0: nothing does.
	Timeout time.Duration
}

// Server answers clients. It is safe for concurrent use.
type Server struct {
	opts Options
	work sync.WaitGroup

	mu      sync.Mutex
	conns   map[*conn]uint32 // guarded by mu: with the process IDs that their clients know, or 0
	users   map[string]*user // guarded by mu: who was ever here
	clients int              // guarded by mu: how many of conns have said who they are
	bytes   int              // guarded by mu: what is kept for them
	ended   bool             // guarded by mu
}

// New makes a server; Serve lets it answer.
func New(o Options) *Server {
	if o.Conns == 0 {
		o.Conns = 256
	}
	if o.Memory == 0 {
		o.Memory = 1 << 30
	}
	return &Server{opts: o, conns: map[*conn]uint32{}, users: map[string]*user{}}
}

// Serve answers who connects, until the listener is closed.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	for {
		raw, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil { // such as too many open files: that passes
			s.opts.Logger.Error("cannot accept a connection", "err", err)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		c := &conn{server: s, raw: raw}
		if !s.admit(c) {
			_ = raw.Close()
			continue
		}
		go func() {
			defer s.work.Done()
			defer s.forget(c)
			c.serve(ctx)
		}()
	}
}

// admit counts a connection; false: the server ends.
func (s *Server) admit(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return false
	}
	c.secret = make([]byte, 4)
	_, _ = rand.Read(c.secret) // it never fails
	s.conns[c] = 0
	s.work.Add(1)
	return true
}

func (s *Server) forget(c *conn) {
	_ = c.raw.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	s.leave(c)
}

// Cancel ends the statement of the connection that has this process ID and secret, and reports whether there is one.
func (s *Server) Cancel(number uint32, secret []byte) (found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c, pid := range s.conns { // sessions of two databases can have the same ID
		if pid == number && subtle.ConstantTimeCompare(c.secret, secret) == 1 {
			c.interrupt()
			found = true
		}
	}
	return found
}

// cancelKey notes the process ID of a connection's session, and returns the message that tells the client.
func (s *Server) cancelKey(c *conn, pid uint32) *pgproto3.BackendKeyData {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns[c] = pid
	return &pgproto3.BackendKeyData{ProcessID: pid, SecretKey: c.secret}
}

// endWithin is how long Close waits for statements, most of which end at once.
const endWithin = 10 * time.Second

// Close ends all connections, and returns when nothing runs any more, or soon. Close the listener before.
func (s *Server) Close() {
	s.mu.Lock()
	s.ended = true
	for c := range s.conns {
		c.interrupt()
		_ = c.raw.Close()
	}
	s.mu.Unlock()
	ended := make(chan struct{})
	go func() { // it ends with the last statement
		s.work.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(endWithin):
		s.opts.Logger.Error("statements are still running while the server shuts down")
	}
}
