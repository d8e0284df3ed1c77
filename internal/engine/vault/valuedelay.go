package vault

import (
	"runtime"
	"time"
)

// A bulk load keeps several cores busy. If the machine has no more than that, the value index and the term index wait
// for the load to pause. Searches read the uncovered end of the log meanwhile, so the wait has a limit. After it, the
// indexes catch up in spite of the load.

const (
	loadCores      = 4
	maxValueDelays = 10 // times Options.PublishEvery
)

// valueDelay is that wait. It belongs to the goroutine of mergeLoop. A nil one never waits.
type valueDelay struct {
	compactor *compactor
	limit     <-chan time.Time // nil: no wait has begun, or it is over
	over      bool             // the limit has passed, and the indexes have not caught up since
}

// newValueDelay returns nil if the vault has no reason or no means to wait.
func (c *compactor) newValueDelay() *valueDelay {
	if !c.timesLoads() || runtime.GOMAXPROCS(0) >= loadCores {
		return nil
	}
	return &valueDelay{compactor: c}
}

// waits reports whether the indexes are to wait now.
func (d *valueDelay) waits() bool {
	if d == nil || d.over || !d.compactor.loading() {
		return false
	}
	if l := d.compactor.ledger; d.limit == nil {
		d.limit = l.Host.After(maxValueDelays * l.Options.PublishEvery)
	}
	return true
}

// expiry fires when a wait reaches its limit. The receiver then calls expire.
func (d *valueDelay) expiry() <-chan time.Time {
	if d == nil {
		return nil
	}
	return d.limit
}

func (d *valueDelay) expire() { d.limit, d.over = nil, true }

// caughtUp lets the next load begin a new wait.
func (d *valueDelay) caughtUp() {
	if d != nil {
		d.limit, d.over = nil, false
	}
}
