package groups

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3/confchange"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// NodeID names a node of the cluster, for ever. It is never 0.
type NodeID uint64

// Members says who belongs to a group. Each list ascends.
type Members struct {
	// Voters decide: a majority of them.
	Voters []NodeID
	// Outgoing is empty but while members change: then a majority of these must agree too.
	Outgoing []NodeID
	// Learners get all entries and have no say.
	Learners []NodeID
	// Next are those among Outgoing that become learners when the change is complete.
	Next []NodeID
}

// lists returns the four lists in the order of the log and of frames.
func (m *Members) lists() [4]*[]NodeID {
	return [...]*[]NodeID{&m.Voters, &m.Outgoing, &m.Learners, &m.Next}
}

// All returns everybody in any list, ascending.
func (m Members) All() []NodeID {
	all := slices.Concat(m.Voters, m.Outgoing, m.Learners)
	slices.Sort(all)
	return slices.Compact(all)
}

// appendList appends a list as the log has it.
func appendList(dst []byte, list []NodeID) []byte {
	if len(list) == 0 {
		return append(dst, '-')
	}
	for i, n := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendUint(dst, uint64(n), 10)
	}
	return dst
}

// parseList is lenient: encoding again shows the difference.
func parseList(s string) (list []NodeID, err error) {
	if s == "-" {
		return nil, nil
	}
	for part := range strings.SplitSeq(s, ",") {
		n, err := strconv.ParseUint(part, 10, 64)
		if err != nil {
			return nil, err
		}
		list = append(list, NodeID(n))
	}
	return list, nil
}

// membersOf converts what Raft says.
func membersOf(cs *pb.ConfState) (m Members) {
	for i, list := range [...][]uint64{cs.GetVoters(), cs.GetVotersOutgoing(), cs.GetLearners(), cs.GetLearnersNext()} {
		var ids []NodeID
		for _, n := range list {
			ids = append(ids, NodeID(n))
		}
		slices.Sort(ids)
		*m.lists()[i] = ids
	}
	return m
}

// confState is the way back.
func (m Members) confState() *pb.ConfState {
	cs := &pb.ConfState{AutoLeave: new(false)}
	for i, list := range [...]*[]uint64{&cs.Voters, &cs.VotersOutgoing, &cs.Learners, &cs.LearnersNext} {
		for _, n := range *m.lists()[i] {
			*list = append(*list, uint64(n))
		}
	}
	return cs
}

// check says what is wrong with members that came from elsewhere. Raft panics at what this refuses.
func (m Members) check() error {
	for _, list := range m.lists() {
		for i, n := range *list {
			if n == 0 || i > 0 && n <= (*list)[i-1] {
				return fmt.Errorf("members %v: expected ascending node ids above 0", *list)
			}
		}
	}
	_, _, err := m.restore()
	return err
}

// restore gives Raft's own view of the members, or its objection.
func (m Members) restore() (tracker.Config, tracker.ProgressMap, error) {
	cs := m.confState()
	cfg, progress, err := confchange.Restore(confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0)}, cs)
	if err != nil {
		return cfg, progress, err
	}
	back := tracker.ProgressTracker{Config: cfg, Progress: progress}
	if err := cs.Equivalent(back.ConfState()); err != nil {
		return cfg, progress, errors.New("a node is in mutually exclusive member lists")
	}
	return cfg, progress, nil
}

// Change is a change of members. A node named in Voters or Learners is added, or becomes that.
// Several at once take effect together, by joint consensus: at no moment can an old majority and
// a new one decide apart.
type Change struct {
	Voters   []NodeID
	Learners []NodeID
	Remove   []NodeID
}

// steps converts a change for Raft.
func (c Change) steps() *pb.ConfChangeV2 {
	cc := &pb.ConfChangeV2{}
	add := func(kind pb.ConfChangeType, list []NodeID) {
		for _, n := range list {
			cc.Changes = append(cc.Changes, &pb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(uint64(n))})
		}
	}
	add(pb.ConfChangeAddNode, c.Voters)
	add(pb.ConfChangeAddLearnerNode, c.Learners)
	add(pb.ConfChangeRemoveNode, c.Remove)
	if len(cc.Changes) > 1 {
		// The host leaves the joint state itself: it must know of every entry that a leader
		// appends, to say which index a proposal gets.
		cc.Transition = pb.ConfChangeTransitionJointExplicit.Enum()
	}
	return cc
}

// allows says why a change cannot be made to these members. Once it is in the log it is too late
// to object, so it is tried here with Raft's own rules.
func (m Members) allows(c Change) error {
	named := slices.Concat(c.Voters, c.Learners, c.Remove)
	slices.Sort(named)
	switch {
	case len(named) == 0:
		return fmt.Errorf("%w: the change names no node", ErrInvalid)
	case named[0] == 0:
		return fmt.Errorf("%w: node 0 cannot be a member", ErrInvalid)
	case len(slices.Compact(slices.Clone(named))) != len(named):
		return fmt.Errorf("%w: the change names a node twice: %v", ErrInvalid, named)
	}
	cfg, progress, err := m.restore()
	if err != nil {
		return err
	}
	changer := confchange.Changer{Tracker: tracker.ProgressTracker{Config: cfg, Progress: progress, MaxInflight: 1}}
	cc := c.steps()
	if len(cc.Changes) > 1 {
		cfg, _, err = changer.EnterJoint(false, cc.Changes...)
	} else {
		cfg, _, err = changer.Simple(cc.Changes...)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if len(cfg.Voters[0]) == 0 {
		return fmt.Errorf("%w: no voters would be left", ErrInvalid)
	}
	return nil
}
