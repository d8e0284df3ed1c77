package cluster

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// A vault moves to another shard of its region in steps. Whoever dies in between, another node goes
// on, because each step follows from what was decided before:
//
//  1. the directory says where the vault is to go (placement.To);
//  2. the leader of its shard lets it rest, and the shard decides that it leaves, with so many records;
//  3. every node, when it comes to that entry, settles the vault and closes it;
//  4. the directory says that the vault belongs to the other shard, with so many records;
//  5. that shard takes it in, like one that a single machine had, and every node cuts the log of the
//     shard behind that entry before anybody writes.
//
// After a restart both logs may speak of the vault, and it must be clear who has it. That is what the
// cut is for: what a log says where it begins was so on this disk, while its entries may not have been
// applied. So the shard whose log begins with more moves has it, and for the other one it is history.
//
// Nor may an entry that comes late bring back what has left since: so the moves are counted, and a
// shard remembers those that have left it.

// departed is a vault that has left a shard.
type departed struct {
	Name  string         `json:"name"`
	Vault record.VaultID `json:"vault"`
	Size  uint64         `json:"size"`  // records that it had
	Moves uint64         `json:"moves"` // how often it had moved before
	// Removed is the tombstone of a vault that goes to no other shard. See end.go.
	Removed *retention.End `json:"removed,omitempty"`
}

// MoveVault lets another shard of its region, which is the group of that number, carry a vault, and
// returns when this node has it there. Writers wait a moment.
func (n *Node) MoveVault(ctx context.Context, name string, group uint64) error {
	to := groups.GroupID(group)
	if err := n.upToDate(ctx, directoryGroup, n.directory.await); err != nil {
		return err
	}
	p, ok := n.directory.place(name)
	if !ok {
		return fmt.Errorf("vault %q: %w", name, base.ErrNoVault)
	}
	if err := n.refuseMirror(ctx, p); err != nil {
		return err
	}
	if n.isRemoved(name) {
		return fmt.Errorf("vault %q: %w", name, base.ErrRemoved)
	}
	if (p.Shard != to || p.To != 0) && p.To != to {
		if err := n.tell(ctx, directoryCommand{Move: &placement{Name: name, To: to}}); err != nil {
			return err
		}
		switch p, _ = n.directory.place(name); {
		case p.Shard == to && p.To == 0 || p.To == to:
		case p.To != 0:
			return fmt.Errorf("vault %q: %w: it is being moved to group %d; wait for the move to finish", name, base.ErrBusy, p.To)
		default:
			return fmt.Errorf("vault %q: %w: its region has no group %d that can hold vaults; %w lists the groups", name, base.ErrInvalid, to, notice.Run("graven cluster status"))
		}
	}
	for {
		if p, _ = n.directory.place(name); p.Shard == to && p.To == 0 {
			if s := n.shard(to); s == nil || s.named(name) != nil {
				return nil
			}
		}
		if n.isRemoved(name) {
			return fmt.Errorf("vault %q: %w", name, base.ErrRemoved)
		}
		if err := n.pause(ctx, n.opts.Tick); err != nil {
			return fmt.Errorf("vault %q: %w: it is being moved to group %d, and the move will continue: %w", name, base.ErrBusy, to, err)
		}
	}
}

// moveVaults goes on with all moves out of the shards that this node leads.
func (n *Node) moveVaults(p *plan) {
	n.removeVaults()
	for _, v := range p.Vaults {
		s := n.shard(v.Shard)
		if v.To == 0 || s == nil || s.leads.Load() == 0 {
			continue
		}
		if r := s.named(v.Name); r != nil {
			if r.moves == v.Moves { // else the plan is old
				s.queue.put(item{do: func() { s.sendOff(r) }})
			}
			continue
		}
		if d, ok := s.departure(v.Name); ok && d.Moves == v.Moves && d.Removed == nil {
			if _, told := n.telling.LoadOrStore(v.Name, true); !told {
				n.work.Go(func() {
					defer n.telling.Delete(v.Name)
					n.tellLeft(d)
				})
			}
		}
	}
}

// tellLeft lets the directory know that a vault has left its shard, and offers it to the next one.
func (n *Node) tellLeft(d departed) {
	err := n.tell(n.ctx, directoryCommand{Left: &placement{Name: d.Name, Moves: d.Moves, Size: d.Size}})
	if err != nil {
		n.complain("cannot tell the cluster directory that a vault has left its shard", err)
		return
	}
	n.takeIn([]string{d.Name})
}

// departure says how a vault left the shard, if it has and is not back.
func (s *shard) departure(name string) (departed, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, d := range s.left {
		if d.Name == name {
			return d, true
		}
	}
	return departed{}, false
}

// sendOff lets a vault rest, and the shard decide that it leaves. Nothing that the vault has under way
// may come behind that decision.
func (s *shard) sendOff(r *replica) {
	v, term := r.vault.Load(), s.leads.Load()
	if v == nil || term == 0 || r.held.Load() || r.leaving { // it is tried again
		return
	}
	r.leaving = true
	r.lead(term) // and so it decides nothing more
	s.node.work.Go(func() {
		d := departed{Name: r.name, Vault: r.id, Moves: r.moves}
		err := v.Rest()
		if d.Size = v.View().Size(); err == nil && d.Size <= r.newest.Load() {
			err = fmt.Errorf("vault %q has not applied all committed records: %w", r.name, base.ErrBusy)
		}
		if err == nil && v.Removed() {
			d.Removed, err = v.End()
		}
		if err == nil {
			err = s.declare(s.node.ctx, term, command{Leave: &d})
		}
		if err == nil {
			if d.Removed == nil {
				s.node.tellLeft(d)
			}
			return
		}
		s.node.complain("cannot move a vault out of its shard", err)
		s.queue.put(item{do: func() {
			r.leaving = false
			r.lead(s.leads.Load())
		}})
	})
}

// part lets go of a vault that leaves the shard.
func (s *shard) part(d *departed) {
	s.mu.RLock()
	r := s.vaults[d.Vault]
	s.mu.RUnlock()
	if r == nil || r.moves != d.Moves {
		return // it was said twice
	}
	s.node.hasMoved(d.Vault, d.Moves+1)
	if r.shadow {
		s.forget(r)
		s.departs(d)
		return
	}
	s.settled(func() bool { // soon nothing but its own files has what is in them
		v := r.vault.Load()
		groups, _ := r.Pending()
		return v != nil && v.View().Size() >= d.Size && groups == 0 || v == nil && d.Removed != nil
	})
	if v := r.vault.Load(); v != nil && d.Removed != nil && !v.Removed() && s.node.ctx.Err() == nil {
		s.node.opts.Logger.Error("the shard has removed a vault whose records do not allow that, so its replica is kept under aside/", "vault", r.name)
		s.insist("keep a replica", func() error {
			_, err := s.retire(r)
			return err
		})
	}
	s.insist("close a vault that is leaving its shard", func() error { return s.release(r) })
	if s.node.ctx.Err() != nil {
		return
	}
	r.gone.Store(true)
	s.departs(d)
	s.forget(r)
}

func (s *shard) departs(d *departed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = append(s.left, *d)
}

// forget takes a replica out of the shard. From now on another one of this node may have the vault.
func (s *shard) forget(r *replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.vaults, r.id)
	delete(s.names, r.name)
}

// settled lets all vaults of the shard settle, until enough says that it is enough. The shard does
// nothing else meanwhile, so a vault that is damaged is made again here.
func (s *shard) settled(enough func() bool) {
	for s.node.ctx.Err() == nil && !enough() {
		for _, r := range s.replicas() {
			s.mend(r)
			if v := r.vault.Load(); v != nil {
				v.Settle()
			}
		}
		_ = s.node.pause(s.node.ctx, s.node.opts.Tick) // the loop looks whether the node has ended
	}
}

// cutNow cuts the log behind an entry that was applied, and returns when that is on the disk.
func (s *shard) cutNow(index uint64) {
	s.settled(func() bool {
		s.cutLog()
		return s.cut >= index
	})
	// The loop does this after the turn that has written the cut.
	if s.node.loop.ask(func(*groups.Host) error { return s.node.loop.dead }) != nil {
		<-s.node.ctx.Done() // it is not there, and nothing may rest on it
	}
}

// countMoves takes in what a shard says of itself where its log begins.
func (n *Node) countMoves(has contents) {
	for _, c := range has.Vaults {
		if err := n.noteTombstone(c.Name, c.Vault); err != nil {
			n.complain("cannot read the tombstone of a vault", err)
		}
		n.hasMoved(c.Vault, c.Moves)
	}
	for _, d := range has.Left {
		n.hasMoved(d.Vault, d.Moves+1)
	}
}

// hasMoved notes how often a vault has moved. It returns false if it has moved more often: then what
// is said of it is history.
func (n *Node) hasMoved(id record.VaultID, moves uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if moves < n.moves[id] {
		return false
	}
	n.moves[id] = moves
	return true
}

// receive makes a vault known to the shard that came later than the shard itself, when no other one of
// this node has it any more. Where the log of this shard is behind that of another one, it tells of a
// vault that has moved on since: then the replica is a shadow, until the log comes to that too.
func (s *shard) receive(name string, id record.VaultID, moves, size uint64) *replica {
	r := &replica{shard: s, name: name, id: id, moves: moves, least: size}
	n := s.node
	s.insist("receive a vault from another group", func() error {
		if err := errors.Join(s.recall(id), n.noteTombstone(name, id)); err != nil {
			return err
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		if r.shadow = moves < n.moves[id]; !r.shadow {
			if other := n.carried(id); other != nil {
				return fmt.Errorf("vault %q is still in group %d: %w", name, other.shard.id, base.ErrBusy)
			}
			if n.lent[id] != nil {
				return fmt.Errorf("vault %q is between groups and was opened for reading again: %w", name, base.ErrBusy)
			}
			n.moves[id] = moves
		}
		s.add(r)
		return nil
	})
	return r
}

// lend opens a vault that is between two groups, and lacks something here, for peers that lack more:
// somewhere one of them may have the rest in its log, and wait for what comes before that.
func (s *shard) lend(ctx context.Context, name string) {
	n := s.node
	id, err := n.store.VaultID(name)
	if err != nil {
		return // it was not there for long
	}
	r := &replica{shard: s, name: name, id: id}
	n.mu.Lock()
	other := n.carried(id)
	if other == nil {
		n.lent[id] = r
	}
	n.mu.Unlock()
	if other != nil {
		return // a shard has it by now
	}
	if _, err := s.open(ctx, r); err != nil {
		n.complain("cannot read a vault that is moving between groups", err)
	}
}

// recall ends that.
func (s *shard) recall(id record.VaultID) error {
	n := s.node
	n.mu.Lock()
	r := n.lent[id]
	delete(n.lent, id)
	n.mu.Unlock()
	if r == nil {
		return nil
	}
	return s.release(r)
}

// carried is the replica that a shard of this node has of a vault; nil: none has one. The caller holds
// n.mu.
func (n *Node) carried(id record.VaultID) *replica {
	for _, s := range n.shards {
		s.mu.RLock()
		r := s.vaults[id]
		s.mu.RUnlock()
		if r != nil && !r.shadow {
			return r
		}
	}
	return nil
}
