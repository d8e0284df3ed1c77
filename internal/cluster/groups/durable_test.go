package groups

import (
	"slices"
	"testing"

	"graven/internal/storage/fsx"
)

// restart closes a host and opens it again on a disk.
func (c *trio) restart(t *testing.T, n NodeID, d fsx.Disk) {
	t.Helper()
	want(t, c.hosts[n-1].Close(), nil)
	c.hosts[n-1] = open(t, options(n, d))
}

// deliver runs a host until it is idle. Its frames reach one peer, and the others are lost.
func (c *trio) deliver(t *testing.T, from, to NodeID) {
	t.Helper()
	for h := c.hosts[from-1]; h.Ready(); {
		_, err := h.Turn(func(peer NodeID, frame []byte) {
			if peer == to {
				want(t, c.hosts[to-1].Step(from, frame), nil)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// twoCandidates returns group 1 without a leader. Nodes 1 and 3 have won their pre-votes, and are about to ask for votes
// in the same term. fault sees the calls on the disk of node 2.
func twoCandidates(t *testing.T, fault func(fsx.Call) error) *trio {
	c := newTrio(t, 3)
	c.restart(t, 2, fsx.Fault(c.disks[1], fault))
	for _, h := range c.hosts {
		want(t, h.Found(1, []NodeID{1, 2, 3}, nil), nil)
	}
	c.pump()
	for _, n := range []NodeID{1, 3} {
		want(t, c.hosts[n-1].Campaign(1), nil)
		c.deliver(t, n, 2)
		c.deliver(t, 2, n)
	}
	return c
}

func TestVoteSurvivesARestart(t *testing.T) {
	c := twoCandidates(t, func(fsx.Call) error { return nil })
	c.deliver(t, 1, 2)
	c.deliver(t, 2, 1)
	c.restart(t, 2, c.disks[1])
	c.deliver(t, 3, 2)
	c.deliver(t, 2, 3)
	c.deliver(t, 1, 0)
	c.deliver(t, 3, 0)
	if a, b := c.hosts[0].Status(1), c.hosts[2].Status(1); a.Term != b.Term || a.Leader != 1 || b.Leader != 0 {
		t.Errorf("node 1 has leader %d in term %d, and node 3 has leader %d in term %d; expected only node 1 to win", a.Leader, a.Term, b.Leader, b.Term)
	}
}

func TestVoteIsSyncedBeforeItIsSent(t *testing.T) {
	var events []string
	c := twoCandidates(t, func(call fsx.Call) error {
		if call.Op == "sync" {
			events = append(events, "sync")
		}
		return nil
	})
	c.deliver(t, 1, 2)
	events = nil
	_, err := c.hosts[1].Turn(func(to NodeID, frame []byte) {
		list, err := parseFrame(frame, 2, to)
		want(t, err, nil)
		for _, sent := range list {
			events = append(events, sent.m.GetType().String())
		}
	})
	want(t, err, nil)
	if expected := []string{"sync", "MsgVoteResp"}; !slices.Equal(events, expected) {
		t.Errorf("got %q, expected %q", events, expected)
	}
}

func TestCutKeepsNewMembers(t *testing.T) {
	c := newTrio(t, 1)
	c.found(1, "")
	want(t, c.hosts[0].ChangeMembers(1, Change{Learners: []NodeID{2}}), nil)
	c.pump()
	index := c.propose(1, "after the change")
	c.pump()
	want(t, c.hosts[0].Cut(1, index, nil), nil)
	c.pump()
	c.restart(t, 1, c.disks[0])
	c.pump()
	if s := c.hosts[0].Status(1); s.Begin.Index != index || !slices.Equal(s.Members.Learners, []NodeID{2}) {
		t.Errorf("the log begins at %d with %+v, expected %d and learner 2", s.Begin.Index, s.Members, index)
	}
}
