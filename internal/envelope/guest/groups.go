package guest

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/pace"
	"graven/internal/engine/vault"
	"graven/internal/envelope/wire"
	"graven/internal/util/syncx"
)

const (
	// maxGather is the longest that commits are held back for others to join them.
	maxGather = 2 * time.Millisecond
	// minShare is the smallest group that is worth overlapping. A group costs the guest as much as about ten commits.
	minShare = 16
)

// commit is a request on its way through the vault.
type commit struct {
	id      uint32
	request *wire.Commit
	staged  []vault.Content
	wait    func() (*vault.Receipt, error) // nil unless the vault has it
	reply   wire.Message
}

// group is commits that are given to the vault together, so that they share a sync and a signature.
type group struct {
	commits    []*commit
	ended      atomic.Bool
	began      time.Time
	dispatched time.Time // when it went to the disk; zero before, and without Calls
	alone      bool      // no group is built during its syncs, so they are blocking calls, which return sooner
}

// groups decides which commits go together. At most two groups run: one syncs while the next is built.
type groups struct {
	backlog []*commit // not given to the vault yet
	running []*group  // the oldest first
	rounds  pace.Rounds
	callers int       // how many commits were in the guest when the last group ended
	gather  time.Time // until when the backlog may wait for them to come back

	work    chan *group
	workers sync.WaitGroup
	started int           // workers; they stay, because growing a new stack is slow
	events  chan struct{} // buffered 1: a group has ended, or a slow call has begun

	clock atomic.Pointer[time.Time] // nil unless commits are running
}

// callBegan takes a slow call as the sign that the oldest group is built and goes to the disk.
func (s *server) callBegan() {
	if len(s.running) > 0 && s.running[0].dispatched.IsZero() {
		s.running[0].dispatched = s.Now()
	}
	syncx.Signal(s.events)
}

// admit starts the next group if it is due. Otherwise it returns how long to wait for more requests.
//
// Callers that write all the time come back right after their reply, and each group costs two syncs and
// a signature. So the backlog waits briefly for as many as there were. A lone caller never waits.
func (s *server) admit() (wait time.Duration) {
	share := pace.All
	if s.Calls != nil && s.callers >= 2*minShare {
		share = s.rounds.Share()
	}
	overlaps := len(s.running) == 1 && share != pace.All && !s.running[0].dispatched.IsZero()
	if len(s.backlog) == 0 || len(s.running) > 0 && !overlaps {
		return idleWait
	}
	now := s.Now()
	switch short := s.stop == nil && len(s.backlog) < min(share, s.callers-s.active()); {
	case short && overlaps:
		return idleWait // the running group ends first
	case short && now.Before(s.gather):
		return min(s.gather.Sub(now), maxGather)
	}
	n := min(share, len(s.backlog))
	g := &group{commits: s.backlog[:n:n], began: now, alone: share == pace.All}
	s.backlog, s.running = s.backlog[n:], append(s.running, g)
	s.clock.Store(&now)
	if s.Calls.allow(!g.alone); g.alone {
		s.commit(g.commits)
		g.ended.Store(true)
	} else {
		s.dispatch(g)
	}
	return 0
}

// active returns how many commits are in running groups.
func (s *server) active() (n int) {
	for _, g := range s.running {
		n += len(g.commits)
	}
	return n
}

// dispatch gives a group to a worker.
func (s *server) dispatch(g *group) {
	if s.started < len(s.running) {
		s.started++
		s.workers.Go(func() {
			for g := range s.work {
				s.commit(g.commits)
				g.ended.Store(true)
				syncx.Signal(s.events)
			}
		})
	}
	s.work <- g
}

// finish replies to the oldest group, and reports false if that has not ended.
func (s *server) finish() (ended bool, err error) {
	if len(s.running) == 0 || !s.running[0].ended.Load() {
		return false, nil
	}
	err = s.receive(0) // those who have waited meanwhile are callers too
	g, now := s.running[0], s.Now()
	s.callers, s.gather = s.active()+len(s.backlog), now.Add(min(now.Sub(g.began)/8, maxGather))
	if s.rounds.Begin(g.began); !g.dispatched.IsZero() {
		s.rounds.Added(len(g.commits), g.dispatched.Sub(g.began)/2) // pace expects half of the work
		s.rounds.Begin(g.dispatched)
	}
	s.rounds.End(now, s.callers)
	if s.running = s.running[1:]; len(s.running) == 0 {
		s.clock.Store(nil)
	}
	for _, c := range g.commits {
		s.reply(c.id, c.reply)
	}
	return true, err
}

// now is the vault's clock. It stands still while a group runs, so that the vault, which measures
// its own pace, does not split the group further.
//
// The vault reads the clock for every commit that it takes. That is where the previous group
// continues when its sync has ended.
func (s *server) now() time.Time {
	if s.Calls.resume() {
		runtime.Gosched()
	}
	if t := s.clock.Load(); t != nil {
		return *t
	}
	return s.Now()
}
