package cluster

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/layout"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
)

// leaderWithin is how long a push waits for a leader: longer than it takes to replace one.
const leaderWithin = 10 * time.Second

// MirrorNode returns the name of the node that takes pushes to a mirror now, and a context that ends when another one
// does. The mirror need not exist. The errors are those of [Node.Mirror].
func (n *Node) MirrorNode(ctx context.Context, mirror string) (node string, until context.Context, err error) {
	s, err := n.pushShard(ctx, mirror)
	if err != nil {
		return "", nil, pushError(err)
	}
	p, _, _ := n.directory.snapshot()
	if now := s.reign.Load(); now != nil {
		if m, known := findMember(p.Nodes, now.leader); known {
			return m.Name, now.ctx, nil
		}
	}
	return "", nil, fmt.Errorf("mirror %q has no leader now: %w", mirror, base.ErrBusy)
}

// Mirror returns a mirror in this node's region, like [delta.NewMirror]. It works only on the node that
// [Node.MirrorNode] names. ReadDelta succeeds when a majority has verified and stored the delta, and a [Node.Barrier] on
// any node shows it from then on.
//
// [base.ErrBusy] says that the sync should be repeated, perhaps on another node.
func (n *Node) Mirror(name string, o delta.Options) delta.Target { return pushTarget{n, name, o} }

type pushTarget struct {
	node    *Node
	name    string
	options delta.Options
}

// Position implements [delta.Target].
func (t pushTarget) Position(ctx context.Context) (delta.Position, error) {
	if err := base.CheckName(t.name); err != nil {
		return delta.Position{}, err
	}
	if _, _, err := t.node.copyOf(t.name).lead(ctx); err != nil {
		return delta.Position{}, pushError(err)
	}
	at, err := delta.NewMirror(t.node.store, t.name, t.options).Position(ctx)
	return at, pushError(err)
}

// ReadDelta implements [delta.Target].
func (t pushTarget) ReadDelta(ctx context.Context, r io.Reader) (report delta.Report, err error) {
	if err := base.CheckName(t.name); err != nil {
		return report, err
	}
	m := t.node.copyOf(t.name)
	s, _, err := m.lead(ctx)
	if err != nil {
		return delta.Report{Vault: t.name}, pushError(err)
	}
	leading, end := s.during(ctx, t.node.ID())
	defer end()
	// A read of r may block for minutes. Through a pipe, it does not keep the copy from following a new leader.
	from, to := io.Pipe()
	defer context.AfterFunc(leading, func() { to.CloseWithError(errLost) })()
	var head mirrorHead
	var received sync.WaitGroup
	received.Go(func() {
		report, head, err = t.receive(leading, m, from)
		from.Close()
	})
	_, cut := io.Copy(to, r)
	to.CloseWithError(cut)
	if received.Wait(); err == nil {
		err = m.offer(leading, head)
	}
	if err != nil && leading.Err() != nil && ctx.Err() == nil {
		err = errLost
	}
	return report, pushError(err)
}

// receive applies a delta to this node's copy, and returns the checkpoint that the copy has then.
func (t pushTarget) receive(ctx context.Context, m *mirrorCopy, r io.Reader) (delta.Report, mirrorHead, error) {
	unlock, err := m.lock(ctx)
	if err != nil {
		return delta.Report{Vault: t.name}, mirrorHead{}, err
	}
	defer unlock()
	report, err := delta.NewMirror(t.node.store, t.name, t.options).ReadDelta(ctx, r)
	own, openErr := m.open()
	if err = errors.Join(err, openErr); err != nil {
		return report, mirrorHead{}, err
	} else if own == nil {
		return report, mirrorHead{}, fmt.Errorf("%w: the delta did not complete a checkpoint", base.ErrInterrupted)
	}
	return report, m.headOf(own), nil
}

// pushError makes a change of leaders an error after which an edge tries again. A push is always safe to repeat.
func pushError(err error) error {
	if errors.Is(err, base.ErrNotLeader) || errors.Is(err, base.ErrUnknown) || errors.Is(err, base.ErrClosed) || errors.Is(err, groups.ErrBusy) {
		return fmt.Errorf("%w: %v", base.ErrBusy, err) //nolint:errorlint // a client does not repeat those kinds
	}
	return err
}

func errNoMirror(name string) error {
	return fmt.Errorf("%w: the cluster has a vault %q that is not a mirror; it was not changed", base.ErrVaultExists, name)
}

// lead returns the mirror's shard and the term in which this node leads it, once the copy has all that was decided.
func (m *mirrorCopy) lead(ctx context.Context) (s *shard, term uint64, err error) {
	if s, err = m.node.pushShard(ctx, m.name); err != nil {
		return nil, 0, err
	}
	if term = s.leads.Load(); term == 0 {
		return nil, 0, fmt.Errorf("mirror %q: %w", m.name, base.ErrNotLeader)
	}
	return s, term, m.catchUp(ctx)
}

// pushShard returns the shard whose leader takes pushes under a name, when this node has applied all that the shard has
// decided. A name enters the directory only when its first push is complete. Until then its hash picks the shard, so
// that every node finds what has arrived.
func (n *Node) pushShard(ctx context.Context, name string) (*shard, error) {
	if err := base.CheckName(name); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, leaderWithin)
	defer cancel()
	catchUp := func(g groups.GroupID, await func(context.Context, uint64) error) error {
		index, err := n.readIndex(ctx, g)
		if err == nil {
			err = await(ctx, index)
		}
		if err != nil {
			return fmt.Errorf("mirror %q: %w: this node has not caught up: %v", name, base.ErrBusy, err) //nolint:errorlint // the deadline is not the caller's
		}
		return nil
	}
	if _, placed := n.directory.place(name); !placed {
		if err := catchUp(directoryGroup, n.directory.await); err != nil {
			return nil, err
		}
	}
	p, placed := n.directory.place(name)
	if !placed {
		plan, _, _ := n.directory.snapshot()
		p = placement{Name: name, Region: n.region(&plan)}
		if ours := slices.DeleteFunc(plan.Shards, func(s layout.ShardPlan) bool { return s.Region != p.Region }); len(ours) > 0 {
			p.Shard = ours[crc32.ChecksumIEEE([]byte(name))%uint32(len(ours))].Group
		}
	}
	s := n.shard(p.Shard)
	if s == nil {
		return nil, n.withoutShard(p)
	}
	if err := catchUp(s.id, s.await); err != nil {
		return nil, err
	}
	if n.isRemoved(name) {
		return nil, errreason.NameRetired.Errorf("%w: a vault named %q was removed from this cluster, and its name cannot be used again", base.ErrVaultExists, name)
	}
	if p.Moves > 0 || s.carries(name) {
		return nil, errNoMirror(name)
	}
	return s, nil
}

func (s *shard) hasMirrors() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.mirrors) > 0
}

func sameVoters(a, b groups.Members) bool {
	return slices.Equal(a.Voters, b.Voters) && slices.Equal(a.Outgoing, b.Outgoing)
}
