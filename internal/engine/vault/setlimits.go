package vault

import (
	"time"

	"graven/internal/engine/pace"
)

// The state is written as a set of pages when its changes reach a limit. The limit is higher during a bulk load, and
// follows the store's memory budget if it has one.

// sets returns the limits of the state now.
func (c *compactor) sets() pace.Sets {
	if c.loading() {
		return c.loadingSets()
	}
	return c.restingSets()
}

func (c *compactor) restingSets() pace.Sets {
	limits := pace.Sets{Bytes: c.ledger.Options.StateBytes, Puts: c.ledger.Options.StatePuts}
	if c.share != nil {
		limits.Bytes = min(limits.Bytes, c.share.AtRest())
	}
	return limits
}

func (c *compactor) loadingSets() pace.Sets {
	if c.share != nil {
		return c.restingSets().LoadingWithin(c.share.Loading())
	}
	return c.restingSets().Loading()
}

// statePressure returns the bytes of changes at which writers wait for a set.
func (c *compactor) statePressure() int64 {
	if c.share != nil { // not less when a load ends, or the next write would wait for all of its set
		return max(c.loadingSets().Bytes*3/2, 2*c.restingSets().Bytes)
	}
	return c.sets().Bytes + c.ledger.Options.StateBytes
}

// loading reports whether a bulk load is under way. It lasts until its last group is published. With a budget, where
// an early set costs much more, it lasts until no large group has come for a further PublishEvery.
func (c *compactor) loading() bool {
	if c.timesLoads() {
		return c.bulkEnd.Load() > c.loadEnded.Load()
	}
	return c.bulkEnd.Load() > c.vault.Published()
}

func (c *compactor) timesLoads() bool {
	return c.share != nil && c.ledger.Host.After != nil && !c.ledger.Options.Scripted && !c.vault.following
}

// pauseWatch notices the end of a bulk load. It belongs to the goroutine of keepLoop.
type pauseWatch struct {
	end   uint64           // compactor.bulkEnd when the timer was set
	timer <-chan time.Time // nil: no load is under way
}

// renew sets the timer again if the load has continued.
func (w *pauseWatch) renew(c *compactor) {
	if end := c.bulkEnd.Load(); c.timesLoads() && end != w.end {
		w.end, w.timer = end, c.ledger.Host.After(c.ledger.Options.PublishEvery)
	}
}

// expire ends the load, unless a large group has come since the timer was set.
func (w *pauseWatch) expire(c *compactor) {
	c.loadEnded.Store(w.end)
	w.timer = nil
}

// noteChanges tells the budget what the newest state holds.
func (c *compactor) noteChanges() {
	if c.share != nil {
		c.share.Hold(c.ledger.View().State().Weight())
	}
}
