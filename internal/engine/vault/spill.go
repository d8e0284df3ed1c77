package vault

// With a memory budget, a vault spills its unfinished run when the vaults together hold too much for theirs.

// noteRun tells the budget what the vault holds for its run.
func (c *compactor) noteRun() {
	if c.share == nil {
		return
	}
	bytes := c.ledger.RunWeight()
	if bytes < c.unspilled.Load() {
		c.unspilled.Store(0)
	}
	c.share.HoldRun(bytes)
}

// spillDue reports whether the vault held too much when that was last noted.
func (c *compactor) spillDue() bool { return c.share != nil && c.share.RunDue(c.unspilled.Load()) }

// sealAndSpill makes the segments of the runs that have ended, and spills the next one if that is due. The caller holds
// keeping.
func (c *compactor) sealAndSpill() error {
	due := func() bool {
		c.noteRun()
		return c.spillDue()
	}
	if !due() && c.ledger.EndedRuns() == 0 {
		return nil
	}
	defer c.share.Turn()()
	defer c.noteRun()
	size := c.vault.Published()
	if err := c.ledger.SealRuns(size); err != nil || !due() {
		return err
	}
	if err := c.ledger.Spill(size, due); err != nil { // it only costs memory, and others report damage
		c.unspilled.Store(c.ledger.RunWeight())
		c.ledger.Options.Logger.Warn("the index of recent records stays in memory, above the budget; will retry after more writes", "vault", c.ledger.Name, "err", err)
	}
	return nil
}
