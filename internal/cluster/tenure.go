package cluster

import (
	"context"
	"fmt"
	"sync/atomic"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// Locks is the table of locks that a leader keeps for one vault. [graven/internal/sql.DB] implements it.
type Locks interface {
	// PinLocks is called when the vault orders a transaction with a fencing token. If it returns nil, the transaction
	// is refused. Otherwise unpin is called when the transaction is decided. Neither may block.
	PinLocks(token string) (unpin func())
	// PauseLocks returns when nobody holds a lock, and grants none until resume is called. After an error, locks are
	// granted as before.
	PauseLocks(ctx context.Context) (resume func(), err error)
}

// tenure is the time in which one open vault on this node decides the writes, within one term.
type tenure struct {
	vault *vault.Vault
	term  uint64
	ctx   context.Context
	end   context.CancelFunc
	locks atomic.Pointer[Locks]
}

// setTenure ends the present tenure if it is over, and begins the next one if this replica leads.
func (r *replica) setTenure(v *vault.Vault, term uint64) {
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
// node the error is [base.ErrNotLeader], and during a handover [base.ErrBusy].
func (n *Node) HostLocks(vault string, locks Locks) (context.Context, *vault.Vault, error) {
	r, err := n.named(vault)
	if err != nil {
		return nil, nil, err
	}
	t := r.tenure.Load()
	if t == nil || t.ctx.Err() != nil {
		return nil, nil, fmt.Errorf("vault %q: %w", vault, base.ErrNotLeader)
	}
	// In this order, either pauseLocks finds the table, or this call finds the pause.
	if t.locks.Store(&locks); n.spreader.pausing.Load() == r.shard {
		return nil, nil, fmt.Errorf("vault %q: %w: its leader is handing over", vault, base.ErrBusy)
	}
	return t.ctx, t.vault, nil
}

// pauseLocks is [Locks.PauseLocks] for all vaults of the shard. One shard of a node may be paused at a time.
func (s *shard) pauseLocks(ctx context.Context) (resume func(), err error) {
	s.node.spreader.pausing.Store(s)
	var paused []func()
	resume = func() {
		for _, resumeOne := range paused {
			resumeOne()
		}
		s.node.spreader.pausing.Store(nil)
	}
	for _, r := range s.replicas() {
		t := r.tenure.Load()
		if t == nil || t.locks.Load() == nil {
			continue
		}
		resumeOne, err := (*t.locks.Load()).PauseLocks(ctx)
		if err != nil {
			resume()
			return nil, fmt.Errorf("vault %q: %w", r.name, err)
		}
		paused = append(paused, resumeOne)
	}
	return resume, nil
}

// Pin is called by the vault; see [Node.HostLocks].
func (r *replica) Pin(token string) (unpin func()) {
	if t := r.tenure.Load(); t != nil && t.locks.Load() != nil {
		return (*t.locks.Load()).PinLocks(token)
	}
	return nil
}

// WatchLeader returns the leader of a vault, and a context that ends when this node no longer regards it as the
// leader. The error is [base.ErrBusy] if there is none.
func (n *Node) WatchLeader(vault string) (context.Context, groups.NodeID, error) {
	r, err := n.named(vault)
	if err != nil {
		return nil, 0, err
	}
	now := r.shard.reign.Load()
	if now == nil || now.leader == 0 {
		return nil, 0, fmt.Errorf("vault %q has no leader now: %w", vault, base.ErrBusy)
	}
	return now.ctx, now.leader, nil
}
