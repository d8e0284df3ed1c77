package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// These tests hold what was wrong once.

// TestLongValueAfterAKill acknowledges a long value in a term whose first entry every node reads
// again after a kill, and loses the leader's disk: the others still have the value's block.
func TestLongValueAfterAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3, "", "", "")
		l.tune = func(o *Options, _ *base.Options) { o.CutEntries = 10 }
		l.start()
		l.found("main", "")
		for i := range 15 {
			l.put(l.node(0), "main", fmt.Sprint("first", i), "v")
		}
		time.Sleep(12 * time.Second)
		l.put(l.node(0), "main", "more", "v") // the log is cut now
		time.Sleep(time.Second)
		p, _ := l.node(0).directory.place("main")
		lead, err := l.node(0).Leader("main")
		if err != nil {
			t.Fatal(err)
		}
		next := groups.NodeID(int(lead.ID)%3 + 1)
		if err := l.node(int(lead.ID) - 1).loop.ask(func(h *groups.Host) error { return h.Transfer(p.Shard, next) }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if lead, err = l.node(0).Leader("main"); err != nil || lead.ID == 0 {
			t.Fatal(lead, err)
		}
		at := int(lead.ID) - 1
		value := strings.Repeat("long ", 200_000)
		v, err := l.node(at).Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		c, err := v.StageBytes(t.Context(), []byte(value), "")
		if err != nil {
			t.Fatal(err)
		}
		tx := &vault.Tx{Actor: "lab"}
		tx.Put([]byte("k"), c, vault.PutOptions{})
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		for _, m := range l.machines {
			m.crash(false)
		}
		l.work.Wait()
		a, b := l.machines[(at+1)%3], l.machines[(at+2)%3]
		l.start(a, b)
		l.until("reading what was acknowledged", func(ctx context.Context) error {
			got, err := get(ctx, a.now().node.Load(), "main", "k")
			if err == nil && got != value {
				err = fmt.Errorf("it has %d bytes, wanted %d", len(got), len(value))
			}
			return err
		})
		l.stop(a, b)
	})
}

// TestRegionIsForLife restarts a node with another region than it has: it gives nothing away.
func TestRegionIsForLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3, "a", "a", "a", "b")
		l.start()
		l.found("main", "a")
		l.put(l.node(0), "main", "k", "secret")
		time.Sleep(5 * time.Second)
		p, _ := l.node(0).directory.place("main")
		id := l.node(0).shard(p.Shard).named("main").id
		refused := func() {
			t.Helper()
			if _, err := (&elder{node: l.node(3), peer: 1, vault: id}).founding(t.Context()); err == nil {
				t.Error("a node of region b got the keys of a vault of region a")
			}
		}
		refused()
		l.stop(l.machines[0])
		l.machines[0].member.Region = "b"
		l.start(l.machines[0])
		time.Sleep(5 * time.Second)
		refused()
		l.stop()
	})
}

// TestMajorityWithoutLearners asks who has something, of voters and learners.
func TestMajorityWithoutLearners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 6, "", "", "")
		l.start()
		l.found("main", "")
		learner := Member{ID: 4, Name: "node4", Address: "lab4"}
		l.until("adding", func(ctx context.Context) error { return l.node(0).tell(ctx, directoryCommand{Node: &learner}) })
		time.Sleep(10 * time.Second)
		p, _ := l.node(0).directory.place("main")
		err := l.node(0).majority(t.Context(), p.Shard, func(_ context.Context, peer groups.NodeID) error {
			if peer == learner.ID {
				return nil
			}
			return errors.New("does not have it")
		})
		if err == nil {
			t.Error("one voter and a learner are taken for a majority of three")
		}
		l.stop()
	})
}

// TestHoldOutlivesItsProposal lets a committer give up a group that was decided after all.
func TestHoldOutlivesItsProposal(t *testing.T) {
	r := &replica{}
	own := pendingGroup{height: 5, first: 10, index: 7, bytes: 100}
	r.hold(own)
	r.hold(pendingGroup{height: 5, first: 10, index: 9, bytes: 100, decided: true})
	r.release(own)
	if index, _ := r.needs(); index > 9 {
		t.Errorf("the log may be cut up to %d, and entry 9 is not settled", index)
	}
}

// TestTakeInOneName lets two nodes bring vaults of one name: one of them is taken in, and every
// node goes on.
func TestTakeInOneName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3, "", "", "")
		fill(t, l.machines[1].disk, "ledger", 40)
		fill(t, l.machines[2].disk, "ledger", 10)
		l.start()
		l.until("reading from a node without one", func(ctx context.Context) error {
			value, err := get(ctx, l.node(0), "ledger", "old9")
			if err == nil && value == "" {
				err = errors.New("it is not there")
			}
			return err
		})
		for i := range 3 {
			l.until(fmt.Sprintf("node %d applies its shards", i+1), func(ctx context.Context) error {
				for _, id := range l.node(i).shardIDs() {
					if err := l.node(i).upToDate(ctx, id, l.node(i).shard(id).await); err != nil {
						return fmt.Errorf("shard %d: %w", id, err)
					}
				}
				return nil
			})
		}
		l.stop()
	})
}

// TestRemoveOneOfTwo takes a node out whose vote is needed for that.
func TestRemoveOneOfTwo(t *testing.T) {
	for leads := range 2 {
		synctest.Test(t, func(t *testing.T) {
			l := begin(t, 9, nil, "", "")
			l.lead(l.machines[leads])
			for _, g := range l.node(0).shardIDs() {
				l.give(g, l.machines[leads].member.ID)
			}
			l.put(l.node(0), "main", "k", "v")
			name := l.machines[1].member.Name
			l.until("removing", func(ctx context.Context) error {
				if _, err := l.node(0).member(name); err != nil {
					return nil
				}
				return l.node(0).Remove(ctx, name)
			})
			l.put(l.node(0), "main", "k2", "v")
			l.stop()
		})
	}
}
