package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/util/syncx"
)

// The checks in this file keep a mistyped command from costing the cluster its majority.

// probe returns nil if a node answers at an address.
func (n *Node) probe(ctx context.Context, m Member, address string) error {
	if address == "" {
		return errors.ErrUnsupported
	}
	m.Address = address
	return n.opts.Network.Probe(ctx, m)
}

// askEach calls ask for all nodes at once, and returns the errors in their order. It takes a second at most.
func (n *Node) askEach(ctx context.Context, nodes []Member, ask func(ctx context.Context, i int, m Member) error) []error {
	ctx, cancel := context.WithTimeout(ctx, 10*n.opts.Tick)
	defer cancel()
	return syncx.Map(nodes, func(i int, m Member) error { return ask(ctx, i, m) })
}

// memberReport is what a node tells its peers about itself.
type memberReport struct {
	Signed *SignedMembership `json:"signed,omitempty"`
	Expiry mesh.Expiry       `json:"expiry"`
}

func (n *Node) ownReport() memberReport {
	return memberReport{Signed: n.Membership(), Expiry: n.opts.Network.Expiry()}
}

// contact is how a node answers this one.
type contact struct {
	Member
	expiry mesh.Expiry
	silent bool
	astray bool // it answers, but not at its address
}

// contacts asks all nodes, this one included.
func (n *Node) contacts(ctx context.Context, nodes []Member) []contact {
	list := make([]contact, len(nodes))
	n.askEach(ctx, nodes, func(ctx context.Context, i int, m Member) (err error) {
		var r memberReport
		if m.ID == n.opts.Self.ID {
			r = n.ownReport()
		} else {
			err = n.getJSON(ctx, m.ID, membershipPath, nil, &r)
		}
		c := contact{Member: m, expiry: r.Expiry}
		if c.silent = err != nil; !c.silent && m.Former != "" {
			err := n.probe(ctx, m, m.Address)
			c.astray = err != nil && !errors.Is(err, errors.ErrUnsupported)
		}
		list[i] = c
		return nil
	})
	return list
}

// Warnings returns what an operator should know about the members: certificates that expire soon, nodes that are too
// old, and nodes that do not answer at their address. It asks all nodes, and takes a second at most.
func (n *Node) Warnings(ctx context.Context) (warnings []notice.Notice) {
	p, _, _ := n.directory.snapshot()
	for _, c := range n.contacts(ctx, p.Nodes) {
		if text := c.expiry.Warning(n.host.Now()); text != "" {
			warnings = append(warnings, notice.Cluster.Sprintf("node %s: %s", c.Name, text))
		}
		if err := n.releases.refusal(c.ID); err != nil {
			warnings = append(warnings, notice.Cluster.Of(err.Error()))
		}
		if c.astray {
			warnings = append(warnings, notice.Cluster.Sprintf("node %s does not answer at its address %s, and is still reached at %s; restart it at the new address, or correct that with %s", c.Name, c.Address, c.Former, notice.Run("graven cluster address")))
		}
	}
	return warnings
}

// freshPlan returns the directory with everything that was decided before the call.
func (n *Node) freshPlan(ctx context.Context) (plan, error) {
	index, err := n.readIndex(ctx, directoryGroup)
	if err == nil {
		err = n.directory.await(ctx, index)
	}
	p, _, _ := n.directory.snapshot()
	return p, err
}

// canAdd refuses a new node that could never be reached or told apart.
func (n *Node) canAdd(ctx context.Context, p *plan, m Member) error {
	if m.Name == "" || m.Address == "" {
		return fmt.Errorf("new node: %w: a name and an address are required, got %q and %q", base.ErrInvalid, m.Name, m.Address)
	}
	if m.Region == "" && !slices.ContainsFunc(p.Nodes, func(o Member) bool { return o.Region == "" }) {
		return fmt.Errorf("node %q: %w: all other nodes have a region, so this node requires an existing or a new region", m.Name, base.ErrInvalid)
	}
	if err := checkUnused(p.Nodes, m); err != nil {
		return err
	}
	if i := slices.IndexFunc(p.Gone, func(o Member) bool { return o.Name == m.Name && o.Region != m.Region }); i >= 0 {
		return fmt.Errorf("node %q: %w: a removed node of region %q had that name; choose another name", m.Name, base.ErrConflict, p.Gone[i].Region)
	}
	// The address may be another spelling of a member's.
	for i, err := range n.askEach(ctx, p.Nodes, func(ctx context.Context, _ int, o Member) error { return n.probe(ctx, o, m.Address) }) {
		if err == nil {
			return fmt.Errorf("node %q: %w: node %q listens at %s", m.Name, base.ErrConflict, p.Nodes[i].Name, m.Address)
		}
	}
	return nil
}

// checkUnused refuses a new node that has the name or the address of one of the nodes.
func checkUnused(nodes []Member, m Member) error {
	if slices.ContainsFunc(nodes, func(o Member) bool { return o.Name == m.Name }) {
		return fmt.Errorf("node %q: %w: a node with that name already exists; choose another name, or remove that node first if you are replacing it", m.Name, base.ErrConflict)
	}
	if i := slices.IndexFunc(nodes, func(o Member) bool { return o.Address == m.Address }); i >= 0 {
		return fmt.Errorf("node %q: %w: %s is the address of node %q; give the new node an address of its own", m.Name, base.ErrConflict, m.Address, nodes[i].Name)
	}
	return nil
}

// canMove refuses an address that is wrong for certain, or that the majority would depend on before
// the node has answered there. It returns the address at which peers should keep looking for the node.
func (n *Node) canMove(ctx context.Context, p *plan, m Member) (former string, err error) {
	old, _ := findMember(p.Nodes, m.ID)
	if old.Address == m.Address {
		return old.Former, nil
	}
	if i := slices.IndexFunc(p.Nodes, func(o Member) bool { return o.Address == m.Address }); i >= 0 {
		return "", fmt.Errorf("node %q: %w: node %q is at %s", m.Name, base.ErrConflict, p.Nodes[i].Name, m.Address)
	}
	addresses := []string{m.Address, old.Address, old.Former}
	probes := n.askEach(ctx, []Member{old, old, old}, func(ctx context.Context, i int, o Member) error { return n.probe(ctx, o, addresses[i]) })
	if former = old.Address; probes[1] != nil && probes[2] == nil {
		former = old.Former
	}
	switch {
	case probes[0] == nil:
		return "", nil
	case errors.Is(probes[0], mesh.ErrWrongPeer):
		return "", fmt.Errorf("node %q: %w: address %s: %w; check the node's name, the host and the port", m.Name, base.ErrConflict, m.Address, probes[0])
	}
	contacts := n.contacts(ctx, p.Nodes)
	if slices.ContainsFunc(contacts, func(c contact) bool { return c.ID == m.ID && c.silent }) {
		return former, nil // the cluster is without it already
	}
	// A cluster of one or two nodes can only move a node that runs. The former address makes that safe.
	if off, _, short := n.withoutMajority(contacts, m, true); short && len(off) > 0 {
		return "", fmt.Errorf("node %q: %w: it is running, but does not answer at %s, and without it there would be no majority, because other nodes are down or not at their address (%s); check the name and the address, or bring those nodes back first",
			m.Name, base.ErrInvalid, m.Address, strings.Join(off, ", "))
	}
	return former, nil
}

// canRemove refuses to take a node out if too few of the others answer to go on without it.
func (n *Node) canRemove(ctx context.Context, p *plan, m Member) error {
	if m.ID == n.opts.Self.ID {
		return fmt.Errorf("node %q: %w: a node cannot remove itself; ask another node to remove it", m.Name, base.ErrInvalid)
	}
	others := slices.ContainsFunc(p.Nodes, func(o Member) bool { return o.Region == m.Region && o.ID != m.ID })
	if !others && slices.ContainsFunc(p.Vaults, func(v placement) bool { return v.Region == m.Region }) {
		return fmt.Errorf("node %q: %w: it is the last node of region %q, which still has vaults", m.Name, base.ErrInvalid, m.Region)
	}
	if off, rest, short := n.withoutMajority(n.contacts(ctx, p.Nodes), m, false); short {
		return fmt.Errorf("node %q: %w: removing it leaves %d nodes, of which %s do not answer, so there would be no majority; start those nodes, or first remove the ones that are permanently gone", m.Name, base.ErrInvalid, rest, strings.Join(off, ", "))
	}
	return nil
}

// withoutMajority reports whether the directory or m's region would lack a majority if m did not
// answer. m stays one of the voters, or is removed. It also returns the other voters that do not
// answer, and how many voters there would be.
func (n *Node) withoutMajority(contacts []contact, m Member, stays bool) (off []string, voters int, short bool) {
	var members groups.Members
	_ = n.loop.ask(func(h *groups.Host) error { // a node that has ended changes nothing anyway
		members = h.Status(directoryGroup).Members
		return nil
	})
	learns := func(c contact) bool { return !slices.Contains(members.Voters, c.ID) }
	for _, all := range []bool{true, false} {
		rest := slices.DeleteFunc(slices.Clone(contacts), func(c contact) bool { return c.ID == m.ID || !all && c.Region != m.Region })
		if voting := slices.DeleteFunc(slices.Clone(rest), learns); len(voting) > 0 {
			rest = voting // otherwise the learners must take over
		}
		off, voters = nil, len(rest)
		for _, c := range rest {
			if c.silent || stays && c.astray {
				off = append(off, c.Name)
			}
		}
		if stays && !learns(contact{Member: m}) {
			voters++
		}
		if voters > 0 && 2*(len(rest)-len(off)) <= voters {
			return off, voters, true
		}
	}
	return nil, 0, false
}

// canLetGo reports whether a leader keeps a majority that it hears from when it removes a member.
func canLetGo(now groups.Status, id groups.NodeID) bool {
	voters, active := 1, 1
	for _, p := range now.Peers {
		switch {
		case p.Node == id && (p.Learner || !p.Active):
			return true
		case p.Node == id || p.Learner:
		case p.Active:
			voters, active = voters+1, active+1
		default:
			voters++
		}
	}
	return 2*active > voters
}
