package ledger

import (
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/storage/block"
)

// OpenBlocks opens the vault's blocks, with the host's access to those that are evicted.
func (l *Ledger) OpenBlocks() (err error) {
	if l.Blocks, err = block.Open(l.Dir.Sub("blocks"), l.Genesis.Vault); err != nil {
		return err
	}
	l.Blocks.ShareHandles(l.Host.Handles)
	if l.Blocks.SetArchive(l.Host.Archive); l.Blocks.HasEvicted() && l.Host.Share != nil {
		return fmt.Errorf(`%w: a vault with evicted blocks cannot be a replica in a cluster; bring them back with "graven recall" first, `+
			`and values that a salvage has lost with "graven repair" before that`, base.ErrUnsupported)
	}
	return nil
}
