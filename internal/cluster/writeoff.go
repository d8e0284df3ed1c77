package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
)

var _ datakeys.Gatherer = (*replica)(nil)

// GatherKeys implements [datakeys.Gatherer]. A majority is not enough: after a loss, one node may have the last copy of a key.
func (r *replica) GatherKeys(ctx context.Context) error {
	n, v := r.shard.node, r.vault.Load()
	if v == nil {
		return errNotHere
	}
	if aside := n.salvage(v); len(aside) > 0 {
		return fmt.Errorf("%w: %w", base.ErrBusy, pendingAside(n.opts.Self.Name, aside)[0])
	}
	peers, err := r.shard.peers()
	if err != nil {
		return err
	}
	p, _, _ := n.directory.snapshot()
	for _, m := range p.Nodes {
		if !slices.Contains(peers, m.ID) {
			continue
		}
		complete, err := r.at(m.ID).pullKeys(ctx, v)
		if err == nil && !complete {
			err = errors.New("its keyring is damaged or still being built")
		}
		if err != nil {
			return fmt.Errorf("%w: node %q may have the keys (%v); start it or remove it from the cluster, and try again", base.ErrBusy, m.Name, err)
		}
	}
	return nil
}
