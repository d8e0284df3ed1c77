package groups

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// ErrCorrupt says that the log contradicts itself: a bug, or another hand.
var ErrCorrupt = errors.New("the Raft log is inconsistent")

// store is what the log on the disk says of one group, in memory. Items change it, and nothing
// else does: those that a turn has just made durable, and after a restart the same ones again.
// It is the raft.Storage of the group.
//
// Invariants: begin.index <= commit <= begin.index + len(entries); no entry is of a later term
// than the node.
type store struct {
	begin  item   // start or cut: the log begins behind its index
	term   uint64 // of the node
	vote   NodeID
	commit uint64

	entries []*pb.Entry // the first one has index begin.index+1
	bytes   int64       // about what a copy of all this takes in the log

	// started is the height of the frame with the newest start line, and needed that of the oldest
	// frame that the group needs: of the newest start line that was followed by whole. A crash may
	// have come between the two. 0: there is none yet.
	started, needed uint64
}

// lineBytes is about the length of a line of the log.
const lineBytes = 48

// last returns the index of the last entry.
func (s *store) last() uint64 { return s.begin.index + uint64(len(s.entries)) }

// apply lets one item happen.
func (s *store) apply(it *item) error {
	wrong := func(what string) error {
		return fmt.Errorf("%w: frame %d, group %d: %s %d of term %d: %s; the log has %d to %d, committed to %d",
			ErrCorrupt, it.height, it.group, words[it.word], it.index, it.term, what, s.begin.index+1, s.last(), s.commit)
	}
	switch it.word {
	case start, cut:
		if it.index < s.begin.index {
			return wrong("the log already begins after this entry")
		}
		if term, err := s.Term(it.index); err != nil || term != it.term {
			if it.word == cut {
				return wrong("the log has no such entry")
			}
			s.truncate(0)
		} else {
			s.drop(int(it.index - s.begin.index))
		}
		s.bytes += int64(len(it.data) - len(s.begin.data))
		s.begin = *it
		s.commit = max(s.commit, it.index)
		if s.term < it.term {
			// The state line stands behind, and a crash may have come between them.
			s.term, s.vote = it.term, 0
		}
		if it.word == start {
			s.started = it.height
		}
	case state:
		if it.term < s.term || it.term == s.term && s.vote != 0 && it.vote != s.vote {
			return wrong(fmt.Sprintf("vote for %d after a vote for %d in term %d", it.vote, s.vote, s.term))
		}
		s.term, s.vote = it.term, it.vote
	case entry, again:
		at := it.index - s.begin.index - 1 // where in entries
		if it.index <= s.begin.index || it.index > s.last()+1 {
			return wrong("the entry does not connect to the log")
		}
		if it.term > s.term {
			return wrong(fmt.Sprintf("the node is in term %d", s.term))
		}
		if it.word == again && it.index <= s.last() {
			if s.entries[at].GetTerm() != it.term {
				return wrong(fmt.Sprintf("the entry there is of term %d", s.entries[at].GetTerm()))
			}
			return nil
		}
		if it.index <= s.commit {
			return wrong("the entry is already committed")
		}
		s.truncate(int(at))
		s.entries = append(s.entries, it.entry())
		s.bytes += lineBytes + int64(len(it.data))
	case commit:
		if it.index > s.last() {
			return wrong("there is no such entry")
		}
		s.commit = max(s.commit, it.index)
	case whole:
		s.needed = s.started
	}
	return nil
}

// entry converts an item for Raft.
func (it *item) entry() *pb.Entry {
	e := &pb.Entry{Term: new(it.term), Index: new(it.index), Type: pb.EntryNormal.Enum(), Data: it.data}
	if it.kind == forMembers {
		e.Type = pb.EntryConfChangeV2.Enum()
	}
	return e
}

// itemOf is the way back.
func itemOf(w word, g GroupID, e *pb.Entry) *item {
	it := &item{word: w, group: g, index: e.GetIndex(), term: e.GetTerm(), data: e.GetData()}
	if e.GetType() != pb.EntryNormal {
		it.kind = forMembers
	}
	return it
}

// truncate removes the entries from a place on. Raft may still hold the old slice, so what
// follows is written into another one.
func (s *store) truncate(at int) {
	if at == len(s.entries) {
		return
	}
	for _, e := range s.entries[at:] {
		s.bytes -= lineBytes + int64(len(e.GetData()))
	}
	s.entries = s.entries[:at:at]
}

// drop removes the first n entries and lets their memory go.
func (s *store) drop(n int) {
	if n == 0 {
		return
	}
	for _, e := range s.entries[:n] {
		s.bytes -= lineBytes + int64(len(e.GetData()))
	}
	s.entries = append([]*pb.Entry(nil), s.entries[n:]...)
}

// copy returns the items that say all of this once more.
func (s *store) copy() []*item {
	begin := s.begin
	begin.word = start
	items := []*item{&begin}
	g := begin.group
	if s.term > 0 {
		items = append(items, &item{word: state, group: g, term: s.term, vote: s.vote})
	}
	for _, e := range s.entries {
		items = append(items, itemOf(again, g, e))
	}
	if s.commit > begin.index {
		items = append(items, &item{word: commit, group: g, index: s.commit})
	}
	return append(items, &item{word: whole, group: g})
}

// InitialState is for Raft, as all that follows. It owns nothing that it returns.
func (s *store) InitialState() (*pb.HardState, *pb.ConfState, error) {
	hard := &pb.HardState{Term: new(s.term), Vote: new(uint64(s.vote)), Commit: new(s.commit)}
	return hard, s.begin.members.confState(), nil
}

// Entries returns those in [lo, hi) that are together at most limit bytes, but at least one.
func (s *store) Entries(lo, hi, limit uint64) ([]*pb.Entry, error) {
	switch {
	case lo <= s.begin.index:
		return nil, raft.ErrCompacted
	case hi > s.last()+1 || lo >= hi:
		return nil, raft.ErrUnavailable
	}
	list := s.entries[lo-s.begin.index-1 : hi-s.begin.index-1]
	size := uint64(0)
	for i, e := range list {
		if size += lineBytes + uint64(len(e.GetData())); size > limit && i > 0 {
			return list[:i:i], nil
		}
	}
	return list[:len(list):len(list)], nil
}

// Term returns the term of an entry, or of the one that the log begins behind.
func (s *store) Term(index uint64) (uint64, error) {
	switch {
	case index < s.begin.index:
		return 0, raft.ErrCompacted
	case index > s.last():
		return 0, raft.ErrUnavailable
	case index == s.begin.index:
		return s.begin.term, nil
	}
	return s.entries[index-s.begin.index-1].GetTerm(), nil
}

// LastIndex returns the index of the last entry.
func (s *store) LastIndex() (uint64, error) { return s.last(), nil }

// FirstIndex returns the index of the first entry, which need not be there yet.
func (s *store) FirstIndex() (uint64, error) { return s.begin.index + 1, nil }

// Snapshot returns where the log begins, for a node that is too far behind.
func (s *store) Snapshot() (*pb.Snapshot, error) {
	return &pb.Snapshot{
		Data:     s.begin.data,
		Metadata: &pb.SnapshotMetadata{ConfState: s.begin.members.confState(), Index: new(s.begin.index), Term: new(s.begin.term)},
	}, nil
}
