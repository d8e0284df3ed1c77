package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven"
	"graven/cluster/groups"
	"graven/internal/engine/vault"
	"graven/internal/format/formatgate"
)

var _ formatgate.Peers = (*replica)(nil)

// errUnknownRelease is part of a refusal that may end when a member is back.
var errUnknownRelease = errors.New("may run an older release")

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

// admit returns [graven.ErrReadOnly] unless all the members run a release that has the features.
func (n *Node) admit(ctx context.Context, members []Member, features ...*formatgate.Feature) error {
	needed, because := formatgate.Needs(features)
	if needed == formatgate.V010 {
		return nil
	}
	silent := n.releases.refresh(ctx, members)
	known := n.releases.known()
	var old, states, unknown []string
	for _, m := range members {
		switch release := known[m.ID]; {
		case release == "":
			if n.releases.atLeast(ctx, m).Before(needed) {
				unknown = append(unknown, m.Name)
			}
		case !release.Before(needed):
		case hasMember(silent, m.ID):
			old, states = append(old, m.Name), append(states, fmt.Sprintf("%s does not answer, and last ran %s", m.Name, release))
		default:
			old, states = append(old, m.Name), append(states, fmt.Sprintf("%s runs %s", m.Name, release))
		}
	}
	refusal := fmt.Errorf("%w: every node needs release %s for %s", graven.ErrReadOnly, needed, formatgate.Describe(because))
	switch {
	case len(old) > 0:
		return fmt.Errorf("%w, but the nodes %q run a release without it (%s); upgrade them first", refusal, old, strings.Join(states, "; "))
	case len(unknown) > 0:
		return fmt.Errorf("%w, but the nodes %q do not answer, and %w; upgrade and start them, or remove them from the cluster", refusal, unknown, errUnknownRelease)
	}
	return nil
}

// stopping returns those of the features that an older node could not follow.
func stopping(features []*formatgate.Feature) []*formatgate.Feature {
	return slices.DeleteFunc(features, func(f *formatgate.Feature) bool { return f.Effect != formatgate.Stops })
}

// admitMirrors refuses the first mirror of a region unless all its nodes can follow mirrors.
func (n *Node) admitMirrors(ctx context.Context) error {
	for _, id := range n.shardIDs() {
		if s := n.shard(id); s != nil && s.hasMirrors() {
			return nil
		}
	}
	err := n.admit(ctx, n.regionMembers(), formatgate.ClusterMirrors)
	if errors.Is(err, errUnknownRelease) { // a device repeats only this kind
		return fmt.Errorf("%w: %s", graven.ErrBusy, err.Error())
	}
	return err
}

// admitVault postpones the import of a vault until the other nodes of the region can follow it.
func (n *Node) admitVault(ctx context.Context, v *vault.Vault) error {
	features, _, err := v.Features(false)
	if err != nil {
		return err
	}
	peers := slices.DeleteFunc(n.regionMembers(), func(m Member) bool { return m.ID == n.ID() })
	if err := n.admit(ctx, peers, stopping(features)...); err != nil {
		n.complain(fmt.Sprintf("cannot import vault %q into the cluster yet", v.Name()), err)
		return fmt.Errorf("%w: %w", graven.ErrBusy, err)
	}
	return nil
}

// mayVote reports whether a new member can follow all that a group carries. An older release may ignore what it does
// not know, and so say that it has everything.
func (n *Node) mayVote(g groups.GroupID, peer groups.NodeID) bool {
	s := n.shard(g)
	if s == nil {
		return true
	}
	var features []*formatgate.Feature
	if s.hasMirrors() {
		features = append(features, formatgate.ClusterMirrors)
	}
	for _, r := range s.replicas() {
		if v := r.vault.Load(); v != nil {
			has, _, _ := engine(v).Features(true) // damage on this node must not keep out the node that replaces it
			features = append(features, stopping(has)...)
		}
	}
	members := slices.DeleteFunc(n.regionMembers(), func(m Member) bool { return m.ID != peer })
	err := n.admit(n.ctx, members, features...)
	if err != nil {
		n.complain("a new node cannot vote", err)
	}
	return err == nil
}

// isOutdated reports whether the replica has met a record that only a newer release can apply.
func (r *replica) isOutdated() bool {
	v := r.vault.Load()
	return v != nil && engine(v).Ledger().Newer() != nil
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
		v := storeEngine(n.store).Opened(placed.Name)
		if v == nil || !errors.Is(v.View().Supported(), graven.ErrUnsupported) {
			continue
		}
		if v.Mirror() == "" || outdated {
			count++
		}
	}
	return count
}

// needsUpgrade returns the refusal for a request that a peer does not know.
func (n *Node) needsUpgrade(peer groups.NodeID) error {
	p, _, _ := n.directory.snapshot()
	m, _ := findMember(slices.Concat(p.Nodes, p.Gone), peer)
	return fmt.Errorf("%w: node %q runs a release without this feature; upgrade it first", graven.ErrReadOnly, m.Name)
}

// commitRoute returns where a forwarded request goes. A leader of release 0.1.0 could not read a document, so documents
// take a route that it does not know.
func commitRoute(request []byte) string {
	if bytes.HasPrefix(request, []byte(vault.DocumentPrefix)) {
		return "commit-facts"
	}
	return "commit"
}
