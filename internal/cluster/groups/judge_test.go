package groups

import (
	"bytes"
	"crypto/sha256"
	"fmt"
)

// judge sees everything that all hosts say, and keeps the first thing that must not be.
type judge struct {
	err    error
	truth  map[GroupID]*truth
	counts *counts
}

// counts say what happened, so that a test can tell that it did.
type counts struct{ entries, crashes, kills, installs, cuts, changes, joints, reads, lost, splits, duels int }

// truth is what a group has decided, as far as anybody was told.
type truth struct {
	entries []Entry // entries[i] has index i+2
	// digests chain the entries: digests[i] is the state up to index i+1.
	digests  [][32]byte
	leaders  map[uint64]NodeID
	members  map[uint64]string    // after the entry with that index
	proposed map[[2]uint64]string // by index and term
	done     map[string]bool      // data that was handed out
}

func newJudge(groups int, c *counts) *judge {
	j := &judge{truth: map[GroupID]*truth{}, counts: c}
	for g := range groups {
		j.truth[GroupID(g+1)] = &truth{
			digests: make([][32]byte, 1), leaders: map[uint64]NodeID{}, members: map[uint64]string{},
			proposed: map[[2]uint64]string{}, done: map[string]bool{},
		}
	}
	return j
}

func (j *judge) fail(format string, args ...any) {
	if j.err == nil {
		j.err = fmt.Errorf(format, args...)
	}
}

// last returns the last index that anybody was told of.
func (t *truth) last() uint64 { return uint64(len(t.entries)) + 1 }

func digest(before [32]byte, e Entry) [32]byte {
	return sha256.Sum256(fmt.Appendf(before[:], "%d %d %q", e.Index, e.Term, e.Data))
}

// committed takes an entry that a node hands out. All nodes, in all lives, must say the same.
func (j *judge) committed(node NodeID, g GroupID, e Entry) {
	t := j.truth[g]
	switch {
	case e.Index > t.last()+1 || e.Index < 2:
		j.fail("node %d, group %d: entry %d comes, the last one anybody saw was %d", node, g, e.Index, t.last())
		return
	case e.Index <= t.last():
		if old := t.entries[e.Index-2]; old.Term != e.Term || !bytes.Equal(old.Data, e.Data) {
			j.fail("node %d, group %d: entry %d is %q of term %d; it was %q of term %d", node, g, e.Index, e.Data, e.Term, old.Data, old.Term)
		}
		return
	}
	if want, known := t.proposed[[2]uint64{e.Index, e.Term}]; e.Data != nil && (!known || want != string(e.Data)) {
		j.fail("group %d: entry %d of term %d is %q; proposed with that index was %q", g, e.Index, e.Term, e.Data, want)
	}
	if e.Data != nil {
		if t.done[string(e.Data)] {
			j.fail("group %d: %q was decided twice", g, e.Data)
		}
		t.done[string(e.Data)] = true
	}
	j.counts.entries++
	t.entries = append(t.entries, Entry{e.Index, e.Term, bytes.Clone(e.Data)})
	t.digests = append(t.digests, digest(t.digests[len(t.digests)-1], e))
}

// role takes what a node says of the leader.
func (j *judge) role(node NodeID, r Role) {
	if r.Leading && r.Leader != node {
		j.fail("node %d leads group %d in term %d, and says that %d does", node, r.Group, r.Term, r.Leader)
	}
	if r.Leader == 0 {
		return
	}
	t := j.truth[r.Group]
	if other := t.leaders[r.Term]; other != 0 && other != r.Leader {
		j.fail("group %d has two leaders in term %d: %d and %d", r.Group, r.Term, other, r.Leader)
	}
	t.leaders[r.Term] = r.Leader
}

// status holds members and bounds against what others said.
func (j *judge) status(node NodeID, g GroupID, s Status) {
	if s.Broken != nil {
		j.fail("node %d: %w", node, s.Broken)
	}
	if s.First-1 > s.Applied || s.Applied > s.Commit || s.Commit > s.Last {
		j.fail("node %d, group %d: %+v", node, g, s)
	}
	if s.Applied == 0 {
		return // it waits for its first description
	}
	t := j.truth[g]
	if old, known := t.members[s.Applied]; known && old != deciders(s.Members) {
		j.fail("node %d, group %d: after entry %d it says that %s decide; others said %s", node, g, s.Applied, deciders(s.Members), old)
	}
	t.members[s.Applied] = deciders(s.Members)
	if len(s.Members.Outgoing) > 0 {
		j.counts.joints++
	}
}

// deciders leaves out the learners: a node counts itself among them before it comes to the entry by
// which it joined, and so does who begins with what that node had.
func deciders(m Members) string { return fmt.Sprint(m.Voters, m.Outgoing, m.Next) }
