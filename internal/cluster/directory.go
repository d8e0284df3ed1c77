package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/layout"
	"graven/internal/engine/base"
	"graven/internal/format/formatgate"
	"graven/internal/format/record"
)

// directoryGroup is the group whose members are all nodes.
const directoryGroup groups.GroupID = 0

// plan is what the directory says. It is the same on all nodes that have applied the same
// entries, and small enough to travel as a whole.
type plan struct {
	Nodes []Member `json:"nodes"` // by id
	layout.Layout
	// Gone are nodes that have left. Their certificates are still good, and may be in other hands: a
	// name keeps its region, and an id its name and keys, for ever.
	Gone []Member `json:"gone,omitempty"`
	// PerRegion is how many shards a region gets when its first node comes.
	PerRegion int `json:"perRegion"`
	// Signed is the authority's signature of Nodes and Gone. Once there is one, only the next one changes them.
	Signed *SignedMembership `json:"signed,omitempty"`
	// Releases has the release that each member ran when it last answered. See releases.go.
	Releases map[groups.NodeID]formatgate.Release `json:"releases,omitempty"`
}

// clone returns a copy that apply can change.
func (p *plan) clone() plan {
	q := *p
	q.Nodes, q.Shards, q.Vaults, q.Gone = slices.Clone(p.Nodes), slices.Clone(p.Shards), slices.Clone(p.Vaults), slices.Clone(p.Gone)
	return q
}

// placement keeps the field that [VaultStatus] embeds unexported.
type placement = layout.Placement

// directoryCommand is an entry of the directory: one field is set.
type directoryCommand struct {
	Node  *Member        `json:"node,omitempty"`  // joins, or has moved
	Leave *groups.NodeID `json:"leave,omitempty"` // does not belong to the cluster any more
	Place *placement     `json:"place,omitempty"` // a vault's name; the shard is found here
	Move  *placement     `json:"move,omitempty"`  // a vault is to go to another shard of its region
	Left  *placement     `json:"left,omitempty"`  // it has left its shard, with so many records, after so many moves
	Began *began         `json:"began,omitempty"` // a node that joined has a log; the first one counts
	// Cosigns says with which key a node cosigns; the first one counts.
	Cosigns *cosigns `json:"cosigns,omitempty"`
	// Signed is the next signed membership. It takes the place of Node and Leave.
	Signed *SignedMembership `json:"signed,omitempty"`
	// Former goes with a Node or a Signed that moves a node. It needs no signature, because a peer
	// must show its certificate at either address.
	Former string `json:"former,omitempty"`
	// Releases replace those of the same nodes in the plan.
	Releases map[groups.NodeID]formatgate.Release `json:"releases,omitempty"`
}

// began is the log that a node begins with.
type began struct {
	Node groups.NodeID  `json:"node"`
	Log  record.VaultID `json:"log"`
}

// cosigns is the key that a node cosigns with.
type cosigns struct {
	Node groups.NodeID `json:"node"`
	VKey string        `json:"vkey"`
}

// firstPlan is what a cluster begins with.
func firstPlan(founders []Member, shards int) *plan {
	p := &plan{PerRegion: shards}
	regions := map[string][]groups.NodeID{}
	for _, m := range founders {
		p.Nodes = append(p.Nodes, m)
		regions[m.Region] = append(regions[m.Region], m.ID)
	}
	slices.SortFunc(p.Nodes, byID)
	for _, region := range slices.Sorted(maps.Keys(regions)) {
		p.AddShards(region, regions[region], shards)
	}
	return p
}

func byID(a, b Member) int { return cmp.Compare(a.ID, b.ID) }

// apply changes the plan. What makes no sense changes nothing, on all nodes alike.
func (p *plan) apply(c directoryCommand) {
	switch {
	case p.Signed != nil && (c.Node != nil || c.Leave != nil):
	case c.Node != nil:
		at, there := slices.BinarySearchFunc(p.Nodes, *c.Node, byID)
		if there { // it is reached elsewhere now; all else is for life
			if !slices.ContainsFunc(p.Nodes, func(m Member) bool { return m.ID != c.Node.ID && m.Address == c.Node.Address }) {
				p.Nodes[at].Address, p.Nodes[at].API, p.Nodes[at].Former = c.Node.Address, c.Node.API, c.Former
			}
			return
		}
		if slices.ContainsFunc(p.Gone, func(m Member) bool {
			return m.ID == c.Node.ID || m.Name == c.Node.Name && m.Region != c.Node.Region
		}) {
			return
		}
		if slices.ContainsFunc(p.Nodes, func(m Member) bool { return m.Name == c.Node.Name || m.Address == c.Node.Address }) {
			return // one name and one address, one node
		}
		m := c.Node.signedPart() // the rest it says itself
		alone := !p.inhabited(m.Region)
		p.Nodes = slices.Insert(p.Nodes, at, m)
		if alone { // groups that a region had before went with its last node, and no vault was in them
			p.AddShards(m.Region, []groups.NodeID{m.ID}, p.PerRegion)
			p.Shards = slices.DeleteFunc(p.Shards, func(s layout.ShardPlan) bool { return s.Region == m.Region && s.Founders[0] != m.ID })
		}
	case c.Began != nil:
		for i := range p.Nodes {
			if m := &p.Nodes[i]; m.ID == c.Began.Node && m.Log == nil {
				m.Log = &c.Began.Log
			}
		}
	case c.Cosigns != nil:
		for i := range p.Nodes {
			if m := &p.Nodes[i]; m.ID == c.Cosigns.Node && m.Cosigner == "" {
				m.Cosigner = c.Cosigns.VKey
			}
		}
	case c.Leave != nil:
		for i, m := range p.Nodes {
			if m.ID == *c.Leave {
				p.Gone = append(p.Gone, m)
				p.Nodes = slices.Delete(p.Nodes, i, i+1)
				break
			}
		}
	case c.Releases != nil:
		p.Releases = p.withReleases(c.Releases)
	case c.Move != nil:
		p.Move(c.Move.Name, c.Move.To)
	case c.Left != nil:
		p.Left(c.Left.Name, c.Left.Moves, c.Left.Size)
	case c.Place != nil && p.inhabited(c.Place.Region):
		p.Place(c.Place.Name, c.Place.Region)
	}
}

func (p *plan) inhabited(region string) bool {
	return slices.ContainsFunc(p.Nodes, func(m Member) bool { return m.Region == region })
}

// members are the nodes that belong to a group.
func (p *plan) members(g groups.GroupID) (ids []groups.NodeID) {
	s, _ := p.Shard(g)
	for _, m := range p.Nodes {
		if g == directoryGroup || m.Region == s.Region {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// directory is the group 0 as this node has it.
type directory struct {
	node  *Node
	queue *queue

	burying atomic.Bool // somebody deletes removed vaults; see end.go
	buried  sync.Map    // name of a removed vault → why it could not be deleted, or ""

	mu      sync.RWMutex
	plan    plan          // guarded by mu
	applied uint64        // guarded by mu
	term    uint64        // guarded by mu: in which this node leads the directory; 0: it does not
	changed chan struct{} // guarded by mu: closed when applied grows
}

func newDirectory(n *Node) *directory {
	return &directory{node: n, queue: newQueue(), changed: make(chan struct{})}
}

// begin takes what the log says of the directory where it begins.
func (d *directory) begin(in groups.Install) error {
	if len(in.Data) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.plan = plan{}
	if err := json.Unmarshal(in.Data, &d.plan); err != nil {
		return fmt.Errorf("directory: %w: %w", base.ErrDamaged, err)
	}
	d.applied = max(d.applied, in.Index)
	return d.node.guard.adopt(d.plan.Signed)
}

// applySigned verifies a signed membership and makes its change. The caller holds d.mu.
func (d *directory) applySigned(c directoryCommand) {
	guard := d.node.guard
	next, err := guard.verify(c.Signed)
	if err != nil {
		d.node.opts.Logger.Error("ignoring a membership change in the directory", "err", err)
		return
	}
	if p, _, err := d.plan.after(next, c.Signed, c.Former); err == nil { // else another change came first
		d.plan = p
		_ = guard.adopt(c.Signed) // it was verified above
	}
}

// run applies entries, and lets the steward see to what follows from them.
func (d *directory) run() {
	n := d.node
	tend := n.host.After(n.opts.Tick)
	for {
		for _, it := range d.queue.take() {
			d.handle(it)
		}
		select {
		case <-d.queue.more:
			continue
		case <-tend:
		case <-n.ctx.Done():
			return
		}
		n.tend()
		tend = n.host.After(10 * n.opts.Tick)
	}
}

func (d *directory) handle(it item) {
	if it.install != nil {
		if err := d.begin(*it.install); err != nil {
			d.node.opts.Logger.Error("the directory is damaged", "err", err)
			return
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if it.role != nil {
		d.term = 0
		if it.role.Leading {
			d.term = it.role.Term
		}
	}
	for _, e := range it.entries {
		var c directoryCommand
		switch {
		case len(e.Data) == 0 || json.Unmarshal(e.Data, &c) != nil:
		case c.Signed != nil:
			d.applySigned(c)
		default:
			d.plan.apply(c)
		}
		d.applied = e.Index
	}
	close(d.changed)
	d.changed = make(chan struct{})
}

// await returns when the entries up to an index are applied.
func (d *directory) await(ctx context.Context, index uint64) error {
	for {
		d.mu.RLock()
		done, changed := d.applied >= index, d.changed
		d.mu.RUnlock()
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		case <-d.node.ctx.Done():
			return errClosed
		}
	}
}

// place says where a vault belongs.
func (d *directory) place(name string) (placement, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, v := range d.plan.Vaults {
		if v.Name == name {
			return v, true
		}
	}
	return placement{}, false
}

// admit says why a node may not have what belongs to a region; nil: it may.
func (d *directory) admit(id groups.NodeID, region string) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if m, ok := findMember(d.plan.Nodes, id); ok && m.Region == region {
		return nil
	} else if ok {
		return fmt.Errorf("%w: node %d is in region %q, and the vault may not leave region %q", base.ErrDenied, id, m.Region, region)
	}
	return fmt.Errorf("the cluster directory on this node does not list node %d, or not yet: %w", id, base.ErrBusy)
}

// snapshot is the plan as it is now.
func (d *directory) snapshot() (p plan, applied, term uint64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.plan.clone(), d.applied, d.term
}

// mayTell refuses what a peer says in the name of another node.
func (c *directoryCommand) mayTell(peer groups.NodeID) error {
	if c.Began != nil && c.Began.Node != peer || c.Cosigns != nil && c.Cosigns.Node != peer {
		return fmt.Errorf("%w: node %d sent a command on behalf of another node", base.ErrDenied, peer)
	}
	return nil
}

// hears reports whether messages of a node count in a group: not if it is known to belong to
// another region.
func (d *directory) hears(from groups.NodeID, g groups.GroupID) bool {
	if g == directoryGroup {
		return true
	}
	d.mu.RLock()
	defer d.mu.RUnlock()
	shard := slices.IndexFunc(d.plan.Shards, func(s layout.ShardPlan) bool { return s.Group == g })
	node := slices.IndexFunc(d.plan.Nodes, func(m Member) bool { return m.ID == from })
	return shard < 0 || node < 0 || d.plan.Shards[shard].Region == d.plan.Nodes[node].Region
}
