package sql

import (
	"context"
	"sync"

	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
)

// locks are advisory ones: numbers that clients agree on, so that one of them does a thing while the others wait. They
// guard nothing in the ledger. They hold among the sessions of one database in one process, and end with the session.
type locks struct {
	mu      sync.Mutex
	held    map[lockName]*lock    // guarded by mu
	counts  map[string]int        // guarded by mu: how many of them an actor has
	waiting map[*Session]lockName // guarded by mu: what a session waits for
}

// maxLocks bounds the locks of a database: who ends a transaction looks through them.
const maxLocks = 10_000

// shareOfLocks is the part of them that one actor may have: one of so many.
const shareOfLocks = 4

// lockName is a number, or a pair of them; the two kinds have nothing to do with each other.
type lockName struct {
	pair   bool
	number int64
}

type lock struct {
	owner *Session
	times [2]int        // how often it was taken for the session, and whether for the transaction
	freed chan struct{} // closed when it is
}

// Until when a lock is held.
const (
	forSession = iota
	forTransaction
)

// patience bounds a wait for another session by lock_timeout.
func (s *Session) patience(ctx context.Context) (context.Context, context.CancelFunc) {
	if d := s.span("lock_timeout"); d > 0 {
		return context.WithTimeoutCause(ctx, d, sqlstate.New("55P03", "canceling statement due to lock timeout"))
	}
	return ctx, func() {}
}

// take takes a lock; false: another session has it, and wait is not set.
func (l *locks) take(ctx context.Context, s *Session, name lockName, until int, wait bool) (bool, error) {
	ctx, end := s.patience(ctx)
	defer end()
	if s.db.opts.ReadOnly {
		return false, sqlstate.New(sqlstate.FeatureNotSupported, "advisory locks are not supported on a read-only database; take the lock on the server that accepts writes")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		h := l.held[name]
		if h == nil && len(l.held) >= maxLocks {
			return false, sqlstate.New(sqlstate.OutOfMemory, "the limit of %d advisory locks has been reached", maxLocks)
		}
		if h == nil && l.counts[s.actor] >= maxLocks/shareOfLocks {
			return false, sqlstate.New(sqlstate.OutOfMemory, "%q already holds %d advisory locks; release some", s.actor, maxLocks/shareOfLocks)
		}
		if h == nil {
			h = &lock{owner: s, freed: make(chan struct{})}
			l.held[name] = h
			l.counts[s.actor]++
		}
		if h.owner == s {
			if until == forSession {
				h.times[forSession]++
			} else if h.times[forTransaction] == 0 { // what takes it again has it no longer
				h.times[forTransaction] = 1
				s.locked = append(s.locked, name)
			}
			return true, nil
		}
		if !wait {
			return false, nil
		}
		l.waiting[s] = name
		for other := h.owner; ; {
			next, waits := l.waiting[other]
			if !waits || l.held[next] == nil {
				break
			}
			if other = l.held[next].owner; other == s {
				delete(l.waiting, s)
				return false, sqlstate.New(sqlstate.Deadlock, "deadlock detected: two sessions wait for each other's advisory locks")
			}
		}
		l.mu.Unlock()
		s.unclaim() // the owner may be waiting for that
		select {
		case <-h.freed:
		case <-ctx.Done():
		}
		l.mu.Lock()
		delete(l.waiting, s)
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
	}
}

// free gives a lock back that was taken for the session; false: it has none.
func (l *locks) free(s *Session, name lockName) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.held[name]
	if h == nil || h.owner != s || h.times[forSession] == 0 {
		return false
	}
	h.times[forSession]--
	l.settle(name, h)
	return true
}

// endTransaction gives back what was taken for a transaction.
func (l *locks) endTransaction(s *Session) { l.back(s, 0) }

// back gives back those that were taken for a transaction behind so many.
func (l *locks) back(s *Session, to int) {
	if len(s.locked) <= to {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range s.locked[to:] {
		h := l.held[name]
		h.times[forTransaction] = 0
		l.settle(name, h)
	}
	s.locked = s.locked[:to]
}

// freeAll gives back all that was taken for a session.
func (l *locks) freeAll(s *Session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, h := range l.held {
		if h.owner == s && h.times[forSession] > 0 {
			h.times[forSession] = 0
			l.settle(name, h)
		}
	}
}

// settle lets go of a lock that nobody has any more. The caller holds mu.
func (l *locks) settle(name lockName, h *lock) {
	if h.times == [2]int{} {
		delete(l.held, name)
		if l.counts[h.owner.actor]--; l.counts[h.owner.actor] == 0 {
			delete(l.counts, h.owner.actor)
		}
		close(h.freed)
	}
}

func lockFunctions(m builtin.Registry) {
	for _, args := range []string{"bigint", "integer integer"} {
		named := func(a []any) lockName {
			if len(a) == 2 {
				return lockName{true, a[0].(int64)<<32 | a[1].(int64)&0xffffffff}
			}
			return lockName{false, a[0].(int64)}
		}
		for name, until := range map[string]int{"advisory_lock": forSession, "advisory_xact_lock": forTransaction} {
			m.Add("pg_"+name, args, "void", func(e *builtin.Env, a []any) (any, error) {
				_, err := sessionOf(e).db.locks.take(sessionOf(e).ctx, sessionOf(e), named(a), until, true)
				return "", err
			}).Wild = true
			m.Add("pg_try_"+name, args, "boolean", func(e *builtin.Env, a []any) (any, error) {
				return sessionOf(e).db.locks.take(sessionOf(e).ctx, sessionOf(e), named(a), until, false)
			}).Wild = true
		}
		m.Add("pg_advisory_unlock", args, "boolean", func(e *builtin.Env, a []any) (any, error) {
			had := sessionOf(e).db.locks.free(sessionOf(e), named(a))
			if !had {
				sessionOf(e).warn("01000", "you don't own a lock of type ExclusiveLock")
			}
			return had, nil
		}).Wild = true
	}
	m.Add("pg_advisory_unlock_all", "", "void", func(e *builtin.Env, _ []any) (any, error) {
		sessionOf(e).db.locks.freeAll(sessionOf(e))
		return "", nil
	}).Wild = true
}
