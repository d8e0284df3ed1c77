package locks

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// idleLife is how long a stream outlasts the last session. Nodes limit the streams between them.
	idleLife = 10 * time.Second
	// A request tries to reach a leader maxDials times, with a pause between the tries.
	maxDials  = 200
	dialPause = 50 * time.Millisecond
)

// errBroken means that a stream ended before the reply came.
var errBroken = errors.New("the connection to the leader has ended")

// Dial connects to the leader's [Server]. The connection is valid until life ends.
type Dial func(ctx context.Context) (life context.Context, conn io.ReadWriteCloser, err error)

// Client is one node's connection to the leader's locks. It is safe for concurrent use.
type Client struct {
	dial    Dial
	reach   func(ctx context.Context, position uint64) error
	lastID  atomic.Int64
	dialing chan struct{} // full while a session connects

	mu        sync.Mutex // guards the rest
	stream    *stream
	delegated *stream // while it is alive, this node grants read locks itself
	soft      *stream // the same for soft locks
	sessions  map[int64]*Remote
	keep      context.CancelFunc // stops the timer of idleLife
}

// NewClient returns a client that connects on demand. reach waits until this node has a record.
func NewClient(dial Dial, reach func(ctx context.Context, position uint64) error) *Client {
	return &Client{dial: dial, reach: reach, dialing: make(chan struct{}, 1), sessions: map[int64]*Remote{}, keep: func() {}}
}

// connect returns a live stream.
func (c *Client) connect(ctx context.Context, tries int) (*stream, error) {
	for {
		s, err := c.connectOnce(ctx)
		if tries--; err == nil || tries == 0 || ctx.Err() != nil {
			return s, err
		}
		pause, cancel := context.WithTimeout(ctx, dialPause)
		<-pause.Done()
		cancel()
	}
}

func (c *Client) connectOnce(ctx context.Context) (*stream, error) {
	select {
	case c.dialing <- struct{}{}:
		defer func() { <-c.dialing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.mu.Lock()
	s := c.stream
	c.mu.Unlock()
	if s.alive() {
		return s, nil
	}
	life, conn, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s = newStream(life)
	c.stream = s
	go s.run(conn, func(m message) { c.receive(s, m) })
	return s, nil
}

func (c *Client) receive(s *stream, m message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !s.alive() {
		return
	}
	if m.Op != opRecall {
		if m.Delegated {
			c.delegated = s
		}
		if m.Soft {
			c.soft = s
		}
		if r := c.sessions[m.Session]; r != nil && len(r.replies) < cap(r.replies) {
			r.replies <- m
		}
		return
	}
	c.delegated, c.soft = nil, nil
	report := message{Op: opReads}
	for id, r := range c.sessions {
		if len(r.reads) > 0 {
			report.Reads, r.known = append(report.Reads, message{Session: id, Owner: r.owner.ID, Group: r.owner.Group, Locks: claims(r.reads)}), s
			clear(r.reads)
		}
	}
	s.send(report)
}

func claims(modes map[Name]Mode) (list []claim) {
	for name, mode := range modes {
		list = append(list, claimOf(name, mode))
	}
	return list
}

// call sends a session's request and returns the reply. A request whose context ends is cancelled, but its reply is
// still awaited, so that both sides agree on what is held.
func (c *Client) call(ctx context.Context, s *stream, r *Remote, m message, waiting func(context.Context) (context.Context, context.CancelFunc)) (message, error) {
	if !s.alive() {
		return message{}, errBroken
	}
	m.Session, m.Owner, m.Group = r.id, r.owner.ID, r.owner.Group
	replies := make(chan message, 2) // opWaits and opReply
	c.mu.Lock()
	if c.sessions[m.Session], r.replies = r, replies; m.Op == opAcquire || m.Op == opReserve {
		r.known = s
	}
	c.mu.Unlock()
	s.send(m)
	defer r.awaited.Store(nil)
	for done := ctx.Done(); ; {
		select {
		case <-s.ctx.Done():
			return message{}, errBroken
		case <-done:
			done = nil
			s.send(message{Op: opCancel, Session: m.Session})
		case a := <-replies:
			if a.Op == opReply {
				if r.token, r.MovedAt = a.Token, a.MovedAt; done == nil && a.Locks == nil && ctx.Err() != nil {
					return a, context.Cause(ctx)
				}
				return a, refusals[min(a.Refusal, len(refusals)-1)]
			}
			if r.awaited.Store(&m.Locks[0].Name); waiting != nil {
				var end context.CancelFunc
				ctx, end = waiting(ctx)
				defer end()
				done = ctx.Done()
			}
		}
	}
}

// grantRead grants a read lock on this node, if the leader allows that or force is set.
func (c *Client) grantRead(r *Remote, g grant, force bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !force && !c.delegated.alive() {
		return false
	}
	c.sessions[r.id] = r
	r.reads[g.name] |= g.mode
	return true
}

// grantSoft grants a soft lock on this node, if the leader allows that. The lock is lost with the stream, as any other.
func (c *Client) grantSoft(r *Remote, g grant) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.soft.alive() || r.stream != c.soft && r.relies() {
		return false
	}
	if r.stream != c.soft {
		r.stream, r.token = c.soft, ""
		clear(r.spare)
	}
	c.sessions[r.id] = r
	r.reads[g.name] |= g.mode
	return true
}

// GrantsSoft reports whether soft locks need no request to the leader at present.
func (c *Client) GrantsSoft() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.soft.alive()
}

// Awaited is [Manager.Awaited] for the sessions of this node.
func (c *Client) Awaited(owner int64) (name Name, waits bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.sessions {
		if name := r.awaited.Load(); name != nil && r.owner.ID == owner {
			return *name, true
		}
	}
	return Name{}, false
}

// Forget removes a session that has released its locks.
func (c *Client) Forget(r *Remote) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delete(c.sessions, r.id); len(c.sessions) > 0 || !c.stream.alive() {
		return
	}
	c.keep()
	var idle context.Context
	idle, c.keep = context.WithTimeout(c.stream.ctx, idleLife)
	context.AfterFunc(idle, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.sessions) == 0 && errors.Is(idle.Err(), context.DeadlineExceeded) {
			c.stream.end()
		}
	})
}
