package vault

import (
	"runtime"
	"time"

	"graven/internal/engine/ledger"
)

// A bulk load keeps several cores busy. If the machine has no more than that, the value index and the term index wait
// for its end. Searches read the uncovered part of the log meanwhile, so the wait has two limits: a time, and as many ops
// as the vault indexes when it closes. At either limit, the indexes catch up in spite of the load.

const loadCores = 4

// These times are multiples of Options.PublishEvery.
const (
	loadGap       = 3 // a load may pause so long, as an index build does while it reads and sorts
	maxValueDelay = 30
)

// valueDelay is that wait. It belongs to the goroutine of mergeLoop. A nil one never waits.
type valueDelay struct {
	compactor *compactor
	covered   uint64           // compactor.bulkOps when the indexes last caught up
	seen      uint64           // compactor.bulkOps when gap was set
	gap       <-chan time.Time // nil: the load has ended
	limit     <-chan time.Time // nil: no wait has begun
	over      bool             // the time limit has passed, and the indexes have not caught up since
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
	if d == nil || d.over {
		return false
	}
	l, ops := d.compactor.ledger, d.compactor.bulkOps.Load()
	if ops-d.covered >= ledger.ValuesAtClose.Work {
		return false
	}
	if ops != d.seen {
		d.seen, d.gap = ops, l.Host.After(loadGap*l.Options.PublishEvery)
		if d.limit == nil {
			d.limit = l.Host.After(maxValueDelay * l.Options.PublishEvery)
		}
	}
	return d.gap != nil
}

// await returns true when there is more to merge or a wait ends, and false when done is closed.
func (d *valueDelay) await(sealed, done <-chan struct{}) bool {
	var gap, limit <-chan time.Time
	if d != nil {
		gap, limit = d.gap, d.limit
	}
	select {
	case <-sealed:
	case <-gap:
		d.gap = nil
	case <-limit:
		d.over = true
	case <-done:
		return false
	}
	return true
}

// caughtUp lets the next load begin a new wait.
func (d *valueDelay) caughtUp() {
	if d != nil {
		ops := d.compactor.bulkOps.Load()
		*d = valueDelay{compactor: d.compactor, covered: ops, seen: ops}
	}
}
