package groups

import (
	"cmp"
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Bounds of one group's traffic, in bytes. An entry that is greater than one of them goes alone.
const (
	messageBytes  = 1 << 20   // entries in one message
	flightBytes   = 64 << 20  // sent to a node and not acknowledged
	flightCount   = 256       // messages, likewise
	handBytes     = 64 << 20  // committed entries handed out in one turn
	proposedBytes = 256 << 20 // proposed and not committed; beyond that ErrBusy
)

// group is this node's part in one group.
type group struct {
	id    GroupID
	host  *Host
	raw   *raft.RawNode
	store *store
	// broken is why the group stands still; nil: it does not.
	broken error
	due    bool // it is among the host's due ones

	// What was handed out: the members that an entry left, for a cut there or later, and the last
	// entry. Invariant: the first of history is at or before the beginning of the log.
	history    []membersAt
	handed     uint64
	handedTerm uint64

	// role is what was reported last. Leading says that this node leads in role.Term, and has
	// handed out an entry of that term, so all entries of earlier terms too.
	role Role
	// last is the index of the log's last entry, and changed that of the last change of members
	// proposed in this term; both only while role.Leading.
	last, changed uint64

	led       uint64 // the last tick at which the group had a leader
	announced uint64 // the commit index in the newest append from a leader

	answered answer // to an append, the last one

	cut  *item  // the log is to begin here, from the next turn on; nil: no change
	from NodeID // who sent the last description for a node too far behind

	reads []pendingRead     // asked and not answered, oldest first
	lost  []Read            // to be reported as lost
	heard map[NodeID]uint64 // tick at which a node was heard of last
	// given says at which tick this leader sent a description, for as long as Raft waits for an
	// answer and sends that node nothing else.
	given map[NodeID]uint64
}

// membersAt are the members from an index on.
type membersAt struct {
	index   uint64
	members Members
}

func byID(a, b *group) int { return cmp.Compare(a.id, b.id) }

// newGroup lets Raft go on from what is in the store. All committed entries behind the log's
// beginning are handed out again, changes of members among them, and until then it elects nobody.
func (h *Host) newGroup(id GroupID, s *store) (*group, error) {
	g := &group{id: id, host: h, store: s, heard: map[NodeID]uint64{}, given: map[NodeID]uint64{}}
	g.history = []membersAt{{s.begin.index, s.begin.members}}
	g.handed, g.handedTerm = s.begin.index, s.begin.term
	err := g.try("start", func() error {
		var err error
		g.raw, err = raft.NewRawNode(&raft.Config{
			ID:                        uint64(h.opts.Node),
			ElectionTick:              h.opts.ElectionTicks,
			HeartbeatTick:             h.opts.HeartbeatTicks,
			Storage:                   s,
			Applied:                   s.begin.index,
			MaxSizePerMsg:             messageBytes,
			MaxCommittedSizePerReady:  handBytes,
			MaxUncommittedEntriesSize: proposedBytes,
			MaxInflightMsgs:           flightCount,
			MaxInflightBytes:          flightBytes,
			CheckQuorum:               true,
			PreVote:                   true,
			ReadOnlyOption:            raft.ReadOnlySafe,
			DisableProposalForwarding: true,
			StepDownOnRemoval:         true,
			Logger:                    logger{h.opts.Logger, id},
		})
		return err
	})
	return g, err
}

// try calls Raft, which panics when its state contradicts itself: a node has lost what it
// acknowledged, or somebody sends what no Raft does. Only this group stands still then. What it
// made durable is true, and what it was about to say is not said.
func (g *group) try(what string, call func() error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			g.broken = fmt.Errorf("group %d: %s: %w: %v", g.id, what, ErrBroken, reason)
			g.host.opts.Logger.Error("a group has stopped on this node; restart the node, or copy the group to it again", "group", uint64(g.id), "error", g.broken)
			err = g.broken
		}
	}()
	if g.broken != nil {
		return g.broken
	}
	return call()
}

// wants reports whether the group wants a turn.
func (g *group) wants() bool { return g.cut != nil || len(g.lost) > 0 || g.raw.HasReady() }

// leads reports whether this node leads the group now, and has reported so.
func (g *group) leads() bool {
	if !g.role.Leading || g.broken != nil {
		return false
	}
	s := g.raw.BasicStatus()
	return s.RaftState == raft.StateLeader && s.GetTerm() == g.role.Term
}

// members returns the present ones.
func (g *group) members() Members { return g.history[len(g.history)-1].members }

// tick lets one tick of the group's clock pass.
func (g *group) tick() {
	patience := uint64(g.host.opts.ElectionTicks)
	if g.role.Leader != 0 {
		g.led = g.host.ticks
	}
	_ = g.try("tick", func() error {
		g.raw.Tick()
		for node, since := range g.given {
			if g.host.ticks-since < patience {
				continue
			}
			// Either it arrived, and this changes nothing, or it was lost on the way.
			delete(g.given, node)
			g.raw.ReportSnapshot(uint64(node), raft.SnapshotFailure)
		}
		g.leaveJoint()
		return nil
	})
	for len(g.reads) > 0 && g.host.ticks-g.reads[0].since >= patience {
		g.loseReads(1)
	}
}

// step gives Raft a message of another node.
func (g *group) step(m *pb.Message) error {
	from := NodeID(m.GetFrom())
	if m.GetType() == pb.MsgReadIndex && g.raw.BasicStatus().RaftState == raft.StateLeader && !g.leads() {
		// Until it has committed an entry of its term a leader may not know what is committed,
		// and one that votes alone would answer all the same. Who asks will ask again.
		return nil
	}
	return g.try("message", func() error {
		switch m.GetType() {
		case pb.MsgSnap:
			g.from = from
		case pb.MsgApp:
			g.announced = m.GetCommit()
		case pb.MsgReadIndex:
			g.host.Hurry()
		}
		g.heard[from] = g.host.ticks
		if m.GetReject() && g.denies(m) || g.declines(m, false) {
			return nil
		}
		// Its errors say that a message came too late or from somebody who was removed.
		_ = g.raw.Step(m)
		return nil
	})
}

// denies reports whether a node refuses an entry that it has acknowledged to this leader: its answer
// comes late, or it has lost what it promised. Raft would send the entry again at once, and two nodes
// would keep each other busy without end. It is sent again when the node answers a heartbeat; one
// that is told there of committed entries that it lacks stands still.
func (g *group) denies(m *pb.Message) (denies bool) {
	now := g.raw.BasicStatus()
	if m.GetType() != pb.MsgAppResp || m.GetTerm() != now.GetTerm() || now.RaftState != raft.StateLeader {
		return false
	}
	g.raw.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		denies = denies || id == m.GetFrom() && m.GetIndex() <= pr.Match
	})
	return denies
}

// leaveJoint ends a change of several members at once, when this node leads and the first half
// of it has taken effect.
func (g *group) leaveJoint() {
	if len(g.members().Outgoing) == 0 || g.changed > g.handed || !g.leads() {
		return
	}
	if g.raw.ProposeConfChange(&pb.ConfChangeV2{}) == nil {
		g.last++
		g.changed = g.last
	}
}
