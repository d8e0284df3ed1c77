package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"

	"graven/internal/engine/base"
)

// sqlSession carries PostgreSQL's protocol over HTTP. The server's messages are one long response, and the client's
// come in short requests, because proxies buffer a request until it is complete.
type sqlSession struct {
	owner caller
	vault string
	conn  net.Conn

	mu       sync.Mutex
	received int64 // guarded by mu: bytes from the client
}

// openSQLSession runs a session for as long as the client reads the response. So a client that is killed leaves no
// transaction and no lock behind.
func (s *Server) openSQLSession(w http.ResponseWriter, r *http.Request) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err == nil {
		if v := cmp.Or(d.Granted(), d.ForTables()); v != nil { // the session's writes come without a request
			err = s.checkKnowledge(r.Context(), v)
		}
	}
	if err != nil {
		fail(w, err)
		return
	}
	if s.opts.SQLSession == nil {
		fail(w, fmt.Errorf("%w: SQL sessions are not enabled on this server", base.ErrNotFound))
		return
	}
	guest := s.guest(r)
	guest.body = nil // each statement is checked and recorded by itself, as on the SQL port
	release, err := enterStream(&s.open, s.opts.Streams, &s.callers.streams, guest.who, max(4, s.opts.Streams/4))
	if err != nil {
		fail(w, err)
		return
	}
	defer release()
	near, far := net.Pipe()
	id := rand.Text() + s.idSuffix()
	s.sessions.Store(id, &sqlSession{owner: guest.who, vault: guest.vault, conn: near})
	defer s.sessions.Delete(id)

	var session sync.WaitGroup
	defer session.Wait()
	ctx, end := context.WithCancel(s.drained) // without the values of this request
	defer end()
	defer context.AfterFunc(r.Context(), end)()
	context.AfterFunc(ctx, func() { _ = near.Close() })
	session.Go(func() { s.opts.SQLSession(ctx, guest, far) })

	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Graven-Session", id)
	unbuffered(w.Header())
	for buffer := make([]byte, piece); err == nil; {
		_ = http.NewResponseController(w).Flush() // a failure ends the request's context
		var n int
		if n, err = near.Read(buffer); err == nil {
			_, err = w.Write(buffer[:n])
		}
	}
}

// feedSQLSession passes a request's body to its session. A request that is repeated is not passed on again.
func (s *Server) feedSQLSession(r *http.Request) (any, error) {
	if _, err := s.desk(r.Context(), r.PathValue("vault")); err != nil {
		return nil, err
	}
	data, err := readWhole(r, maxRequest)
	if err != nil {
		return nil, err
	}
	ended := fmt.Errorf("%w: the SQL session has ended, or its server was restarted", base.ErrNotFound)
	found, _ := s.sessions.Load(r.PathValue("id"))
	session, ok := found.(*sqlSession)
	if !ok || session.owner != callerOf(r.Context()) || session.vault != r.PathValue("vault") {
		return nil, ended
	}
	session.mu.Lock()
	defer session.mu.Unlock()
	switch offset := r.URL.Query().Get("offset"); offset {
	case strconv.FormatInt(session.received-int64(len(data)), 10):
	case strconv.FormatInt(session.received, 10):
		if _, err := session.conn.Write(data); err != nil {
			return nil, ended
		}
		session.received += int64(len(data))
	default:
		return nil, invalid("offset %.40q: expected %d, the number of bytes that the session has received", offset, session.received)
	}
	return struct{}{}, nil
}
