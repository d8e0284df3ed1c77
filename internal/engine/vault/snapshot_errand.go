package vault

import (
	"context"

	"graven/internal/engine/snapshot"
	"graven/internal/format/record"
)

// Errand is what the maker of a snapshot asks of the committer, by the same queue as
// any transaction: nobody waits for a snapshot, and a snapshot waits for one group.
// Exactly one of its fields before the results is set.
type Errand struct {
	Border   bool             // tell where the log stands between two groups
	end      []string         // begin new blocks in these classes
	flush    bool             // let what waits to be recorded go into a group, also if nobody writes
	Segments bool             // the same for index segments
	record   *record.Snapshot // write this record
	shared   bool             // make a snapshot in one group, as the leader of a cluster

	waited bool            // it was held until no other group was under way
	at     snapshot.Border // the result of border
}

// Ask does an errand. The error is that of [Vault.Commit].
func (c *committer) Ask(ctx context.Context, e *Errand) (*Receipt, error) {
	r := &Request{errand: e, Done: make(chan requestDone, 1)}
	if !c.ledger.Options.Scripted {
		return c.submit(ctx, r)
	}
	g := c.NewGroup() // the caller's goroutine is the committer
	c.Take(g, r)
	result := make(chan error, 1)
	if c.Dispatch(g, result) {
		c.Persisted(g, nil, <-result)
	}
	d := <-r.Done
	return d.Receipt, d.Err
}

// sequenceErrand gives an errand its place in a group.
func (c *committer) sequenceErrand(g *group, r *Request) error {
	if e := r.errand; c.vault.replica.shared != nil && (e.shared || len(e.end) > 0) {
		return c.sequenceShared(g, r)
	}
	seq := c.ledger.Tip.Next
	if r.errand.record != nil {
		mark := c.markOf(g)
		if err := c.add(g, r.errand.record); err != nil {
			c.backTo(g, mark)
			return err
		}
	}
	g.errands = append(g.errands, r.errand)
	g.waiting = append(g.waiting, waiter{r: r, seq: seq, time: c.ledger.Tip.Time})
	return nil
}

// atBorder does the errands that are about the border before a group, which is about
// to be persisted; the one before it is. The committer calls it, so nothing moves
// meanwhile.
func (c *committer) atBorder(g *group) {
	var at *snapshot.Border
	for _, e := range g.errands {
		for _, class := range e.end {
			c.ledger.Blocks.Advance(class)
		}
		if !e.Border {
			continue
		}
		if at == nil {
			at = new(snapshot.BorderOf(c.ledger, &g.before))
			// A crash from here on leaves blocks that end early. They are sealed by
			// the next settle, or if nothing was written behind them go on.
			for _, class := range c.ledger.Blocks.Classes() {
				c.ledger.Blocks.Advance(class)
			}
		}
		e.at = *at
	}
}

// mustRecord reports whether a group without records has to be written because
// somebody waits for the records of sealed blocks.
func (c *committer) mustRecord(g *group) bool {
	for _, e := range g.errands {
		if e.flush && c.vault.publisher.hasWaiting() || e.Segments && c.ledger.SegmentsWait() {
			return true
		}
	}
	return false
}
