package groups

import (
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Guard decides which members a group may get. Raft alone follows any leader's change, and once a
// change is committed it is too late to object. So a host asks the guard before it takes a change
// or a snapshot into its log. A refusal need not be final: the leader sends the same again.
//
// The methods are called by the host's goroutine, and must not wait.
type Guard interface {
	// Enforced reports whether changes are checked at all.
	Enforced() bool
	// AllowChange judges a change of one member. now are the members that this node has applied.
	AllowChange(g GroupID, now Members, change Change) error
	// AllowSnapshot judges a snapshot that would replace the entries up to commit and beyond.
	AllowSnapshot(g GroupID, now, next Members, commit uint64, data []byte) error
}

// checks are what a host verifies of its peers' frames before Raft sees them.
type checks struct {
	marker  marker
	guard   Guard
	refused map[sender]refusal
}

// sender is a node that acts as the leader of a group.
type sender struct {
	group GroupID
	node  NodeID
}

// refusal says between which ticks a sender's changes were refused.
type refusal struct {
	first, last uint64
	shunned     bool
}

// A leader whose changes are refused for patience election timeouts is then ignored for as long again,
// so that the others elect a new one. Until then this node's directory may merely be behind.
const patience = 5

// SetGuard sets the guard of all groups.
func (h *Host) SetGuard(g Guard) { h.checks.guard, h.checks.refused = g, map[sender]refusal{} }

// admits reports whether Raft may see a message. It cuts an append before a change that is refused.
func (g *group) admits(m *pb.Message) bool {
	h := g.host
	c := &h.checks
	kind := m.GetType()
	if c.guard == nil || kind != pb.MsgApp && kind != pb.MsgSnap && kind != pb.MsgHeartbeat {
		return true
	}
	who, period := sender{g.id, NodeID(m.GetFrom())}, uint64(patience*h.opts.ElectionTicks)
	r, suspect := c.refused[who]
	if suspect && h.ticks-r.last > period {
		delete(c.refused, who)
		r, suspect = refusal{}, false
	}
	if r.shunned {
		return false
	}
	err := g.judge(m)
	if err == nil {
		return true
	}
	if !suspect {
		r.first = h.ticks
	}
	r.last, r.shunned = h.ticks, h.ticks-r.first >= period
	c.refused[who] = r
	if r.shunned {
		h.opts.Logger.Error("a leader asks for members that the cluster's authority has not signed, and is ignored for now; if this repeats, remove that node",
			"group", uint64(g.id), "leader", uint64(who.node), "err", err)
	}
	return len(m.GetEntries()) > 0
}

// judge asks the guard about the changes in a message, and drops the entries from the first refused one on.
func (g *group) judge(m *pb.Message) error {
	guard := g.host.checks.guard
	if m.GetType() == pb.MsgSnap {
		s, commit := m.GetSnapshot(), g.raw.BasicStatus().GetCommit()
		if s.GetMetadata().GetIndex() <= commit || !guard.Enforced() { // Raft ignores an old one
			return nil
		}
		return guard.AllowSnapshot(g.id, g.members(), membersOf(s.GetMetadata().GetConfState()), commit, s.GetData())
	}
	for i, e := range m.GetEntries() {
		if e.GetType() == pb.EntryNormal || e.GetIndex() <= g.handed || !guard.Enforced() {
			continue
		}
		change, err := singleChange(e.GetData())
		if err == nil {
			err = guard.AllowChange(g.id, g.members(), change)
		}
		if err != nil {
			m.Entries = slices.Clip(m.Entries[:i])
			return fmt.Errorf("entry %d: %w", e.GetIndex(), err)
		}
	}
	return nil
}

// singleChange decodes an entry that changes exactly one member.
func singleChange(data []byte) (c Change, err error) {
	var cc pb.ConfChangeV2
	if err := proto.Unmarshal(data, &cc); err != nil {
		return c, err
	}
	if _, joint := cc.EnterJoint(); joint || len(cc.GetChanges()) != 1 {
		return c, errors.New("members must change one at a time")
	}
	switch step := cc.GetChanges()[0]; step.GetType() {
	case pb.ConfChangeAddNode:
		c.Voters = []NodeID{NodeID(step.GetNodeId())}
	case pb.ConfChangeAddLearnerNode:
		c.Learners = []NodeID{NodeID(step.GetNodeId())}
	case pb.ConfChangeRemoveNode:
		c.Remove = []NodeID{NodeID(step.GetNodeId())}
	default:
		return c, fmt.Errorf("a change of type %v", step.GetType())
	}
	return c, nil
}
