package groups

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// abstainElections is for how many election timeouts a node that abstains leaves a group without a leader. After that
// it stands after all: its log may be the only one that can win.
const abstainElections = 4

// Abstain says whether this node leaves the leadership to others. It still votes and stores entries.
func (h *Host) Abstain(abstains bool) { h.abstains = abstains }

// Avoid names the nodes that must not be handed a leadership.
func (h *Host) Avoid(unfit []NodeID) { h.unfit = slices.Clone(unfit) }

// declines reports whether a message would lead to the election of this node while it abstains. Raft allows any
// message to be lost.
func (g *group) declines(m *pb.Message, outgoing bool) bool {
	h := g.host
	if !outgoing {
		return h.abstains && m.GetType() == pb.MsgTimeoutNow
	}
	return h.abstains && m.GetType() == pb.MsgPreVote && h.ticks-g.led < abstainElections*uint64(h.opts.ElectionTicks)
}
