package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/vault"
)

// An isolated leader still believes that it leads, and can sync its own log. That must not be enough for a receipt.
func TestNoReceiptWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 35, nil, "", "", "")
		l.leadAll()
		l.put(l.node(0), "main", "k", "replicated")
		v := l.machines[0].current("main")
		before := v.View().Size()
		l.net.cut(1, 2)
		l.net.cut(1, 3)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := putPlain("k", "isolated")(ctx, v); err == nil || v.View().Size() != before {
			t.Fatalf("the isolated leader answered %v, and grew from %d to %d records", err, before, v.View().Size())
		}
		l.net.heal()
		l.equal()
	})
}

// A rebuild would hide a group that a follower skipped, so none may happen.
func TestFollowersApplyEveryGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 36, nil, "", "", "")
		for i := range 110 {
			l.put(l.node(0), "main", fmt.Sprint("k", i), "v")
		}
		l.equal()
		if n := l.mended(); n > 0 {
			t.Errorf("%d replicas were rebuilt without a fault:\n%s", n, l.tail(20))
		}
	})
}

// eachLeader hands the vault main to each node in turn, and calls do with the leader's replica.
func (l *lab) eachLeader(do func(m *machine, v *vault.Vault)) {
	at, _ := l.node(0).directory.place("main")
	for _, m := range l.all() {
		l.give(at.Shard, m.member.ID)
		do(m, m.current("main"))
	}
}

func TestNewLeaderEnforcesWriteOnceKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 37, nil, "", "", "")
		v := l.machines[0].current("main")
		doc, number := v.Policy()
		doc.Once = []string{"evidence/"}
		_, err := v.SetPolicy(t.Context(), doc, number)
		l.must(err)
		l.put(l.node(0), "main", "evidence/1", "first")
		l.eachLeader(func(m *machine, v *vault.Vault) {
			if err := putPlain("evidence/1", "second")(t.Context(), v); err == nil || !strings.Contains(err.Error(), "once") {
				t.Fatalf("node %d answered %v, expected a refusal of the write-once key", m.member.ID, err)
			}
		})
		l.equal()
	})
}

func TestNewLeaderRecognizesARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 38, nil, "", "", "")
		commit := func(v *vault.Vault) *vault.Receipt {
			tx := &vault.Tx{Actor: "lab", ID: "order 1"}
			tx.Append(vault.Bytes([]byte("one effect")), "")
			receipt, err := v.Commit(t.Context(), tx)
			l.must(err)
			return receipt
		}
		first := commit(l.machines[0].current("main"))
		l.eachLeader(func(m *machine, v *vault.Vault) {
			if again := commit(v); again.Seq != first.Seq {
				t.Fatalf("node %d answered the retry with record %d, expected %d", m.member.ID, again.Seq, first.Seq)
			}
		})
		l.equal()
	})
}

// Node 3 learns that the vault has arrived in its new shard before it learns that the vault has left the old one.
func TestMoveWaitsForTheOldShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 39, nil, "", "", "")
		time.Sleep(2 * time.Second)
		l.leadAll()
		at, _ := l.node(0).directory.place("main")
		from, to := at.Shard, 3-at.Shard
		resume := busy(l.node(2), from)
		l.until("moving", func(ctx context.Context) error { return l.node(0).MoveVault(ctx, "main", uint64(to)) })
		time.Sleep(time.Second)
		if l.node(2).shard(to).named("main") != nil {
			t.Fatal("node 3 has the vault in two shards")
		}
		resume()
		l.equal()
	})
}

// Election timeouts are random, so the node is asked to campaign by a transfer.
func TestSickNodeDeclinesTheLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWard(t, 40, 100*time.Millisecond)
		sick := w.others(w.leader())[0]
		w.disks[sick].signer.away.Store(true)
		time.Sleep(2 * time.Second)
		w.becomes(sick, false, "the signer cannot be reached")
		n := w.leader().now().node.Load()
		at, _ := n.directory.place("main")
		term := n.shard(at.Shard).leads.Load()
		w.must(n.loop.ask(func(h *groups.Host) error {
			h.Avoid(nil) // like a leader that has not heard of the fault yet
			return h.Transfer(at.Shard, sick.member.ID)
		}))
		time.Sleep(500 * time.Millisecond)
		if n.shard(at.Shard).leads.Load() != term {
			t.Errorf("the sick node has ended the leader's term %d", term)
		}
	})
}
