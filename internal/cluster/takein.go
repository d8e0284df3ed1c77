package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
)

// A store that one machine had alone may hold vaults when its node joins a cluster. The cluster
// takes them in: the vault is decided like a new one, with the size that it has, and the other
// nodes read it from this one. Until a majority has it, nobody may write to it: what is
// acknowledged afterwards must not rest on records that one disk has.

// takenText is a vault that is to be taken in, on its way to the leader of its shard.
type takenText struct {
	foundingText
	Size  uint64 `json:"size"`
	Moves uint64 `json:"moves,omitempty"`
}

// looseVaults are those of the store that no shard of this node carries as far as it knows, but
// for those that the cluster does not want.
func (n *Node) looseVaults(ctx context.Context) (loose []string, err error) {
	names, err := n.store.Vaults(ctx)
	names = slices.DeleteFunc(n.withoutMirrors(names), n.isRemoved)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, name := range names {
		known := n.unwanted[name]
		for _, s := range n.shards {
			known = known || s.named(name) != nil
		}
		if !known {
			loose = append(loose, name)
		}
	}
	return loose, err
}

// takeIn offers the vaults of this store that no shard carries. What cannot be taken in stays as
// it is, and is named in the log.
func (n *Node) takeIn(names []string) {
	for _, name := range names {
		err := n.offer(n.ctx, name)
		if err == nil || n.ctx.Err() != nil || tryAgain(err) || errors.Is(err, base.ErrUnknown) {
			continue // the steward comes again
		}
		n.opts.Logger.Error("a vault in this store could not be added to the cluster and is not served", "vault", name, "err", err)
		n.mu.Lock()
		n.unwanted[name] = true
		n.mu.Unlock()
	}
}

func (n *Node) offer(ctx context.Context, name string) error {
	// It may be known already, by entries that this node has not come to yet.
	if err := n.upToDate(ctx, directoryGroup, n.directory.await); err != nil {
		return err
	}
	p, ok := n.directory.place(name)
	if !ok {
		if err := n.tell(ctx, directoryCommand{Place: &placement{Name: name, Region: n.opts.Self.Region}}); err != nil {
			return err
		}
		p, ok = n.directory.place(name)
	}
	s := n.shard(p.Shard)
	if ok && s == nil && p.Region == n.opts.Self.Region {
		return fmt.Errorf("shard %d has not started yet: %w", p.Shard, base.ErrBusy)
	}
	if s == nil {
		return fmt.Errorf("%w: the cluster has a vault of that name, in region %q", base.ErrConflict, p.Region)
	}
	if err := n.upToDate(ctx, s.id, s.await); err != nil {
		return err
	}
	if s.named(name) != nil || n.isRemoved(name) { // the copy of a removed vault is about to be deleted
		return nil
	}
	if d, left := s.departure(name); left && d.Moves == p.Moves {
		return fmt.Errorf("vault %q is being moved to group %d: %w", name, p.To, base.ErrBusy)
	}
	f, size, err := n.store.FoundedIf(ctx, name, func(v *vault.Vault) error {
		if p.Moves > 0 { // the members have it already
			return nil
		}
		return n.admitVault(ctx, v)
	})
	if err != nil {
		return err
	}
	if p.Moves > 0 && size != p.Size { // it lacks some, or it was elsewhere meanwhile
		s.lend(ctx, name)
		return fmt.Errorf("vault %q has %d records here, but had %d when it left its last group: %w", name, size, p.Size, base.ErrBusy)
	}
	text, err := json.Marshal(takenText{foundingText{*f, f.Keys.Log, f.Keys.Cosigner}, size, p.Moves})
	if err != nil {
		return err
	}
	return n.atLeader(ctx, s.id, func() error { return s.decide(ctx, f, size, p.Moves) }, func(peer groups.NodeID) error {
		body, _, err := n.request(ctx, peer, http.MethodPost, fmt.Sprintf("/shards/%d/taken", s.id), nil, bytes.NewReader(text))
		if err != nil {
			return repeatable(err)
		}
		return body.Close()
	})
}

// upToDate waits until this node has applied what was decided in a group until now.
func (n *Node) upToDate(ctx context.Context, g groups.GroupID, await func(ctx context.Context, index uint64) error) error {
	read, err := n.loop.readIndex(g)
	if err != nil {
		return err
	}
	if read.Lost {
		return fmt.Errorf("group %d has no leader: %w", g, base.ErrBusy)
	}
	return await(ctx, read.Index)
}

func (n *Node) serveTaken(_ http.ResponseWriter, r *http.Request) error {
	s, err := n.shardNamed(r.PathValue("shard"))
	if err != nil {
		return err
	}
	var t takenText
	if err := json.NewDecoder(io.LimitReader(r.Body, 1<<20)).Decode(&t); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	t.Keys = proof.Keys{Log: t.Log, Cosigner: t.Cosigner}
	return s.decide(r.Context(), &t.Founding, t.Size, t.Moves)
}

// sizeOf asks a peer how many records it has of a vault.
func (e *elder) sizeOf(ctx context.Context) (size uint64, err error) {
	return size, e.node.getJSON(ctx, e.peer, e.path("size"), nil, &size)
}

func serveSize(v *vault.Vault, w http.ResponseWriter, _ *http.Request) error {
	return json.NewEncoder(w).Encode(v.View().Size())
}

// takeIn reads a vault from the one node that has it, which may take long, or never end: that node can
// die. So the shard goes on without it. Nobody writes to the vault until a majority has it; what was
// decided of it before this node has it too stays in the log, and is applied in the end.
func (s *shard) takeIn(r *replica, read func(r *replica) error) {
	r.held.Store(true)
	r.coming = true
	r.vault.Store(nil)
	// The vault itself finds r as its log, while nobody else sees that it is there.
	unseen := &replica{shard: s, name: r.name, id: r.id, genesis: r.genesis}
	unseen.held.Store(true)
	s.node.work.Go(func() {
		s.insist("add a vault to the cluster", func() error { return read(unseen) })
		s.queue.put(item{do: func() {
			v := unseen.vault.Load()
			if v == nil || s.named(r.name) != r {
				return // the node ends, or the shard has begun anew behind it
			}
			s.finishTakeIn(r, v)
			s.holdBack(r)
			if err := s.node.dir.Discard("keys/" + r.id.String()); err != nil {
				s.node.complain("cannot remove the temporary copy of a new vault's keys", err)
			}
		}})
	})
}

// finishTakeIn applies the groups that were decided while a vault was copied or opened, and serves it. The log comes
// before the peers, because after a crash of all nodes every peer has passed over the same groups.
func (s *shard) finishTakeIn(r *replica, v *vault.Vault) {
	r.coming, r.skipped = false, 0
	r.open.Store(v)
	newest := r.newest.Load()
	if v.View().Size() > newest {
		r.serve(v)
		return
	}
	s.insist("catch up a vault that was added to the cluster", func() error {
		v, err := s.open(s.node.ctx, r)
		if err == nil {
			err = s.replayLog(r, v, s.applied.Load())
		}
		if err == nil && v.View().Size() > newest {
			r.serve(v)
			return nil
		}
		if errors.Is(err, base.ErrPoisoned) { // it must be opened again before the next try
			return errors.Join(err, s.release(r))
		}
		// The log may begin after the end of this copy.
		if _, fetchErr := s.fetch(r, newest+1); fetchErr != nil {
			return errors.Join(err, fetchErr)
		}
		return nil
	})
}

// holdBack lets a vault that is held be written once a majority has its first records.
func (s *shard) holdBack(r *replica) {
	s.node.work.Go(func() {
		s.insist("replicate an added vault to a majority of nodes", func() error {
			if r.gone.Load() {
				return nil
			}
			return s.node.majority(s.node.ctx, s.id, func(ctx context.Context, peer groups.NodeID) error {
				has, err := (&elder{node: s.node, peer: peer, vault: r.id}).sizeOf(ctx)
				if err == nil && has < r.least {
					err = fmt.Errorf("node %d has %d of %d records", peer, has, r.least)
				}
				return err
			})
		})
		r.held.Store(false)
		s.queue.put(item{do: func() { r.lead(s.leads.Load()) }})
	})
}
