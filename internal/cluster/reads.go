package cluster

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// Vault returns this node's replica of a vault, for reading: what it has applied so far, which may
// be behind. [base.ErrNoVault]: no vault has that name, or it belongs to another region.
// [base.ErrBusy]: the replica is on its way.
func (n *Node) Vault(_ context.Context, name string) (*vault.Vault, error) {
	if n.isMirror(name) {
		return n.copyOf(name).vault()
	}
	r, err := n.named(name)
	if err != nil {
		return nil, err
	}
	return r.signed()
}

// named finds the replica of a vault.
func (n *Node) named(name string) (*replica, error) {
	p, ok := n.directory.place(name)
	if !ok {
		return nil, fmt.Errorf("vault %q: %w", name, base.ErrNoVault)
	}
	s := n.shard(p.Shard)
	if s == nil {
		return nil, n.withoutShard(p)
	}
	r := s.named(name)
	if (r == nil || r.vault.Load() == nil) && n.isRemoved(name) {
		return nil, fmt.Errorf("vault %q: %w", name, base.ErrRemoved)
	}
	if r != nil {
		return r, nil
	}
	if s.mirror(name).Size > 0 {
		return nil, errMirror(name)
	}
	return nil, fmt.Errorf("vault %q: %w", name, errNotHere)
}

// Barrier returns when this node's replica of a vault shows everything that was acknowledged,
// anywhere, before Barrier was called. A read after it is linearizable.
func (n *Node) Barrier(ctx context.Context, name string) (v *vault.Vault, err error) {
	err = n.watchdog.guard(ctx, func(ctx context.Context) error {
		v, err = n.barrier(ctx, name)
		return err
	})
	return v, err
}

func (n *Node) barrier(ctx context.Context, name string) (*vault.Vault, error) {
	asked := n.host.Now()
	p, ok := n.directory.place(name)
	if !ok { // it may be so new that the directory has not come here yet
		read, err := n.readIndex(ctx, directoryGroup)
		if err == nil {
			err = n.directory.await(ctx, read)
		}
		if err != nil {
			return nil, fmt.Errorf("vault %q: %w", name, err)
		}
		p, _ = n.directory.place(name)
	}
	s := n.shard(p.Shard)
	if s != nil {
		read, err := n.readIndex(ctx, s.id)
		if err != nil {
			return nil, fmt.Errorf("vault %q: %w", name, err)
		}
		if err := s.await(ctx, read); err != nil {
			return nil, fmt.Errorf("vault %q: %w: this node has not caught up: %w", name, base.ErrBusy, err)
		}
	}
	var r *replica
	if s != nil {
		r = s.named(name) // not where the directory says by now: nobody has waited for that
	}
	if n.isMirror(name) {
		return n.readMirror(ctx, name, asked)
	}
	if r == nil {
		_, err := n.named(name)
		return nil, cmp.Or(err, fmt.Errorf("vault %q: %w", name, errNotHere))
	}
	v, err := r.filed(ctx)
	if err == nil {
		r.fresh.Store(&asked)
	}
	return v, err
}

// Recent returns this node's replica of a vault if it is known to show everything that was
// acknowledged until so long ago, and otherwise does what Barrier does. Age is measured by the clock
// of this node alone.
func (n *Node) Recent(ctx context.Context, name string, age time.Duration) (*vault.Vault, error) {
	if v := n.recentMirror(name, age); v != nil {
		return v, nil
	}
	if r, err := n.named(name); err == nil {
		at := r.fresh.Load()
		if v, err := r.signed(); err == nil && at != nil && n.host.Now().Sub(*at) <= age {
			return v, nil
		}
	}
	return n.Barrier(ctx, name)
}

// readIndex asks up to which entry of a group a linearizable read must see, until somebody knows.
func (n *Node) readIndex(ctx context.Context, g groups.GroupID) (uint64, error) {
	for {
		read, err := n.loop.readIndexWithin(ctx, g)
		if err != nil || !read.Lost {
			return read.Index, err
		}
		// No leader, or a new one.
		if err := n.pause(ctx, n.opts.Tick); err != nil {
			return 0, fmt.Errorf("%w: the group has no leader: %w", base.ErrBusy, err)
		}
	}
}

// filed returns the vault when it has filed all groups that count as applied.
func (r *replica) filed(ctx context.Context) (*vault.Vault, error) {
	v, err := r.signed()
	if err != nil {
		return nil, err
	}
	// A group of this node's own counts as applied when it is decided; the vault may still be
	// at it.
	if first := r.newest.Load(); first != 0 {
		if _, err := v.Await(ctx, first); err != nil {
			return nil, err
		}
	}
	return v, nil
}
