package cluster

// A mirror cannot record its removal, so the node that is asked judges the records of the decided checkpoint. The shard
// then decides that the mirror leaves, unless a push has come first. Step 3 of end.go follows, as for any vault.

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/removal"
)

// remove returns when the shard has decided that the mirror is removed. A dry run only judges.
func (m *mirrorCopy) remove(ctx context.Context, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	n := m.node
	s, head := n.decidedMirror(m.name)
	report, d, err := m.judgeRemoval(ctx, head, r)
	if err != nil || r.DryRun {
		return report, err
	}
	err = n.atLeader(ctx, s.id, func() error { return m.declareRemoval(ctx, d) }, func(peer groups.NodeID) error {
		return n.askMirror(ctx, peer, "remove", mirrorRequest{Head: head, Leave: d})
	})
	if err == nil {
		err = n.upToDate(ctx, s.id, s.await)
	}
	switch {
	case n.isRemoved(m.name):
		return report, nil
	case err != nil:
		return nil, fmt.Errorf("mirror %q: %w; repeat the removal to complete it: %w", m.name, base.ErrUnknown, err)
	}
	_ = n.store.CancelRemoval(m.name) // otherwise the next startup does it
	return nil, m.errPushedMeanwhile()
}

func (m *mirrorCopy) errPushedMeanwhile() error {
	return fmt.Errorf("mirror %q: %w: it was not removed, because a push is adding records; try again", m.name, base.ErrBusy)
}

// judgeRemoval applies the rules of a removal to a decided checkpoint.
func (m *mirrorCopy) judgeRemoval(ctx context.Context, head mirrorHead, r retention.RemoveRequest) (*retention.RemovalReport, *departed, error) {
	unlock, err := m.lock(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer unlock()
	own, err := m.open()
	switch {
	case err != nil:
		return nil, nil, err
	case m.node.isRemoved(m.name):
		return nil, nil, fmt.Errorf("vault %q: %w", m.name, base.ErrRemoved)
	case own == nil || m.headOf(own) != head:
		return nil, nil, m.errPushedMeanwhile()
	}
	report, err := removal.Record(ctx, m.node.store, own, r)
	if err != nil {
		return nil, nil, err
	}
	return report, &departed{Name: m.name, Vault: own.ID(), Size: head.Size, Removed: &report.End}, nil
}

// declareRemoval proposes the entry, as the leader.
func (m *mirrorCopy) declareRemoval(ctx context.Context, d *departed) error {
	if d == nil || d.Name != m.name || d.Removed == nil {
		return fmt.Errorf("%w: the request has no tombstone of mirror %q", base.ErrInvalid, m.name)
	}
	s, _ := m.node.decidedMirror(m.name)
	if s == nil && m.node.isRemoved(m.name) {
		return nil
	}
	if s == nil || s.leads.Load() == 0 {
		return fmt.Errorf("mirror %q: %w", m.name, base.ErrNotLeader)
	}
	return s.declare(ctx, s.leads.Load(), command{Leave: d})
}

// partMirror applies the entry. It changes nothing if a later checkpoint was decided, which may have a new hold.
func (s *shard) partMirror(d *departed) {
	if d.Removed != nil && s.mirror(d.Name).Size == d.Size {
		s.departs(d)
		s.forgetRemovedMirrors()
	}
}

// forgetRemovedMirrors drops the checkpoints of the mirrors that have left, and ends the waits for them.
func (s *shard) forgetRemovedMirrors() {
	s.mu.Lock()
	var removed []string
	for _, d := range s.left {
		if _, known := s.mirrors[d.Name]; known {
			removed = append(removed, d.Name)
			delete(s.mirrors, d.Name)
		}
	}
	s.mu.Unlock()
	for _, name := range removed {
		s.node.copyOf(name).wake()
	}
}

// mayBury judges this node's own copy, so that one faulty node cannot have all copies deleted. A copy that lacks the
// last checkpoint, or is damaged, cannot be judged. One that is ahead may have a hold from an unfinished push.
func (m *mirrorCopy) mayBury(d departed) error {
	own, err := m.open()
	if err != nil && !errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrRemoved) {
		return err
	}
	if own == nil || own.View().Size() < d.Size {
		return nil
	}
	if _, err := removal.Record(m.node.ctx, m.node.store, own, retention.RemoveRequest{DryRun: true}); err != nil {
		return fmt.Errorf("the shard has removed mirror %q, but this node keeps its copy while its records do not allow that: %w", m.name, err)
	}
	return nil
}
