package groups

import (
	"cmp"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// frameBytes bounds a frame to a node, but for one that a single message fills.
const frameBytes = 16 << 20

// early reports whether a message may leave before this turn's sync.
//
// Answers to appends and votes promise what this disk holds. So do requests for votes: they name
// the last entry of this log, and if a crash took that back, a vote given for it would still
// count for the shorter log in the same term.
func early(t pb.MessageType) bool {
	switch t {
	case pb.MsgApp, pb.MsgHeartbeat, pb.MsgHeartbeatResp, pb.MsgReadIndex, pb.MsgReadIndexResp, pb.MsgTimeoutNow:
		return true
	}
	return false
}

// post sends the messages of a turn that may go early, or the others.
func (h *Host) post(turn []*work, first bool, send func(to NodeID, frame []byte)) {
	out := parcels{send: h.marked(send)}
	for _, w := range turn {
		for _, m := range w.ready.Messages {
			to := NodeID(m.GetTo())
			if early(m.GetType()) != first || to == h.opts.Node || w.g.declines(m, true) || w.g.repeats(m) || h.withhold(w.g, m) {
				continue
			}
			if m.GetType() == pb.MsgSnap {
				w.g.given[to] = h.ticks
				m = welcome(m, to)
			}
			out.add(to, w.g.id, m)
		}
	}
	out.post()
}

// parcels are frames under way to being sent: what goes to one node travels in one frame.
type parcels struct {
	send   func(to NodeID, frame []byte)
	frames []parcel
}

type parcel struct {
	to    NodeID
	frame []byte
}

func (p *parcels) add(to NodeID, g GroupID, m *pb.Message) {
	at := slices.IndexFunc(p.frames, func(f parcel) bool { return f.to == to })
	if at < 0 {
		at = len(p.frames)
		p.frames = append(p.frames, parcel{to: to})
	}
	f := &p.frames[at]
	size := len(m.GetSnapshot().GetData())
	for _, e := range m.GetEntries() {
		size += len(e.GetData()) + lineBytes
	}
	if len(f.frame) > 0 && len(f.frame)+size > frameBytes {
		p.send(to, f.frame)
		f.frame = nil
	}
	if len(f.frame) == 0 {
		f.frame = appendFrameHeader(make([]byte, 0, size+messageRoom), to)
	}
	f.frame = appendMessage(f.frame, g, m)
}

// messageRoom is about what a message takes besides its entries, with the marks of its frame.
const messageRoom = 192

func (p *parcels) post() {
	slices.SortFunc(p.frames, func(a, b parcel) int { return cmp.Compare(a.to, b.to) })
	for _, f := range p.frames {
		p.send(f.to, f.frame)
	}
}

// answer is what a group said last of how far its log agrees with the leader's.
type answer struct {
	to          NodeID
	term, index uint64
	tick        uint64
}

// repeats reports whether a message tells the leader what it was told a moment ago: Raft answers
// the news of a commit like an append. A leader that lost the first answer asks again at each
// tick, so one that comes in a later tick is no repetition.
func (g *group) repeats(m *pb.Message) bool {
	if m.GetType() != pb.MsgAppResp || m.GetReject() {
		return false
	}
	now := answer{NodeID(m.GetTo()), m.GetTerm(), m.GetIndex(), g.host.ticks}
	if now == g.answered {
		return true
	}
	g.answered = now
	return false
}

// tidings are appends without entries that wait: they say only what is committed, and the next
// entries say that too.
type tidings struct {
	group GroupID
	to    NodeID
	m     *pb.Message
	old   bool // Tell was called since
}

// hurryTicks is for how long nothing is held back behind a Hurry.
const hurryTicks = 2

// Hurry says that another node waits for what is committed here: for a moment Options.HoldCommits
// does not count.
func (h *Host) Hurry() { h.hurry = h.ticks + hurryTicks }

// withhold keeps a message back if it can wait.
func (h *Host) withhold(g *group, m *pb.Message) bool {
	if !h.opts.HoldCommits || m.GetType() != pb.MsgApp {
		return false
	}
	to := NodeID(m.GetTo())
	at := slices.IndexFunc(h.held, func(t tidings) bool { return t.group == g.id && t.to == to })
	switch waits := len(m.GetEntries()) == 0 && h.ticks >= h.hurry; {
	case waits && at >= 0:
		h.held[at].m = m
		return true
	case waits:
		h.held = append(h.held, tidings{group: g.id, to: to, m: m})
		return true
	case at >= 0:
		h.held = slices.Delete(h.held, at, at+1)
	}
	return false
}

// Holds reports whether there is something for Tell.
func (h *Host) Holds() bool { return len(h.held) > 0 }

// Tell sends what Options.HoldCommits has held back since before the last call.
func (h *Host) Tell(send func(to NodeID, frame []byte)) {
	if h.dead != nil {
		h.held = nil
		return
	}
	out := parcels{send: h.marked(send)}
	h.held = slices.DeleteFunc(h.held, func(t tidings) bool {
		if t.old {
			out.add(t.to, t.group, t.m)
		}
		return t.old
	})
	for i := range h.held {
		h.held[i].old = true
	}
	out.post()
}

// welcome makes sure that a node is among the members at the beginning that it is sent; otherwise
// its Raft would refuse it. It may have joined later: then it counts itself among the learners,
// who have no say, until it comes to the entry that says what it is.
func welcome(m *pb.Message, to NodeID) *pb.Message {
	s := m.GetSnapshot()
	members := membersOf(s.GetMetadata().GetConfState())
	if slices.Contains(members.All(), to) {
		return m
	}
	members.Learners = append(members.Learners, to)
	slices.Sort(members.Learners)
	meta := &pb.SnapshotMetadata{Index: s.Metadata.Index, Term: s.Metadata.Term, ConfState: members.confState()}
	return &pb.Message{Type: m.Type, To: m.To, From: m.From, Term: m.Term, Snapshot: &pb.Snapshot{Data: s.Data, Metadata: meta}}
}
