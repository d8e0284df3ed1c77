package groups

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// work is what one group wants of a turn.
type work struct {
	g       *group
	ready   raft.Ready
	role    Role
	items   []*item
	durable bool // a sync must come before anything that rests on this
}

// Turn does what is due for all groups. It calls send with the frames for other nodes, one or two
// for each; a frame is send's to keep. What send drops is sent again some ticks later.
//
// After an error this node is dead. It has promised nothing that it cannot keep, and takes part
// in nothing any more.
func (h *Host) Turn(send func(to NodeID, frame []byte)) (Output, error) {
	if h.dead != nil {
		return Output{}, h.dead
	}
	turn := h.collect()

	// A crash before this line: nobody knows of this turn. A leader's entries may go now, while
	// this disk still writes: they count here only after the sync, as on any other node. What
	// goes now promises nothing, so a crash behind this line leaves messages that are true or
	// that nobody minds.
	h.post(turn, true, send)

	// The sync in here is the moment from which on the turn has happened. A crash before it
	// leaves any part of the frame, and that counts or does not: nobody was promised anything.
	if err := h.persist(turn); err != nil {
		h.dead = fmt.Errorf("%w: %w", ErrDead, err)
		return Output{}, h.dead
	}

	// Votes, requests for votes and answers to appends say what this disk holds, and it does. A
	// crash from here on loses messages, as networks do.
	h.post(turn, false, send)

	// The log knows that these entries are committed. After a crash they are handed out again.
	var out Output
	for _, w := range turn {
		if err := w.g.finish(w, &out); err == nil {
			h.mark(w.g)
		}
	}
	return out, nil
}

// Flush makes durable which groups were founded and removed, without a turn: nothing is sent. After
// an error this node is dead.
func (h *Host) Flush() error {
	if h.dead != nil {
		return h.dead
	}
	if err := h.persist(nil); err != nil {
		h.dead = fmt.Errorf("%w: %w", ErrDead, err)
	}
	return h.dead
}

// collect takes what Raft has ready for all groups that are due.
func (h *Host) collect() []*work {
	due := h.due
	h.due = nil
	slices.SortFunc(due, byID)
	var turn []*work
	for _, g := range due {
		g.due = false
		w := &work{g: g}
		if g.try("collect", func() error { w.collect(); return nil }) == nil {
			turn = append(turn, w)
		}
	}
	return turn
}

// collect takes what Raft has ready for a group, and says it in items.
func (w *work) collect() {
	g, s := w.g, w.g.store
	w.ready = g.raw.Ready()
	rd := &w.ready
	now := g.raw.BasicStatus()
	w.role = Role{Group: g.id, Term: now.GetTerm(), Leader: NodeID(now.Lead), Leading: now.RaftState == raft.StateLeader}

	// The order matters: every prefix of the items is a state in which this node may be.
	if g.cut != nil {
		w.items = append(w.items, g.cut)
		w.durable, g.cut = true, nil
	}
	known, renew := s.commit, false
	if !raft.IsEmptySnap(rd.Snapshot) {
		meta := rd.Snapshot.GetMetadata()
		known = meta.GetIndex()
		w.items = append(w.items, &item{
			word: start, group: g.id, index: known, term: meta.GetTerm(),
			members: membersOf(meta.GetConfState()), data: rd.Snapshot.GetData(),
		})
		// From here on earlier lines are not needed, so the vote must not stay behind with them.
		w.durable, renew = true, true
	}
	if term, vote := now.GetTerm(), NodeID(now.GetVote()); renew || term != s.term || vote != s.vote {
		w.items = append(w.items, &item{word: state, group: g.id, term: term, vote: vote})
		w.durable = true
	}
	if renew {
		w.items = append(w.items, &item{word: whole, group: g.id})
	}
	for _, e := range rd.Entries {
		w.items = append(w.items, itemOf(entry, g.id, e))
		w.durable = true
	}
	if index := rd.HardState.GetCommit(); index > known {
		w.items = append(w.items, &item{word: commit, group: g.id, index: index})
	}
	for _, e := range rd.CommittedEntries {
		// Who acts by new members must know after a crash that they were decided: it could ask
		// the old ones alone for their votes. The commit index of all other entries may be lost.
		w.durable = w.durable || e.GetType() != pb.EntryNormal
	}
}

// persist makes a turn durable, if anything in it must be: one append and one sync for all groups.
func (h *Host) persist(turn []*work) error {
	items, durable := h.queue, len(h.queue) > 0
	h.queue = nil
	for _, w := range turn {
		durable = durable || w.durable
	}
	if durable && h.copies {
		items = append(items, h.again()...)
	}
	for _, w := range turn {
		items = append(items, w.items...)
	}
	if len(items) == 0 && !durable {
		return nil
	}
	if err := h.journal.write(items, durable); err != nil {
		return err
	}
	for _, it := range items {
		if g := h.groups[it.group]; g != nil {
			if err := g.store.apply(it); err != nil {
				return err
			}
		}
		h.since += lineBytes + int64(len(it.data))
	}
	h.tidy()
	return nil
}

// finish hands out what a group's turn has for the layer above, and lets Raft go on.
func (g *group) finish(w *work, out *Output) error {
	return g.try("turn", func() error {
		rd := &w.ready
		if !raft.IsEmptySnap(rd.Snapshot) {
			b := &g.store.begin
			g.history = []membersAt{{b.index, b.members}}
			g.handed, g.handedTerm = b.index, b.term
			out.Installs = append(out.Installs, Install{Group: g.id, Index: b.index, Term: b.term, Data: b.data, From: g.from})
		}
		if len(rd.CommittedEntries) > 0 {
			list, err := g.hand(rd.CommittedEntries)
			if err != nil {
				return err
			}
			out.Committed = append(out.Committed, Committed{g.id, list})
		}
		w.role.Leading = w.role.Leading && g.handedTerm == w.role.Term
		g.last = g.store.last()
		if w.role != g.role {
			if w.role.Term != g.role.Term {
				g.changed = 0
			}
			out.Roles = append(out.Roles, w.role)
		}
		g.answerReads(rd.ReadStates, w.role, out)
		g.role = w.role
		// Here a leader learns that its own entries are durable, and a candidate that its own
		// vote is: both were waiting in Raft for this call.
		g.raw.Advance(*rd)
		g.leaveJoint()
		return nil
	})
}

// hand converts committed entries, and lets changes of members take effect.
func (g *group) hand(committed []*pb.Entry) ([]Entry, error) {
	list := make([]Entry, 0, len(committed))
	for _, e := range committed {
		if e.GetIndex() != g.handed+1 {
			panic(fmt.Sprintf("entry %d would be delivered after entry %d", e.GetIndex(), g.handed))
		}
		g.handed, g.handedTerm = e.GetIndex(), e.GetTerm()
		if e.GetType() == pb.EntryNormal {
			list = append(list, Entry{g.handed, g.handedTerm, dataOf(e)})
			continue
		}
		list = append(list, Entry{Index: g.handed, Term: g.handedTerm})
		var change pb.ConfChangeV2
		if err := proto.Unmarshal(e.GetData(), &change); err != nil {
			panic(fmt.Sprintf("entry %d: change of members: %v", g.handed, err))
		}
		now := g.raw.ApplyConfChange(&change)
		g.history = append(g.history, membersAt{g.handed, membersOf(now)})
	}
	return list, nil
}

// dataOf returns an entry's data as the layer above sees it: nil if there is none.
func dataOf(e *pb.Entry) []byte {
	if len(e.GetData()) == 0 || e.GetType() != pb.EntryNormal {
		return nil
	}
	return e.GetData()
}
