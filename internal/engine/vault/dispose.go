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
