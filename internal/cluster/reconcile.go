package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// The members of a group change one at a time, and only while a majority of those who decide has
// all that was decided: the values too that were too long for their entries and went ahead of them.
// What is written meanwhile is on a majority of n members. When one joins or leaves, it is still on
// more of them than the next majority can do without, so nothing is lost with a minority.

// reconcile takes a group one step nearer to the members that it should have.
func (n *Node) reconcile(p *plan, g groups.GroupID) error {
	var now groups.Status
	if err := n.loop.ask(func(h *groups.Host) error {
		now = h.Status(g)
		return nil
	}); err != nil {
		return err
	}
	want := p.members(g)
	stays := slices.Contains(want, n.opts.Self.ID) && slices.Contains(now.Members.Voters, n.opts.Self.ID)
	if stays && slices.ContainsFunc(p.Gone, func(m Member) bool { return m.ID == now.Leader }) {
		return n.takeOver(g, now)
	}
	if !now.Leading || len(want) == 0 || len(now.Members.Outgoing) > 0 {
		return nil
	}
	for _, id := range want { // who is new learns first
		if !slices.Contains(now.Members.All(), id) {
			return n.changeMembers(g, now.Members, groups.Change{Learners: []groups.NodeID{id}})
		}
	}
	learns := slices.DeleteFunc(slices.Clone(now.Peers), func(p groups.Peer) bool { return !p.Learner || !p.Active || !slices.Contains(want, p.Node) })
	leaves := slices.DeleteFunc(now.Members.All(), func(id groups.NodeID) bool { return slices.Contains(want, id) })
	leaves = slices.DeleteFunc(leaves, func(id groups.NodeID) bool { return id == n.opts.Self.ID }) // one of the others takes over
	if len(learns)+len(leaves) == 0 {
		return nil
	}
	step, err := n.nextVoter(g, now, learns, leaves)
	if err != nil || len(step.Voters)+len(step.Remove) == 0 {
		return err
	}
	return n.changeMembers(g, now.Members, step)
}

// changeMembers proposes a change, unless the other members would refuse it.
func (n *Node) changeMembers(g groups.GroupID, now groups.Members, c groups.Change) error {
	if n.guard.Enforced() {
		ctx, cancel := context.WithTimeout(n.ctx, 10*n.opts.Tick)
		defer cancel()
		for _, id := range slices.Concat(c.Learners, c.Voters) {
			// The others may know already that the node was removed.
			if p, err := n.freshPlan(ctx); err != nil || !hasMember(p.Nodes, id) {
				return err
			}
		}
		if err := n.guard.AllowChange(g, now, c); err != nil {
			return fmt.Errorf("group %d: %w", g, err)
		}
	}
	return n.loop.ask(func(h *groups.Host) error { return h.ChangeMembers(g, c) })
}

// nextVoter finds the next change of those who decide, if a majority has all that it takes: a learner that
// has it too gets a say, or one that has left goes.
func (n *Node) nextVoter(g groups.GroupID, now groups.Status, learns []groups.Peer, leaves []groups.NodeID) (step groups.Change, err error) {
	limited, cancel := context.WithTimeout(n.ctx, 10*n.opts.Tick)
	defer cancel()
	all := holding{Index: now.Commit}
	if all.Vaults, err = n.held(limited, g, all); err != nil {
		return step, err
	}
	withKeys, err := n.secureKeys(g, now.Members, all)
	if err != nil {
		return step, fmt.Errorf("group %d: its members cannot change until a majority has all data keys: %w", g, err)
	}
	has := func(ctx context.Context, peer groups.NodeID) error { return n.caughtUp(ctx, g, peer, all) }
	enough := n.majorityOf(n.ctx, now.Members, has)
	for _, p := range learns {
		if enough == nil && n.caughtUp(n.ctx, g, p.Node, withKeys) == nil && n.mayVote(g, p.Node) {
			return groups.Change{Voters: []groups.NodeID{p.Node}}, nil
		}
	}
	for _, id := range leaves {
		// Who has left may lack something for ever, since nobody gives it to him. The others count then.
		rest := now.Members
		rest.Voters = slices.DeleteFunc(slices.Clone(rest.Voters), func(o groups.NodeID) bool { return o == id })
		if canLetGo(now, id) && (enough == nil || n.majorityOf(n.ctx, rest, has) == nil) {
			return groups.Change{Remove: []groups.NodeID{id}}, nil
		}
	}
	if enough != nil {
		err = fmt.Errorf("group %d: nodes %v cannot leave yet: %w", g, leaves, enough)
	}
	return step, err
}

// holding is what there is of a group: its entries up to one, and these vaults.
type holding struct {
	Index  uint64           `json:"index"`
	Vaults []record.VaultID `json:"vaults,omitempty"`
	Keys   bool             `json:"keys,omitempty"` // and the data keys that a majority has
}

// caughtUp asks a peer whether it has as much of a group.
func (n *Node) caughtUp(ctx context.Context, g groups.GroupID, peer groups.NodeID, all holding) error {
	ctx, cancel := context.WithTimeout(ctx, 10*n.opts.Tick)
	defer cancel()
	text, err := json.Marshal(all)
	if err != nil {
		return err
	}
	body, _, err := n.request(ctx, peer, http.MethodPost, fmt.Sprintf("/groups/%d/held", g), nil, bytes.NewReader(text))
	if err != nil {
		return err
	}
	return body.Close()
}

func (n *Node) serveHeld(_ http.ResponseWriter, r *http.Request) error {
	g, err := groupNamed(r)
	if err != nil {
		return err
	}
	var all holding
	if err := json.NewDecoder(io.LimitReader(r.Body, 64<<20)).Decode(&all); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	_, err = n.held(r.Context(), g, all)
	return err
}

// held waits until this node has a group up to an entry, and returns which of its vaults are here. One
// that is still being taken in need not be, unless it is asked for: nobody may have it yet, and who should
// bring it may be gone.
func (n *Node) held(ctx context.Context, g groups.GroupID, all holding) (vaults []record.VaultID, err error) {
	if g == directoryGroup {
		return nil, n.directory.await(ctx, all.Index)
	}
	s := n.shard(g)
	if s == nil {
		return nil, fmt.Errorf("group %d: %w", g, errNotHere)
	}
	if err := s.await(ctx, all.Index); err != nil {
		return nil, err
	}
	done := make(chan bool)
	s.queue.put(item{do: func() {
		defer close(done)
		for _, r := range s.replicas() {
			switch {
			case r.vault.Load() != nil, r.shadow:
				vaults = append(vaults, r.id)
			case !r.coming || r.newest.Load() != 0: // others write to it already
				err = fmt.Errorf("vault %q: %w", r.name, errNotHere)
			}
		}
	}})
	select {
	case <-done:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-n.ctx.Done():
		return nil, errClosed
	}
	for _, id := range all.Vaults {
		if err == nil && !slices.Contains(vaults, id) {
			err = fmt.Errorf("vault %v: %w", id, errNotHere)
		}
	}
	if err == nil {
		err = s.holdsMirrors(ctx)
	}
	if err == nil && all.Keys {
		err = s.gatherKeys(ctx)
	}
	return vaults, err
}

// takeOver asks the leader of a group for its place. It has left the cluster, and may never hear of it.
func (n *Node) takeOver(g groups.GroupID, now groups.Status) error {
	ctx, cancel := context.WithTimeout(n.ctx, 10*n.opts.Tick)
	defer cancel()
	if _, err := n.held(ctx, g, holding{Index: now.Commit}); err != nil {
		return err
	}
	body, _, err := n.request(ctx, now.Leader, http.MethodPost, fmt.Sprintf("/groups/%d/leader", g), nil, nil)
	if err != nil {
		return err
	}
	return body.Close()
}

// serveTakeOver hands a group over to the peer that asks for it.
func (n *Node) serveTakeOver(peer groups.NodeID, r *http.Request) error {
	g, err := groupNamed(r)
	if err != nil {
		return err
	}
	return n.loop.ask(func(h *groups.Host) error { return h.Transfer(g, peer) })
}

func groupNamed(r *http.Request) (groups.GroupID, error) {
	g, err := strconv.ParseUint(r.PathValue("group"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("group %q: %w", r.PathValue("group"), base.ErrInvalid)
	}
	return groups.GroupID(g), nil
}
