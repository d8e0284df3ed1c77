package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
)

// withAndWithoutSignatures runs a test in both kinds of cluster.
func withAndWithoutSignatures(t *testing.T, nodes int, test func(t *testing.T, op *operator)) {
	for _, signs := range []bool{true, false} {
		t.Run(fmt.Sprint("signed=", signs), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newOperator(t, 1, nodes, signs)) })
		})
	}
}

// addOne returns a new node that votes.
func (op *operator) addOne() *machine {
	op.lab.must(op.add())
	all := op.lab.all()
	return all[len(all)-1]
}

// Node 3 is down while a new node replaces node 1. Then node 2 fails, and only a stranger can tell node 3 of the change.
// Without signatures that takes an entry in its ticket.
func TestAMajorityWithANodeThatMissedAChange(t *testing.T) {
	withAndWithoutSignatures(t, 3, func(t *testing.T, op *operator) {
		l, m := op.lab, op.lab.all()
		time.Sleep(2 * time.Second) // node 3 has saved the first signed membership
		op.crash(m[2])
		late := op.addOne()
		l.must(op.takeOut(m[0]))
		op.crash(m[0])
		op.crash(m[1])
		op.boot(m[2])
		time.Sleep(10 * time.Second)
		if _, err := m[2].now().node.Load().member(late.member.Name); (err == nil) != op.signs {
			t.Errorf("node 3 looks for the new node in its directory: %v", err)
		}
		l.must(op.resume([]*machine{m[2], late}))
	})
}

// Node 5 is down while nodes 3, 4 and 5 move. Then those three are the majority, and node 5 knows no address of a peer.
func TestAMajorityWithNodesThatMissedAMove(t *testing.T) {
	withAndWithoutSignatures(t, 5, func(_ *testing.T, op *operator) {
		l, m := op.lab, op.lab.all()
		op.crash(m[3])
		op.crash(m[4])
		l.must(op.setAddress(m[3]))
		l.must(op.setAddress(m[4]))
		op.boot(m[3])
		time.Sleep(5 * time.Second)
		op.crash(m[2])
		l.must(op.setAddress(m[2]))
		op.crash(m[0])
		op.crash(m[1])
		l.start(m[2:]...)
		l.must(op.resume(m[2:]))
	})
}

// The leader dies as soon as it has committed a move. The only other node with that entry does not know it to be committed.
func TestAMajorityAfterAMoveThatOnlyTheLeaderApplied(t *testing.T) {
	withAndWithoutSignatures(t, 3, func(t *testing.T, op *operator) {
		l, m := op.lab, op.lab.all()
		l.leadAll()
		op.crash(m[2])
		time.Sleep(3 * time.Second)
		moved := m[2].member
		moved.Address = "moved:1"
		c := directoryCommand{Node: &moved}
		if op.signs {
			next, err := l.node(0).Membership().Next(op.cluster(), op.public())
			l.must(err)
			next.Set(moved)
			c.Node = nil
			c.Signed, err = next.Sign(op.signer)
			l.must(err)
		}
		l.must(l.node(0).tell(t.Context(), c))
		op.crash(m[0])
		op.listens.Store(moved.ID, moved.Address)
		time.Sleep(time.Second)
		if now, _ := l.node(1).member(moved.Name); now.Address == moved.Address {
			t.Fatal("node 2 has applied the move, so this test shows nothing")
		}
		op.boot(m[2])
		l.must(op.resume(m[1:]))
	})
}

// The leader moves between the making of a ticket and the first start of its node, which must reach the leader to begin.
func TestANewNodeFindsALeaderThatHasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		op := newOperator(t, 1, 3, false)
		l, leader := op.lab, op.lab.machines[0]
		self, known, err := l.node(0).Add(t.Context(), Member{Name: "late", Address: "late:1"})
		l.must(err)
		op.crash(leader)
		l.must(op.setAddress(leader))
		op.boot(leader)
		l.leadAll()
		op.boot(l.add(self, nil, known))
	})
}

// A node without a leader is called by nodes that have certificates of the cluster, and say that they are members.
func TestIntroductionsAdmitNoStranger(t *testing.T) {
	withAndWithoutSignatures(t, 4, func(t *testing.T, op *operator) {
		l, m := op.lab, op.lab.all()
		away, removed := m[2], m[3]
		withRemoved := l.node(0).Membership()
		l.must(op.takeOut(removed))
		op.crash(removed)
		time.Sleep(2 * time.Second)
		op.crash(away)
		passing := op.addOne() // the node that is away hears neither of its coming nor of its going
		withPassing := passing.now().node.Load().Membership()
		l.must(op.takeOut(passing))
		op.crash(passing)
		newest := l.node(0).Membership()
		op.crash(m[0])
		op.crash(m[1])
		op.boot(away)

		stranger := Member{ID: 77, Name: "stranger", Address: "stranger:1"}
		// admits reports whether the node takes a caller for a peer.
		admits := func(caller Member, signed *SignedMembership) bool {
			text, err := json.Marshal(roster{Term: 1 << 40, Index: 1 << 40, Nodes: []Member{away.member, caller, stranger}, Signed: signed})
			l.must(err)
			o := op.options(caller)
			o.Receive, o.Introduction = func(mesh.NodeID, []byte) {}, func(bool) []byte { return text }
			network, err := mesh.Listen(o)
			l.must(err)
			defer network.Close()
			network.Set(away.member.peer())
			time.Sleep(10 * time.Second)
			resp, err := network.Client(mesh.NodeID(away.member.ID)).Get("https://peer/")
			if err == nil {
				l.must(resp.Body.Close())
			} else if !errors.Is(err, mesh.ErrUnsent) || !strings.Contains(err.Error(), "has no peer") {
				t.Errorf("node %s fails for another reason: %v", caller.Name, err)
			}
			return err == nil
		}
		claim := &Membership{Cluster: op.cluster(), Serial: 99, Nodes: []Member{away.member, stranger}}
		forged := signedBy(t, otherAuthority, claim)
		claim.Cluster = labCluster
		for _, c := range []struct {
			what   string
			caller Member
			signed *SignedMembership
		}{
			{"a stranger without a signature", stranger, nil},
			{"a stranger with another key's signature", stranger, forged},
			{"a stranger with a signature for another cluster", stranger, signedBy(t, op.signer, claim)},
			{"a stranger with a list that does not have it", stranger, newest},
			{"a removed node", removed.member, withRemoved},
			{"a removed node, after a list without it was shown", passing.member, withPassing},
		} {
			if admits(c.caller, c.signed) {
				t.Errorf("%s is admitted", c.what)
			}
		}
		if !admits(m[0].member, nil) {
			t.Error("a member is refused")
		}
		if op.signs && admits(stranger, nil) {
			t.Error("a stranger is admitted on a member's word alone")
		}
	})
}

// The removed node and the leader are turned off as soon as the command returns. The two that remain are a majority
// only if one of them knows that the removal is committed.
func TestAMajorityRightAfterARemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 1, func(o *Options, _ *base.Options) { o.Shards = 1 }, "", "", "", "")
		l.leadAll()
		l.must(l.node(0).tell(t.Context(), directoryCommand{Leave: new(groups.NodeID(4))}))
		err := base.ErrBusy
		for i := 0; i < 20_000 && err != nil; i++ { // as the command does, but more often
			time.Sleep(time.Millisecond)
			err = l.node(0).counted(t.Context(), l.machines[3].member)
		}
		l.must(err)
		l.machines[0].crash(false)
		l.machines[3].crash(false)
		l.put(l.node(1), "main", "k", "v")
		l.until("reading the directory", func(ctx context.Context) error {
			_, err := l.node(1).freshPlan(ctx)
			return err
		})
	})
}
