package check

import (
	"math"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/util/cache"
)

// forSteps returns the memory for the steps under way before and after the replay.
func (c *checker) forSteps() int64 {
	if b := c.options.Budget; b != nil {
		return b.Bytes() / 8
	}
	return 64 << 20
}

// limitTables sets the table of a block aside that was just loaded, if those before it fill their share of the memory.
// The first two blocks of a class stay, because the two documents that genesis names are read before any mention.
func (c *checker) limitTables(rec record.Block) {
	const artifactBytes = 70
	writesIndex := c.keeps || c.live != nil || c.borrowed != nil // otherwise all tables end up in memory anyway
	if !writesIndex || rec.Number == nil {
		return
	}
	limit := c.options.StateBytes
	if b := c.options.Budget; b != nil {
		limit = b.Bytes() / 16
	}
	c.inTables += rec.Count
	if *rec.Number > 1 && c.inTables > uint64(limit/artifactBytes) {
		c.order.SetAside(rec)
	}
}

// replayCache returns the cache for the index and the state pages that the replay writes.
func (c *checker) replayCache() *cache.Pages {
	if c.options.SharedCache {
		return c.options.Budget.Pages()
	}
	return cache.NewPages(2 * c.options.StateBytes)
}

// lendMemory lets a replay hold as much of its state as a vault that is loading, until release is called. No restart
// repeats this replay, so only memory makes it write state pages.
func (c *checker) lendMemory(r *ledger.Replayer) (release func()) {
	if !r.Mend {
		return func() {}
	}
	r.Ledger.Options.StateBytes, r.Ledger.Options.StatePuts = c.options.StateBytes, math.MaxInt
	if c.options.Budget == nil {
		return func() {}
	}
	r.Share = c.options.Budget.Join(func() {}) // the replay asks for its limit at every commit
	return r.Share.Leave
}
