package sql

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/sql/builtin"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/util/fence"
)

// maxLocks bounds the advisory locks of a database.
const maxLocks = 10_000

// shareOfLocks is the part of them that one actor may have: one of so many.
const shareOfLocks = 4

// maxHeldLocks bounds the memory for the locks of one transaction.
const maxHeldLocks = 1 << 20

// lockNotAvailable is the code for NOWAIT and lock_timeout.
const lockNotAvailable = "55P03"

// patience bounds a wait for another session by lock_timeout.
func (s *Session) patience(ctx context.Context) (context.Context, context.CancelFunc) {
	if d := s.span("lock_timeout"); d > 0 {
		return context.WithTimeoutCause(ctx, d, sqlstate.New(lockNotAvailable, "canceling statement due to lock timeout"))
	}
	return ctx, func() {}
}

// beginWait is called before the session waits for a lock.
func (s *Session) beginWait(ctx context.Context) (context.Context, context.CancelFunc) {
	s.waited = true
	s.unclaim() // the holder may be waiting for that
	return s.patience(ctx)
}

// lock takes a lock of any kind for the session.
func (s *Session) lock(ctx context.Context, r locks.Request) (locks.Outcome, error) {
	if s.owner.Mark() >= maxHeldLocks {
		e := sqlstate.New(sqlstate.OutOfMemory, "the transaction holds %d locks, which is the limit", maxHeldLocks)
		e.Hint = "Run LOCK TABLE ... IN EXCLUSIVE MODE first, which makes row locks unnecessary."
		return locks.Busy, e
	}
	s.self() // pg_locks names the owner by its process ID
	r.Waiting, s.waited = s.waits, false
	outcome, err := s.locks.Acquire(ctx, s.owner, r)
	return outcome, s.lockError(ctx, err)
}

// lockError gives an error of the lock manager its SQL code.
func (s *Session) lockError(ctx context.Context, err error) error {
	switch {
	case err == nil:
	case errors.Is(err, locks.ErrSessionLost):
		e := sqlstate.New(sqlstate.Shutdown, "terminating connection because %v", err)
		e.Detail, e.Hint, err = lossDetail, "Connect again, and take the lock again.", e
	case errors.Is(err, fence.ErrLost):
		e := sqlstate.New(sqlstate.SerializationFailure, "could not serialize access because %v", err)
		e.Detail, e.Hint, e.Cause, err = lossDetail, "The transaction might succeed if retried.", err, e
	case errors.Is(err, locks.ErrDeadlock):
		e := sqlstate.New(sqlstate.Deadlock, "deadlock detected")
		e.Detail = "This transaction waits for a lock whose holder waits for this transaction, directly or through others."
		e.Hint, err = "Run the transaction again. Taking locks in the same order everywhere avoids deadlocks.", e
	case errors.Is(err, locks.ErrLimit):
		err = sqlstate.New(sqlstate.OutOfMemory, "the limit of %d advisory locks has been reached", maxLocks)
	case errors.Is(err, locks.ErrGroupLimit):
		err = sqlstate.New(sqlstate.OutOfMemory, "%q already holds %d advisory locks; release some", s.actor, maxLocks/shareOfLocks)
	case ctx.Err() != nil && !errors.As(err, new(*sqlstate.Error)):
		err = canceled(ctx)
	}
	return tables.LedgerError(err)
}

const lossDetail = "The vault's leader has changed, or this node has lost contact with it."

// unlock releases the locks that the transaction has taken since a mark.
func (s *Session) unlock(mark int) {
	if s.moved && s.owner.Mark() > mark {
		s.db.moves.Add(1)
	}
	if s.leader != nil && mark == 0 {
		s.leader.End(s.moved)
	}
	s.moved, s.strict = s.moved && mark > 0, s.strict && mark > 0
	if s.locks.Release(s.owner, mark); s.leader != nil {
		s.leader.Flush()
	}
}

// advisory names a lock by a number, or by a pair of them; the two kinds have nothing to do with each other. Advisory
// locks guard nothing in the ledger. They hold among the sessions of one database.
func advisory(numbers []any) locks.Name {
	return locks.Name{Kind: locks.Advisory, Key: fmt.Sprint(numbers...)}
}

func (s *Session) lockAdvisory(r locks.Request) (bool, error) {
	if s.db.opts.ReadOnly {
		return false, sqlstate.New(sqlstate.FeatureNotSupported, "advisory locks are not supported on a read-only database; take the lock on the server that accepts writes")
	}
	outcome, err := s.lock(s.ctx, r)
	return outcome != locks.Busy, err
}

func lockFunctions(m builtin.Registry) {
	for _, args := range []string{"bigint", "integer integer"} {
		for name, lasting := range map[string]bool{"advisory_lock": true, "advisory_xact_lock": false} {
			m.Add("pg_"+name, args, "void", func(e *builtin.Env, a []any) (any, error) {
				_, err := sessionOf(e).lockAdvisory(locks.Request{Name: advisory(a), Mode: locks.Exclusive, Lasting: lasting})
				return "", err
			}).Wild = true
			m.Add("pg_try_"+name, args, "boolean", func(e *builtin.Env, a []any) (any, error) {
				return sessionOf(e).lockAdvisory(locks.Request{Name: advisory(a), Mode: locks.Exclusive, Lasting: lasting, NoWait: true})
			}).Wild = true
		}
		m.Add("pg_advisory_unlock", args, "boolean", func(e *builtin.Env, a []any) (any, error) {
			s := sessionOf(e)
			had := s.locks.Free(s.owner, advisory(a), locks.Exclusive)
			if !had {
				s.warn("01000", "you don't own a lock of type ExclusiveLock")
			}
			return had, nil
		}).Wild = true
	}
	m.Add("pg_advisory_unlock_all", "", "void", func(e *builtin.Env, _ []any) (any, error) {
		sessionOf(e).locks.FreeAll(sessionOf(e).owner)
		return "", nil
	}).Wild = true
}
