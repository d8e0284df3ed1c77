package vault

import (
	"context"
	"errors"
)

// SealBlocks ends the open blocks of some classes, and returns when their records are published.
func (v *Vault) SealBlocks(ctx context.Context, classes []string) error {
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

// Dispose calls commit, which records disposals, and then removes the files of all disposed blocks. It returns those that
// stay. Writes may have to wait for the publisher, so this goroutine removes the files, and lets it run between two blocks.
func (v *Vault) Dispose(commit func()) (pending map[string]error, err error) {
	v.publisher.disposing.Add(1)
	defer v.publisher.wake() // it may have skipped the disposal of another replica
	defer v.publisher.disposing.Add(-1)
	commit()
	if err := v.Publish(); err != nil {
		return nil, err
	}
	return v.ledger.RetryDisposals(v.Published(), &v.publisher.settling), nil
}
