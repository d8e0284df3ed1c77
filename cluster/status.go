package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"graven/cluster/groups"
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
	// Ready says that this node can answer: it has caught up with each group of its region, knows
	// who leads them, and none of its replicas is on its way.
	Ready bool `json:"ready"`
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
	ctx, cancel := context.WithTimeout(ctx, 10*n.opts.Tick)
	defer cancel()
	said := make([]error, len(p.Nodes))
	var asked sync.WaitGroup
	for i, m := range p.Nodes {
		if m.ID != n.opts.Self.ID {
			asked.Go(func() { said[i] = n.getJSON(ctx, m.ID, "/nodes", nil, new([]Member)) })
		}
	}
	asked.Wait()
	for i, m := range p.Nodes {
		if said[i] != nil {
			list = append(list, m)
		}
	}
	return list
}

// removed reports whether this node has left the cluster, as far as it knows.
func (n *Node) removed(p *plan) bool {
	return slices.ContainsFunc(p.Gone, func(m Member) bool { return m.ID == n.opts.Self.ID })
}

// Vaults lists the vaults that this node has, by name.
func (n *Node) Vaults(context.Context) ([]string, error) {
	p, _, _ := n.directory.snapshot()
	names := []string{}
	for _, v := range p.Vaults {
		if s := n.shard(v.Shard); s != nil && s.named(v.Name) != nil {
			names = append(names, v.Name)
		}
	}
	return names, nil
}

// Status tells how the cluster is, as far as this node knows.
func (n *Node) Status() (st Status, err error) {
	p, applied, _ := n.directory.snapshot()
	st = Status{Self: n.opts.Self, Nodes: p.Nodes, Leaving: n.stillCounted(&p), Removed: n.removed(&p)}
	regions := map[groups.GroupID]string{}
	own := n.region(&p)
	st.Ready = slices.ContainsFunc(p.Nodes, func(m Member) bool { return m.ID == n.opts.Self.ID })
	for _, s := range p.Shards {
		regions[s.Group] = s.Region
		if s.Region == own && n.shard(s.Group) == nil {
			st.Ready = false // it has just joined
		}
	}
	err = n.loop.ask(func(h *groups.Host) error {
		if n.loop.dead != nil {
			return fmt.Errorf("this node has stopped participating in the cluster until it is restarted: %w", n.loop.dead)
		}
		for _, id := range h.Groups() {
			s := h.Status(id)
			g := GroupStatus{Group: id, Region: regions[id], Leader: s.Leader, Term: s.Term, Commit: s.Commit, Members: s.Members, Applied: applied, Met: st.Ready}
			if here := n.shard(id); here != nil {
				g.Applied, g.Met = here.applied.Load(), here.met.Load()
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
			if s.Broken != nil {
				g.Broken = s.Broken.Error()
			}
			st.Ready = st.Ready && s.Leader != 0 && s.Broken == nil && g.Met
			st.Groups = append(st.Groups, g)
		}
		return nil
	})
	for _, v := range p.Vaults {
		vs := VaultStatus{placement: v, State: "elsewhere"}
		if v.Region == own {
			vs.State = "on its way"
		}
		if s := n.shard(v.Shard); s != nil {
			r := s.named(v.Name)
			if r == nil && v.To == 0 && v.Moves == 0 {
				continue // its name was taken, and nothing more
			}
			vs.State = "on its way"
			if r != nil {
				if open := r.vault.Load(); open != nil {
					vs.State, vs.Size = "here", open.View().Size()
				} else if r.held.Load() {
					vs.State = "being taken in"
				}
			}
			st.Ready = st.Ready && vs.State != "on its way"
		}
		st.Vaults = append(st.Vaults, vs)
	}
	loose, looseErr := n.looseVaults(context.Background())
	st.Loose, st.Ready = loose, st.Ready && len(loose) == 0
	err = errors.Join(err, looseErr)
	slices.SortFunc(st.Vaults, func(a, b VaultStatus) int { return strings.Compare(a.Name, b.Name) })
	return st, err
}
