package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/formatgate"
)

var _ formatgate.Peers = (*replica)(nil)

// Admit implements [formatgate.Peers].
func (r *replica) Admit(features ...*formatgate.Feature) error {
	n := r.shard.node
	return n.admit(n.ctx, n.regionMembers(), features...)
}

// Have implements [formatgate.Peers].
func (r *replica) Have(f *formatgate.Feature) bool {
	n := r.shard.node
	known := n.releases.known()
	return !slices.ContainsFunc(n.regionMembers(), func(m Member) bool { return known[m.ID].Before(f.Since) })
}

// regionMembers returns the members that hold the vaults of this node, or are about to.
func (n *Node) regionMembers() []Member {
	p, _, _ := n.directory.snapshot()
	region := n.region(&p)
	return slices.DeleteFunc(p.Nodes, func(m Member) bool { return m.Region != region })
}

// admit returns [base.ErrReadOnly] unless all the members run the floor or a later release, and can read the features.
func (n *Node) admit(ctx context.Context, members []Member, features ...*formatgate.Feature) error {
	newest := &formatgate.Feature{Since: formatgate.Floor, What: "this cluster"}
	for _, f := range features {
		if newest.Since.Before(f.Since) {
			newest = f
		}
	}
	silent := n.releases.refresh(ctx, members)
	known := n.releases.known()
	var old, states, unknown []string
	for _, m := range members {
		if err := n.releases.refusal(m.ID); err != nil {
			return fmt.Errorf("%w: %w", base.ErrReadOnly, err)
		}
		switch release := known[m.ID]; {
		case release == "" && m.Cosigner == "": // it has never run, and is asked before it gets a vote
		case release == "":
			unknown = append(unknown, m.Name)
		case !release.Before(newest.Since):
		case hasMember(silent, m.ID):
			old, states = append(old, m.Name), append(states, fmt.Sprintf("%s does not answer, and last ran %s", m.Name, release))
		default:
			old, states = append(old, m.Name), append(states, fmt.Sprintf("%s runs %s", m.Name, release))
		}
	}
	refusal := fmt.Errorf("%w: every node needs release %s for %s", base.ErrReadOnly, newest.Since, newest.What)
	switch {
	case len(old) > 0:
		return fmt.Errorf("%w, but the nodes %q run a release without it (%s); upgrade them first", refusal, old, strings.Join(states, "; "))
	case len(unknown) > 0:
		return fmt.Errorf("%w, but the nodes %q do not answer, and may run an older release; upgrade and start them, or remove them from the cluster", refusal, unknown)
	}
	return nil
}

// admitVault postpones the import of a vault until the other nodes of the region can follow it.
func (n *Node) admitVault(ctx context.Context, v *vault.Vault) error {
	features, err := v.Features()
	if err != nil || len(features) == 0 {
		return err
	}
	peers := slices.DeleteFunc(n.regionMembers(), func(m Member) bool { return m.ID == n.ID() })
	if err := n.admit(ctx, peers, features...); err != nil {
		n.complain(fmt.Sprintf("cannot import vault %q into the cluster yet", v.Name()), err)
		return fmt.Errorf("%w: %w", base.ErrBusy, err)
	}
	return nil
}

// mayVote reports whether a new member can follow all that a group carries. An older release may ignore what it does
// not know, and so say that it has everything.
func (n *Node) mayVote(g groups.GroupID, peer groups.NodeID) bool {
	var features []*formatgate.Feature
	if s := n.shard(g); s != nil {
		for _, r := range s.replicas() {
			if v := r.vault.Load(); v != nil {
				has, _ := v.Features() // damage on this node must not keep out the node that replaces it
				features = append(features, has...)
			}
		}
	}
	p, _, _ := n.directory.snapshot()
	err := n.admit(n.ctx, slices.DeleteFunc(p.Nodes, func(m Member) bool { return m.ID != peer }), features...)
	if err != nil {
		n.complain("a new node cannot vote", err)
	}
	return err == nil
}

// isOutdated reports whether the replica has met a record that only a newer release can apply.
func (r *replica) isOutdated() bool {
	v := r.vault.Load()
	return v != nil && v.Ledger().Newer() != nil
}

// awaitUpgrade stops the shard until the node ends. The replica is intact, and the entry stays in the log for the next
// release. The node goes on storing entries and voting.
func (s *shard) awaitUpgrade(r *replica, why error) {
	s.node.opts.Logger.Error("this node applies no more records of a group until it is upgraded", "shard", s.id, "vault", r.name, "err", why)
	s.stepDown()
	<-s.node.ctx.Done()
}

// newerVaults counts the vaults whose policy or SQL tables need a later release than this node's. A mirror counts only
// if another node is newer, because otherwise one upgraded device could leave a balancer without any node.
func (n *Node) newerVaults() (count int) {
	p, _, _ := n.directory.snapshot()
	outdated := slices.ContainsFunc(slices.Collect(maps.Values(n.releases.known())), formatgate.Current.Before)
	for _, placed := range p.Vaults {
		v := n.store.Opened(placed.Name)
		if v == nil || !errors.Is(v.View().Supported(), base.ErrUnsupported) {
			continue
		}
		if v.Mirror() == "" || outdated {
			count++
		}
	}
	return count
}
