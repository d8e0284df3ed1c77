package groups

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// Status is what this node knows of a group.
type Status struct {
	Role
	// Known is false if the group is not on this node; then the rest says nothing.
	Known bool
	// Broken is why the group stands still on this node; nil: it does not.
	Broken error
	// Commit is the last entry known to be committed, Applied the last one handed out, First and
	// Last those of the log. Invariant: First-1 <= Applied <= Commit; Commit <= Last.
	Commit, Applied, First, Last uint64
	// Announced is the last entry that a leader has called committed. It is above Commit while this
	// node catches up.
	Announced uint64
	// Begin says behind what the log begins: the layer above must have everything up to there, or
	// get it from a peer.
	Begin Install
	// Members are those after the entry Applied. A node that joined and has not come to the entry
	// that says so is among its own learners.
	Members Members
	// Peers are the other members, ascending, if this node leads; otherwise nil.
	Peers []Peer
}

// Peer is what a leader knows of another member.
type Peer struct {
	Node    NodeID
	Learner bool
	// Match is the last entry that the node is known to have on its disk.
	Match uint64
	// Active says that something was heard of it within an election's time.
	Active bool
	// Unfit says that Avoid has named it.
	Unfit bool
}

// Status returns what this node knows of a group.
func (h *Host) Status(id GroupID) Status {
	g := h.groups[id]
	if g == nil {
		return Status{}
	}
	b := &g.store.begin
	s := Status{
		Role: g.role, Known: true, Broken: g.broken,
		Commit: max(g.store.commit, g.handed), Applied: g.handed, First: b.index + 1, Last: g.store.last(),
		Begin:   Install{Group: id, Index: b.index, Term: b.term, Data: b.data},
		Members: g.members(), Announced: g.announced,
	}
	if g.leads() {
		g.raw.WithProgress(func(id uint64, typ raft.ProgressType, pr tracker.Progress) {
			node := NodeID(id)
			if node == h.opts.Node {
				return
			}
			heard, ever := g.heard[node]
			s.Peers = append(s.Peers, Peer{
				Node: node, Learner: typ == raft.ProgressTypeLearner, Match: pr.Match, Unfit: slices.Contains(h.unfit, node),
				Active: ever && h.ticks-heard <= uint64(h.opts.ElectionTicks),
			})
		})
		slices.SortFunc(s.Peers, func(a, b Peer) int { return cmp.Compare(a.Node, b.Node) })
	}
	return s
}
