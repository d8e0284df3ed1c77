package vault

import (
	"context"
	"errors"
	"maps"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/storage/fsx"
)

// SealBlocks ends the open blocks of some classes, and returns when their records are published. A replica asks
// its leader; the error is [base.ErrNotLeader] if that has not done it.
func (v *Vault) SealBlocks(ctx context.Context, classes []string) error {
	err := v.sealHere(ctx, classes)
	if errors.Is(err, base.ErrNotLeader) && v.replica.shared != nil {
		return v.replica.sealAtLeader(ctx, classes)
	}
	return err
}

func (v *Vault) sealHere(ctx context.Context, classes []string) error {
	for _, e := range []*Errand{{end: classes}, {flush: true}} {
		if _, err := v.committer.Ask(ctx, e); err != nil {
			return err
		}
		if err := errors.Join(v.publisher.Settle(), v.publisher.sealable()); err != nil {
			return err
		}
	}
	return nil
}

// refuseDisposed makes a replica refuse the values that a group disposes of, before it reports the group as applied.
func (c *committer) refuseDisposed(g *group) {
	if c.vault.replica.shared == nil || !g.after.Policy.Retains() || !ledger.Disposes(g.touched) {
		return
	}
	c.vault.publisher.disposalEnd.Store(g.after.Next)
	if err := c.ledger.RefuseDisposed(g.touched); err != nil {
		c.ledger.Options.Logger.Error("disposed values stay readable until their blocks are removed", "vault", c.ledger.Name, "err", err)
	}
}

// Dispose calls commit, which records disposals, and then removes the files of all disposed blocks, and their copies in
// the write-ahead log. It returns the files that stay. Writes may have to wait for the publisher, so this goroutine removes
// the files, and lets it run between two blocks.
func (v *Vault) Dispose(commit func()) (pending map[string]error, err error) {
	defer v.borrow(fsx.FullClaim)()
	v.publisher.disposing.Add(1)
	defer v.publisher.wake() // it may have skipped the disposal of another replica
	defer v.publisher.disposing.Add(-1)
	commit()
	if err := v.Publish(); err != nil {
		return nil, err
	}
	pending = map[string]error{}
	maps.Copy(pending, v.ledger.RetryDisposals(v.Published(), &v.publisher.settling))
	if err := v.committer.wipeDisposed(true); err != nil {
		pending["wal"] = err
	}
	return pending, nil
}
