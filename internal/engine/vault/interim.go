package vault

import (
	"fmt"

	"graven/internal/format/state"
)

// A load with a memory budget keeps its changes in memory for up to a million puts, because it would have to read and
// hash pages again once they had become its ground. Writing the pages costs much less than that. So the load writes
// interim sets, which only a restart reads, and which spare it from repeating all those puts.

// interimSet is the state of the last interim set.
type interimSet struct {
	ground *state.Map // compactor.paged at that time
	puts   int        // on that ground
}

// interimDue reports whether a state is worth an interim set.
func (c *compactor) interimDue(m state.Map) bool {
	if !c.timesLoads() || !c.loading() || c.ledger.StateCondemned() || !c.standsOnPages(m) {
		return false
	}
	puts := m.Puts()
	if last := c.interim.Load(); last != nil && last.ground == c.paged.Load() {
		puts -= last.puts
	}
	return c.restingSets().InterimDue(m.Weight(), puts)
}

// writeInterim writes the newest settled state as an interim set, if one is due. The caller holds keeping.
func (c *compactor) writeInterim() error {
	view := c.settled.Load()
	if view == nil || !c.interimDue(view.State()) {
		return nil
	}
	c.interim.Store(&interimSet{c.paged.Load(), view.State().Puts()}) // a set that fails is not retried
	c.ledger.Pages.Guard(c.vault.committer.crashFrom())
	if _, _, err := c.ledger.Pages.Write(view.State(), view.Head().Size); err != nil {
		return c.ledger.Damaged(fmt.Errorf("state pages: %w", err))
	}
	return nil
}
