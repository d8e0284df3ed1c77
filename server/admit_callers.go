package server

import (
	"sync"

	"golang.org/x/time/rate"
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
