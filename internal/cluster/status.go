package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"graven/internal/cluster/groups"
	"graven/internal/storage/health"
)

// Status is the cluster as one node sees it.
type Status struct {
	Self   Member        `json:"self"`
	Nodes  []Member      `json:"nodes"`
	Groups []GroupStatus `json:"groups"` // of this node; the first is the directory
	Vaults []VaultStatus `json:"vaults"` // of all regions, by name
	// Leaving are nodes that were removed, and that groups of this one still count on.
	Leaving []Member `json:"leaving,omitempty"`
	// Removed says that this node itself is out of the cluster for good.
	Removed bool `json:"removed,omitempty"`
	// Loose are vaults of this node's store that the cluster is about to take in.
	Loose []string `json:"loose,omitempty"`
	// Ready says that this node should get requests: there are no Problems.
	Ready bool `json:"ready"`
	// Problems say why the node is not ready, and Warnings why a node that is ready takes no writes.
	// They name no vault.
	Problems []string `json:"problems,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Faults says of each fault of a disk or a signer, by name, whether this node has it.
	Faults map[string]bool `json:"faults,omitempty"`
	// Releases has the release that each node ran when it last answered, by name. It lacks nodes that never have.
	Releases map[string]string `json:"releases,omitempty"`
}

// GroupStatus is a group as one of its members sees it.
type GroupStatus struct {
	Group   groups.GroupID `json:"group"`
	Region  string         `json:"region,omitempty"`
	Leader  groups.NodeID  `json:"leader"` // 0: nobody
	Term    uint64         `json:"term"`
	Applied uint64         `json:"applied"`
	Commit  uint64         `json:"commit"`
	Met     bool           `json:"met"` // since its start this node has come to where the others were
	Members groups.Members `json:"members"`
	// Behind is, if this node leads, how many entries each member lacks; -1: nothing was heard of it lately.
	Behind map[groups.NodeID]int64 `json:"behind,omitempty"`
	Broken string                  `json:"broken,omitempty"` // why it stands still here
}

// VaultStatus is where a vault belongs, and how this node's replica is, if it has one.
type VaultStatus struct {
	placement
	Size uint64 `json:"size,omitempty"` // records of this node's replica
	// State is "here", "on its way" (the replica is being made, or made again), "being taken in" (it
	// is read from the one node that had it; nobody waits for that) or "elsewhere".
	State string `json:"state"`
}

// Silent lists the nodes that do not answer this one now. It asks them all, and so takes a second at most.
func (n *Node) Silent(ctx context.Context) (list []Member) {
	p, _, _ := n.directory.snapshot()
	others := slices.DeleteFunc(slices.Clone(p.Nodes), func(m Member) bool { return m.ID == n.opts.Self.ID })
	said := n.askEach(ctx, others, func(ctx context.Context, _ int, m Member) error {
		return n.getJSON(ctx, m.ID, "/nodes", nil, new([]Member))
	})
	for i, m := range others {
		if said[i] != nil {
			list = append(list, m)
		}
	}
	return list
}

// removed reports whether this node has left the cluster, as far as it knows.
func (n *Node) removed(p *plan) bool { return p.hasLeft(n.opts.Self.ID) }

// Vaults lists the vaults that this node has, by name.
func (n *Node) Vaults(context.Context) ([]string, error) {
	p, _, _ := n.directory.snapshot()
	names := []string{}
	for _, v := range p.Vaults {
		if s := n.shard(v.Shard); s != nil && (s.named(v.Name) != nil || s.mirror(v.Name).Size > 0) {
			names = append(names, v.Name)
		}
	}
	return names, nil
}

// Status tells how the cluster is, as far as this node knows. It returns within about a second, also while the
// node's disk is stalled. With an error the status is not ready.
func (n *Node) Status() (st Status, err error) {
	w := n.watchdog
	w.monitor.Check()
	now, err := w.groups()
	if now.dead != nil {
		err = fmt.Errorf("this node has stopped participating in the cluster until it is restarted: %w", now.dead)
	}
	p, applied, _ := n.directory.snapshot()
	st = Status{Self: n.opts.Self, Nodes: p.Nodes, Removed: n.removed(&p), Releases: n.releases.byName(p.Nodes)}
	if err != nil {
		st.Problems = []string{err.Error()}
		return st, err
	}
	for _, m := range p.Gone {
		if slices.ContainsFunc(now.groups, func(s groups.Status) bool { return slices.Contains(s.Members.All(), m.ID) }) {
			st.Leaving = append(st.Leaving, m)
		}
	}
	w.describe(&st)
	n.describeGroups(&st, &p, applied, now.groups)
	if n.describeVaults(&st, &p); len(st.Problems) == 0 {
		w.describeReach(&st)
	}
	st.Ready = len(st.Problems) == 0
	return st, nil
}

func (st *Status) problem(format string, args ...any) {
	st.Problems = append(st.Problems, fmt.Sprintf(format, args...))
}

// describe adds what the watchdog knows. A node with a fault stays ready if no other node is fitter and it can still
// serve reads: a balancer would otherwise have no node left.
func (w *watchdog) describe(st *Status) {
	if w.draining.Load() {
		st.problem("the server is shutting down")
	}
	faults := w.faults()
	st.Faults = faults.ByName()
	switch {
	case faults == 0:
	case faults&health.Stalled != 0, w.logWaits.Load(), w.consult():
		st.Problems = append(st.Problems, faults.Reasons()...)
	default:
		st.Warnings = faults.Reasons()
	}
	if len(st.Problems) == 0 && w.loopHangs() {
		st.problem("replication on this node does not respond")
	}
}

func (n *Node) describeGroups(st *Status, p *plan, directoryApplied uint64, all []groups.Status) {
	joined := len(all) > 0 && slices.ContainsFunc(p.Nodes, func(m Member) bool { return m.ID == n.opts.Self.ID })
	regions := map[groups.GroupID]string{}
	for _, s := range p.Shards {
		regions[s.Group] = s.Region
		joined = joined && (s.Region != n.region(p) || n.shard(s.Group) != nil)
	}
	if st.Removed {
		st.problem("this node was removed from the cluster")
	} else if !joined {
		st.problem("this node has just joined and is still starting up")
	}
	starved := false
	for _, s := range all {
		g := GroupStatus{Group: s.Group, Region: regions[s.Group], Leader: s.Leader, Term: s.Term, Commit: s.Commit, Members: s.Members, Applied: directoryApplied, Met: joined}
		behind := false
		if here := n.shard(s.Group); here != nil {
			g.Applied, g.Met, behind = here.applied.Load(), here.met.Load(), here.progress.behind.Load()
			starved = starved || here.starved.Load()
		}
		if s.Leading {
			g.Behind = map[groups.NodeID]int64{}
			for _, peer := range s.Peers {
				g.Behind[peer.Node] = int64(s.Commit) - min(int64(peer.Match), int64(s.Commit))
				if !peer.Active {
					g.Behind[peer.Node] = -1
				}
			}
		}
		switch {
		case s.Broken != nil:
			g.Broken = s.Broken.Error()
			st.problem("group %d is stopped on this node until the node is restarted", g.Group)
		case g.Leader == 0:
			st.problem("group %d has no leader that this node knows of", g.Group)
		case !g.Met && joined:
			st.problem("this node has not caught up with group %d yet", g.Group)
		case behind:
			st.problem("%s", farBehind(g.Group))
		}
		st.Groups = append(st.Groups, g)
	}
	if starved {
		st.Warnings = append(st.Warnings, "the disks of too many other nodes are full")
	}
}

func (n *Node) describeVaults(st *Status, p *plan) {
	own, here, served, coming, imports, inRepair := n.region(p), 0, 0, 0, 0, false
	for _, v := range p.Vaults {
		vs := VaultStatus{placement: v, State: "elsewhere"}
		if v.Region == own {
			vs.State = "on its way"
		}
		if s := n.shard(v.Shard); s != nil {
			r, mirror := s.named(v.Name), s.mirror(v.Name).Size > 0
			if r == nil && !mirror && (v.To == 0 && v.Moves == 0 || n.departedForGood(v.Name) != nil) {
				continue // its name was taken, and nothing more
			}
			vs.State = "on its way"
			if mirror {
				if open, err := n.copyOf(v.Name).vault(); err == nil {
					vs.State, vs.Size = "here", open.View().Size()
					served++
				}
			} else if r != nil {
				inRepair = inRepair || r.inRepair()
				if r.moves == 0 && r.held.Load() {
					imports++
				}
				if open, err := r.signed(); err == nil {
					vs.State, vs.Size = "here", open.View().Size()
					served++
				} else if r.held.Load() {
					vs.State = "being taken in"
				}
			}
			if here++; vs.State == "on its way" {
				coming++
			}
		}
		st.Vaults = append(st.Vaults, vs)
	}
	slices.SortFunc(st.Vaults, func(a, b VaultStatus) int { return strings.Compare(a.Name, b.Name) })
	if inRepair {
		st.problem(repairing)
	}
	if coming > 0 {
		st.problem("%d of %d replicas are still being copied to this node, or cannot be opened; see its log", coming, here)
	}
	if imports > 0 && served == 0 {
		st.problem("no vault is available on this node yet; %d are being imported from a node's store", imports)
	} else if imports > 0 { // not a problem: the one node that has them may be gone, and the other vaults are served
		st.Warnings = append(st.Warnings, fmt.Sprintf("%d vaults are being imported from a node's store, and are not available on every node yet", imports))
	}
	listed := n.watchdog.looseVaults()
	if st.Loose = listed.names; len(st.Loose) > 0 {
		st.problem("%d vaults in this node's store are being imported into the cluster", len(st.Loose))
	}
	if listed.newer > 0 {
		st.problem("%d vaults have SQL tables or rules of a newer release; upgrade this node", listed.newer)
	}
	if listed.err != nil {
		st.problem("the vaults in this node's store cannot be listed")
	}
}

// listing is a result of [Node.looseVaults].
type listing struct {
	names []string
	err   error
	newer int // see [Node.newerVaults], which reads the disk too
}

// looseVaults lists the store again, or returns the last listing if the disk does not answer soon.
func (w *watchdog) looseVaults() listing {
	n, look := w.node, w.looks.Load()
	w.listing.Forget()
	done := w.listing.Start(&w.work, look, func() {
		names, err := n.looseVaults(n.ctx)
		w.loose.Store(&listing{names, err, n.newerVaults()})
	})
	if w.listing.Age(look) <= 2 {
		select {
		case <-done:
		case <-n.host.After(lookTicks * n.opts.Tick):
		}
	}
	if last := w.loose.Load(); last != nil {
		return *last
	}
	return listing{err: context.DeadlineExceeded}
}
