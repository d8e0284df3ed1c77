package sql

import (
	"context"
	"slices"
	"sync"

	"graven/sql/sqlstate"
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
	defer func() {
		s.insists = false
		s.unclaim()
	}()
	for n := 1; ; n++ {
		s.insists = plainTries <= n && n < plainTries+claimedTries
		if err := try(); !lost(err) || n == maxTries {
			return err
		}
	}
}

func lost(err error) bool { return sqlstate.Of(err) == sqlstate.SerializationFailure }

// claim is what a session wants others to leave alone until it has committed.
type claim struct {
	readSet
	ended chan struct{} // closed when it has
}

// claims are those of a database's sessions.
type claims struct {
	mu   sync.Mutex
	list []claim // guarded by mu: the oldest first
}

// place is where the claim of a session stands; behind all if it has none. The caller holds mu.
func (c *claims) place(s *Session) int {
	if s.claimed == nil {
		return len(c.list)
	}
	return slices.IndexFunc(c.list, func(o claim) bool { return o.ended == s.claimed })
}

// claim makes a claim, or changes the one that the session has, which keeps its place.
func (s *Session) claim(read readSet) {
	c := &s.db.claims
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.claimed == nil {
		s.claimed = make(chan struct{})
		c.list = append(c.list, claim{ended: s.claimed})
	}
	c.list[c.place(s)].readSet = read
}

// unclaim lets those go on who wait for the session.
func (s *Session) unclaim() {
	if s.claimed == nil {
		return
	}
	c := &s.db.claims
	c.mu.Lock()
	defer c.mu.Unlock()
	i := c.place(s)
	c.list = slices.Delete(c.list, i, i+1)
	close(s.claimed)
	s.claimed = nil
}

// giveWay waits for the claims that writes would break. Those that are younger than the session's own do not count, nor
// do those that are made meanwhile.
func (s *Session) giveWay(ctx context.Context, writes map[string]*write) error {
	c := &s.db.claims
	c.mu.Lock()
	before := slices.Clone(c.list[:c.place(s)])
	c.mu.Unlock()
	if before = slices.DeleteFunc(before, func(o claim) bool { return !o.meets(writes) }); len(before) == 0 {
		return nil
	}
	ctx, end := s.patience(ctx)
	defer end()
	for _, o := range slices.Backward(before) { // the youngest ends last, as a rule
		select {
		case <-o.ended:
		case <-ctx.Done():
			return ledgerError(context.Cause(ctx))
		}
	}
	return nil
}
