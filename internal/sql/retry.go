package sql

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/util/fence"
)

// How often a transaction is tried: as anybody else's, then with a claim, and in all.
const (
	plainTries   = 3
	claimedTries = 8
	maxTries     = 1000
)

// Retry calls try, which makes a whole transaction, until its error is not of code 40001, at most 1,000 times. If it
// keeps losing, commits of other sessions that would be in its way wait for it (decision 0034); so try must not wait
// for a client before it has committed. Inside of a transaction there is one try.
func (s *Session) Retry(try func() error) error {
	if s.txn != nil {
		return try()
	}
	defer func(before bool) {
		s.insists, s.retries = false, before
		s.unclaim()
	}(s.retries)
	s.largeTries, s.retries = 0, true
	for n := 1; ; n++ {
		s.insists = plainTries <= n && n < plainTries+claimedTries
		err := try()
		if errors.Is(err, fence.ErrLost) && s.txn == nil {
			s.unlock(0)
		}
		if !lost(err) || n == maxTries || s.largeTries >= plainTries { // a large try is slow, and may leave rows in the ledger
			return err
		}
	}
}

func lost(err error) bool { return sqlstate.Of(err) == sqlstate.SerializationFailure }

// claimLife is how long a claim holds others up at most, whatever its owner does.
const claimLife = 10 * time.Second

// claim is what a session wants others to leave alone until it has committed, as its last try has shown.
type claim struct {
	owner  *Session
	reads  tables.ReadSet
	writes []string
	ended  <-chan struct{}
}

// claims are those of a database's sessions.
type claims struct {
	life time.Duration // claimLife, except in tests
	mu   sync.Mutex
	list []claim // guarded by mu: the oldest first
}

// place is where the claim of a session stands; behind all if it has none. The caller holds mu.
func (c *claims) place(s *Session) int {
	if s.endClaim == nil {
		return len(c.list)
	}
	return slices.IndexFunc(c.list, func(o claim) bool { return o.owner == s })
}

// claim claims what a try has read; a claim that the session has keeps its place and its end. Then it waits for those
// who were first and will change any of that: until they have, another try is in vain.
func (s *Session) claim(ctx context.Context, r *tables.Reader) error {
	reads, writes := r.ReadSet(), r.Own(nil, nil)
	c := &s.db.claims
	c.mu.Lock()
	i := c.place(s)
	if s.endClaim == nil {
		life, end := context.WithTimeout(ctx, c.life)
		s.endClaim, c.list = end, append(c.list, claim{owner: s, ended: life.Done()})
	}
	c.list[i].reads, c.list[i].writes = reads, writes
	c.mu.Unlock()
	return s.giveWay(ctx, func(o claim) bool { return reads.Meets(slices.Values(o.writes)) })
}

// unclaim lets those go on who wait for the session.
func (s *Session) unclaim() {
	if s.endClaim == nil {
		return
	}
	c := &s.db.claims
	c.mu.Lock()
	defer c.mu.Unlock()
	i := c.place(s)
	c.list = slices.Delete(c.list, i, i+1)
	s.endClaim()
	s.endClaim = nil
}

// giveWay waits for the end of some claims. Those that are younger than the session's own do not count, nor do those
// that are made meanwhile.
func (s *Session) giveWay(ctx context.Context, to func(claim) bool) error {
	c := &s.db.claims
	c.mu.Lock()
	before := slices.Clone(c.list[:c.place(s)])
	c.mu.Unlock()
	if before = slices.DeleteFunc(before, func(o claim) bool { return !to(o) }); len(before) == 0 {
		return nil
	}
	wait, end := s.patience(ctx)
	defer end()
	for _, o := range slices.Backward(before) { // the youngest ends last, as a rule
		select {
		case <-o.ended:
		case <-wait.Done():
			if ctx.Err() != nil {
				return canceled(ctx)
			}
			return context.Cause(wait)
		}
	}
	return nil
}
