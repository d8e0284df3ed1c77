package server

import (
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/time/rate"

	"graven/internal/engine/base"
)

// callerTable tracks what each caller uses of the server. The zero value is ready, and it is safe
// for concurrent use.
type callerTable struct {
	bytes   callerCounts // of memory
	streams callerCounts
	watches callerCounts // streams of the health service

	mu sync.Mutex // guards the limiters
	// Credentials are bounded by the grants, and are kept apart so that a flood of addresses
	// cannot reset their limits.
	known map[caller]*rate.Limiter
	// Anonymous callers are kept in two generations. When recent is full it becomes older, and
	// the addresses that were only in older are forgotten.
	recent, older map[caller]*rate.Limiter
}

// generationSize is half the number of addresses whose rate is remembered.
const generationSize = 1 << 15

// limiter returns the token bucket of a caller, which holds one second of requests.
func (t *callerTable) limiter(who caller, perSecond float64) *rate.Limiter {
	t.mu.Lock()
	defer t.mu.Unlock()
	table := &t.known
	if !who.root && who.credential == "" {
		table = &t.recent
	}
	if l := (*table)[who]; l != nil {
		return l
	}
	l := t.older[who]
	if l == nil {
		l = rate.NewLimiter(rate.Limit(perSecond), max(1, int(min(perSecond, 1<<30))))
	}
	if table == &t.recent && len(t.recent) >= generationSize {
		t.recent, t.older = nil, t.recent
	}
	if *table == nil {
		*table = map[caller]*rate.Limiter{}
	}
	(*table)[who] = l
	return l
}

// callerCounts holds a number for each caller. It forgets those at zero, so its size is bounded by
// the requests in progress.
type callerCounts struct {
	mu sync.Mutex
	of map[caller]int64
}

// add adds n to a caller's number and returns the sum.
func (c *callerCounts) add(who caller, n int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n += c.of[who]; n == 0 {
		delete(c.of, who)
		return 0
	}
	if c.of == nil {
		c.of = map[caller]int64{}
	}
	c.of[who] = n
	return n
}

// enterStream counts a stream against the server's limit and against its caller's, until release is
// called.
func enterStream(all *atomic.Int64, allLimit int64, each *callerCounts, who caller, ownLimit int64) (release func(), err error) {
	total, own := all.Add(1), each.add(who, 1)
	release = func() {
		each.add(who, -1)
		all.Add(-1)
	}
	if total <= allLimit && own <= ownLimit {
		return release, nil
	}
	release()
	if own > ownLimit {
		total = own
	}
	return nil, fmt.Errorf("%w: %d streams are open, which is the limit", base.ErrBusy, total-1)
}

// watchingAddresses is how many addresses can each have maxWatch health watches at once.
const watchingAddresses = 16

// enterWatch counts a stream of the health service, which needs no credential, until release is called.
func (s *Server) enterWatch(who caller) (release func(), err error) {
	return enterStream(&s.watch, watchingAddresses*maxWatch, &s.callers.watches, who, maxWatch)
}
