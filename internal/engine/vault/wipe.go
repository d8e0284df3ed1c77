package vault

import (
	"errors"

	"graven/internal/wal"
)

// wipeDisposed removes from the vault's own write-ahead log the copies of values that were disposed of. Writes wait
// meanwhile. It returns at once unless a disposal was carried out since the last call, or again is set and there ever was one.
// The log of a cluster is not the vault's to overwrite.
func (c *committer) wipeDisposed(again bool) error {
	own, is := c.wal.(*wal.WAL)
	seq := c.ledger.LastDisposal()
	if !is || seq == 0 || seq <= c.wiped.Load() && !again {
		return nil
	}
	c.persisting.Lock()
	defer c.persisting.Unlock()
	if err := c.vault.publisher.Settle(); err != nil {
		return err
	}
	// The newest group is the only second copy of the log's end until a published checkpoint covers it.
	size := c.ledger.View().Size()
	if c.vault.Published() != size || c.vault.following && c.vault.publisher.shown != size {
		return errUnpublished
	}
	if err := own.Wipe(); err != nil {
		return c.vault.publisher.behind("overwriting the write-ahead log", err)
	}
	c.wiped.Store(max(seq, c.wiped.Load()))
	return nil
}

var errUnpublished = errors.New("its newest records are not published yet")

// tryWipe is wipeDisposed where nobody waits for the result. What fails is tried again at the next call.
func (c *committer) tryWipe() {
	if err := c.wipeDisposed(false); err != nil && !errors.Is(err, errUnpublished) {
		c.ledger.Options.Logger.Warn("disposed values may still be in the write-ahead log", "vault", c.ledger.Name, "err", err)
	}
}
