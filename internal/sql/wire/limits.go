package wire

import (
	"cmp"
	"context"
	"time"

	"graven/internal/sql/sqlstate"
)

// user is what somebody has of the server, over all his connections. Nobody gets all of it: see [Options].
type user struct {
	conns int // guarded by Server.mu
	bytes int // guarded by Server.mu: what is kept for them
}

// One user has a half of the places, and a quarter of the memory. One place of 16 is for who knows the server's secret.
const (
	shareOfConns  = 2
	shareOfMemory = 4
	reserved      = 16
)

// enter counts a client who has said who he is. trusted: by the server's own secret.
func (s *Server) enter(c *conn, name string, trusted bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.users[name]
	if u == nil {
		u = &user{}
		s.users[name] = u
	}
	places := s.opts.Conns
	if !trusted {
		places -= max(1, places/reserved)
	}
	if s.clients >= places {
		return sqlstate.New(sqlstate.TooManyConnections, "sorry, too many clients already")
	}
	if most := s.opts.Conns / shareOfConns; !trusted && u.conns >= most {
		return sqlstate.New(sqlstate.TooManyConnections, "too many connections for this user: the limit is %d; close some", most)
	}
	s.clients++
	u.conns++
	c.user = u
	return nil
}

// leave gives back what enter and hold have counted. The caller holds mu.
func (s *Server) leave(c *conn) {
	if c.user == nil {
		return
	}
	s.clients--
	c.user.conns--
	c.user.bytes -= c.held
	s.bytes -= c.held
}

// hold counts bytes that are kept for a client, or given back. It refuses what would be too much; a single long thing a
// user may always have, as long as there is room for all.
func (s *Server) hold(c *conn, n int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	own, all := c.user.bytes+n, s.bytes+n
	if n > 0 && (all > s.opts.Memory || c.user.bytes > 0 && own > s.opts.Memory/shareOfMemory) {
		return sqlstate.New(sqlstate.OutOfMemory, "this user's connections would hold %d bytes, and all users' %d; the limits are %d and %d: fetch or close what is open, or fetch all rows at once",
			own, all, s.opts.Memory/shareOfMemory, s.opts.Memory)
	}
	c.user.bytes, s.bytes, c.held = own, all, c.held+n
	return nil
}

// What a connection keeps is counted in steps, and only beyond what its prepared statements mostly take.
const (
	uncounted = 4 << 20
	countedBy = 64 << 10
)

// count sees to it that what the connection keeps between messages is counted.
func (c *conn) count(kept int) error {
	n := (max(0, kept-uncounted) + countedBy - 1) / countedBy * countedBy
	if n == c.counted {
		return nil
	}
	err := c.server.hold(c, n-c.counted)
	if err == nil {
		c.counted = n
	}
	return err
}

// turn waits until the user may run another statement. If that would be too late, the statement is stopped.
func (c *conn) turn(ctx context.Context, stop func()) {
	c.report(nil) // the previous statement of the same message
	c.began = time.Now()
	if c.pace != nil && c.pace(ctx) != nil {
		stop()
	}
}

// report passes on the outcome of the running statement, or an error that came before a statement could run.
func (c *conn) report(err error) {
	if c.ended != nil && (err != nil || !c.began.IsZero()) {
		c.ended(cmp.Or(c.began, time.Now()), err)
	}
	c.began = time.Time{}
}
