package sql

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
)

// Client is the connection or the request that a session serves. See [Session.Attach].
type Client struct {
	Origin
	// Cancel ends the running statement, if there is one. Terminate ends the connection, and with it the session.
	// Other goroutines call them, possibly after the session was closed. They must not block.
	Cancel, Terminate func()
	// Statements returns the statements that the protocol has named, for pg_prepared_statements. It may be nil.
	Statements func() map[string]*Prepared
	// Abort is like Terminate, with an error for the client. It is called when a session-level advisory lock is lost
	// in a cluster. If it is nil, the session's later statements fail with that error.
	Abort func(why error)
}

// Origin says how a client is connected. It is zero if that is not known.
type Origin struct {
	Address            string // an IP address; empty for a Unix socket
	Port               int    // -1 for a Unix socket
	TLSVersion, Cipher string // empty without TLS
}

// backend is a session as other sessions see it. Only its activity changes after it is registered.
type backend struct {
	Client
	pid     int64
	user    string
	started time.Time
	closed  chan struct{}

	mu  sync.Mutex
	now activity // written under mu, and only by the session's goroutine
}

// activity is the part of a row of pg_stat_activity that changes.
type activity struct {
	state, query, application     string
	transaction, queried, changed time.Time
}

const stateActive = "active"

// backends are the sessions of a database, by process ID.
type backends struct {
	mu    sync.Mutex
	byPID map[int64]*backend
}

func (l *backends) find(pid int64) *backend {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byPID[pid]
}

func (l *backends) all() []*backend {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(maps.Values(l.byPID), func(a, b *backend) int { return cmp.Compare(a.pid, b.pid) })
}

// node returns this node's place in its cluster, and the number of nodes.
func (db *DB) node() (place, nodes int64) {
	if db.opts.Node == nil {
		return 0, 1
	}
	i, n := db.opts.Node()
	return int64(i), int64(max(n, 1))
}

// Attach tells other sessions about the session's client, and lets them cancel and terminate it. It returns the
// session's process ID. Call it before the first statement; later calls change nothing.
func (s *Session) Attach(c Client) (pid int32) {
	if s.backend != nil {
		return int32(s.backend.pid)
	}
	b := &backend{Client: c, user: s.actor, started: s.db.opts.Now(), closed: make(chan struct{})}
	b.now = activity{state: "idle", changed: b.started, application: s.settings["application_name"]}
	place, nodes := s.db.node()
	l := &s.db.backends
	l.mu.Lock()
	defer l.mu.Unlock()
	// IDs are random, so one from another vault or from before a restart finds nothing. The remainder names the node.
	for b.pid == 0 || l.byPID[b.pid] != nil {
		b.pid = int64(maphash.String(maphash.MakeSeed(), "pid")%uint64(math.MaxInt32/nodes))*nodes + place
	}
	l.byPID[b.pid], s.backend, s.owner.ID = b, b, b.pid
	return int32(b.pid)
}

// self returns the session's backend. A session without a client gets one when it first needs it.
func (s *Session) self() *backend {
	if s.backend == nil {
		s.Attach(Client{})
	}
	return s.backend
}

// detach removes the session's backend, unless that belongs to the session whose cursor this one runs.
func (s *Session) detach() {
	l := &s.db.backends
	l.mu.Lock()
	defer l.mu.Unlock()
	if b := l.byPID[s.owner.ID]; b != nil && b == s.backend {
		delete(l.byPID, b.pid)
		close(b.closed)
	}
}

// Active shows the session in pg_stat_activity as running a query, until [Session.Idle] is called. Without these
// calls, it is active during each [Prepared.Run].
func (s *Session) Active(query string) {
	if now := &s.self().now; now.state != stateActive || now.query != query {
		s.publish(stateActive, query, s.db.opts.Now())
	}
}

// Idle shows the session in pg_stat_activity as waiting for its client.
func (s *Session) Idle() {
	state := "idle"
	switch s.Status() {
	case 'T':
		state = "idle in transaction"
	case 'E':
		state = "idle in transaction (aborted)"
	}
	s.publish(state, s.self().now.query, s.db.opts.Now())
}

// starting publishes that a statement starts, and reports whether that made the session active.
func (s *Session) starting(text string) (wasIdle bool) {
	if s.lockless { // it works for a statement of another session
		return false
	}
	if now := &s.self().now; now.state == stateActive {
		s.publish(stateActive, now.query, now.changed) // a transaction may have begun
		return false
	}
	s.publish(stateActive, text, s.start)
	return true
}

func (s *Session) publish(state, query string, at time.Time) {
	b := s.backend
	now := activity{state: state, query: query, application: s.settings["application_name"], queried: b.now.queried, changed: at}
	if state == stateActive {
		now.queried, now.transaction = at, at
	}
	if s.txn != nil {
		now.transaction = s.txn.began
	}
	b.mu.Lock()
	b.now = now
	b.mu.Unlock()
}

func backendFunctions(m builtin.Registry) {
	m.Add("pg_backend_pid", "", "integer", func(e *builtin.Env, _ []any) (any, error) { return sessionOf(e).self().pid, nil })
	m.Add("pg_blocking_pids", "integer", "integer[]", func(e *builtin.Env, a []any) (any, error) {
		db, list := sessionOf(e).db, []any{}
		if db.remote() {
			return nil, errOnlyServerKnows("locks")
		}
		pids := db.locks.Blockers(a[0].(int64))
		if s := sessionOf(e); s.leader != nil {
			var err error
			if pids, err = s.leader.Blockers(s.ctx, a[0].(int64)); err != nil {
				return nil, s.lockError(s.ctx, err)
			}
		}
		for _, pid := range pids {
			list = append(list, pid)
		}
		return list, nil
	}).Wild = true
	for _, form := range [][2]string{{"pg_cancel_backend", "integer"}, {"pg_terminate_backend", "integer"}, {"pg_terminate_backend", "integer bigint"}} {
		f := m.Add(form[0], form[1], "boolean", func(e *builtin.Env, a []any) (any, error) {
			a = append(slices.Clip(a), int64(0))
			return sessionOf(e).signal(a[0].(int64), form[0] == "pg_terminate_backend", a[1].(int64))
		})
		f.Wild, f.Beside = true, form[0]
	}
}

// signal cancels or terminates a session. With a timeout in milliseconds, it waits until the session has ended.
func (s *Session) signal(pid int64, terminate bool, timeout int64) (bool, error) {
	d, err := s.directory()
	b := s.db.backends.find(pid)
	switch {
	case err != nil:
		return false, err
	case s.db.remote():
		return false, errOnlyServerKnows("sessions")
	case timeout < 0:
		return false, sqlstate.New(sqlstate.OutOfRange, `"timeout" must not be negative`)
	case b == nil:
		warning := sqlstate.New(sqlstate.Warning, "PID %d is not a session of this database", pid)
		if _, nodes := s.db.node(); nodes > 1 {
			warning.Message += " on this node"
		}
		s.tell("WARNING", warning)
		return false, nil
	case b.user != s.actor && !d.session.is(User.manages):
		e := sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied to cancel or terminate the session of another user")
		e.Hint = "This requires a grant of the role admin."
		return false, e
	case b.Cancel == nil || b.Terminate == nil:
		return false, sqlstate.New(sqlstate.FeatureNotSupported, "session %d has no client connection; only the program that opened it can end it", pid)
	case terminate:
		b.Terminate()
	default:
		b.Cancel()
	}
	if timeout > 0 {
		wait, stop := context.WithTimeout(s.ctx, time.Duration(min(timeout, math.MaxInt32))*time.Millisecond)
		defer stop()
		select {
		case <-b.closed:
		case <-wait.Done():
			if s.ctx.Err() == nil {
				s.tell("WARNING", sqlstate.New(sqlstate.Warning, "backend with PID %d did not terminate within %d milliseconds", pid, timeout))
				return false, nil
			}
		}
	}
	if s.ctx.Err() != nil {
		return false, canceled(s.ctx)
	}
	return true, nil
}
