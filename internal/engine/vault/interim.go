package vault

import (
	"fmt"

	"graven/internal/format/state"
)

// A load with a memory budget keeps its changes in memory for up to a million puts, because it would have to read and
// hash pages again once they had become its ground. Writing the pages costs much less than that. So the load writes
// interim sets, which only a restart reads, and which spare it from repeating all those puts.

// interimSet is the state of the last interim set. It is guarded by compactor.keeping.
type interimSet struct {
	ground *state.Map // compactor.paged at that time
	puts   int        // on that ground
}

// writeInterim writes the newest settled state as an interim set, if one is due. The caller holds keeping.
func (c *compactor) writeInterim() error {
	view := c.settled.Load()
	if view == nil || !c.timesLoads() || !c.loading() || c.ledger.StateCondemned() || !c.standsOnPages(view.State()) {
		return nil
	}
	if ground := c.paged.Load(); ground != c.interim.ground {
		c.interim = interimSet{ground: ground}
	}
	m := view.State()
	if !c.restingSets().InterimDue(m.Weight(), m.Puts()-c.interim.puts) {
		return nil
	}
	c.interim.puts = m.Puts() // a set that fails is not retried
	c.ledger.Pages.Guard(c.vault.committer.crashFrom())
	if _, _, err := c.ledger.Pages.Write(m, view.Head().Size); err != nil {
		return c.ledger.Damaged(fmt.Errorf("state pages: %w", err))
	}
	return nil
}
