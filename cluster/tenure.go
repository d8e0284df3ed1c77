package cluster

import (
	"context"
	"fmt"
	"sync/atomic"

	"graven"
	"graven/cluster/groups"
)

// tenure is the time in which one open vault on this node decides the writes, within one term.
type tenure struct {
	vault *graven.Vault
	term  uint64
	ctx   context.Context
	end   context.CancelFunc
	pin   atomic.Pointer[func(string) func()]
}

// setTenure ends the present tenure if it is over, and begins the next one if this replica leads.
func (r *replica) setTenure(v *graven.Vault, term uint64) {
	leads := v != nil && term != 0 && !r.leaving
	if old := r.tenure.Load(); old != nil && old.ctx.Err() == nil {
		if leads && old.vault == v && old.term == term {
			return
		}
		old.end()
	}
	if leads {
		t := &tenure{vault: v, term: term}
		t.ctx, t.end = context.WithCancel(r.shard.node.ctx)
		r.tenure.Store(t)
	}
}

// HostLocks lets the caller grant locks for a vault that this node leads, until the returned context ends. On another
// node the error is [graven.ErrNotLeader].
//
// The vault calls pin when it orders a transaction with a fencing token. If pin returns nil, the transaction is refused.
// Otherwise unpin is called when it is decided. Neither may block.
func (n *Node) HostLocks(vault string, pin func(token string) (unpin func())) (context.Context, *graven.Vault, error) {
	r, err := n.named(vault)
	if err != nil {
		return nil, nil, err
	}
	t := r.tenure.Load()
	if t == nil || t.ctx.Err() != nil {
		return nil, nil, fmt.Errorf("vault %q: %w", vault, graven.ErrNotLeader)
	}
	t.pin.Store(&pin)
	return t.ctx, t.vault, nil
}

// Pin is called by the vault; see [Node.HostLocks].
func (r *replica) Pin(token string) (unpin func()) {
	if t := r.tenure.Load(); t != nil && t.pin.Load() != nil {
		return (*t.pin.Load())(token)
	}
	return nil
}

// WatchLeader returns the leader of a vault, and a context that ends when this node no longer regards it as the
// leader. The error is [graven.ErrBusy] if there is none.
func (n *Node) WatchLeader(vault string) (context.Context, groups.NodeID, error) {
	r, err := n.named(vault)
	if err != nil {
		return nil, 0, err
	}
	now := r.shard.reign.Load()
	if now == nil || now.leader == 0 {
		return nil, 0, fmt.Errorf("vault %q has no leader now: %w", vault, graven.ErrBusy)
	}
	return now.ctx, now.leader, nil
}
