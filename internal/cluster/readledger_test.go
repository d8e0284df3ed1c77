package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	recorded "graven/internal/server/reads"
)

// readLedger opens the read ledger of main as a node's server does.
func (l *lab) readLedger(m *machine) *recorded.Ledger {
	l.t.Helper()
	n := m.now().node.Load()
	ledger, err := recorded.OpenOnNode(context.Background(), "main", recorded.Node{
		Name: m.member.Name, Vault: n.Vault, Barrier: n.Barrier, Now: time.Now, After: time.After, Run: rand.Text(),
		Create: func(ctx context.Context, name string) (*vault.Vault, error) {
			if err := n.CreateVault(ctx, base.CreateOptions{Vault: name}); err != nil {
				return nil, err
			}
			return n.Barrier(ctx, name)
		},
	})
	l.must(err)
	return ledger
}

// The reads of surviving nodes are recorded exactly once when the leader dies. Only the dead node leaves a gap, and only
// in bounded mode.
func TestReadLedgerAcrossAnElection(t *testing.T) {
	for mode, write := range map[string]func(*recorded.Ledger, context.Context, string, *recorded.Event) (*vault.Receipt, error){
		"strict": (*recorded.Ledger).Record, "bounded": (*recorded.Ledger).RecordAhead,
	} {
		t.Run(mode, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 93, func(o *Options, _ *base.Options) { o.Shards = 1 }, "", "", "")
				ledgers := map[*machine]*recorded.Ledger{}
				for _, m := range l.machines {
					ledgers[m] = l.readLedger(m)
				}
				head, leader := l.replica(l.machines[0]).View().Head(), l.leader()
				read := func(m *machine, key string) (ahead bool) {
					receipt, err := write(ledgers[m], t.Context(), "alice", &recorded.Event{How: "GET", Auth: "token", Key: []byte(key), Size: head.Size, Root: head.Root})
					if err != nil {
						t.Errorf("read %s: %v", key, err)
					}
					return receipt == nil
				}
				const each = 40
				var readers sync.WaitGroup
				for _, m := range l.others(leader) {
					readers.Go(func() {
						ahead := 0
						for i := range each {
							if read(m, fmt.Sprint(m.member.Name, "/", i)) {
								ahead++
							}
							time.Sleep(30 * time.Millisecond)
						}
						if (ahead > 0) != (mode == "bounded") {
							t.Errorf("%s answered %d reads ahead of their records", m.member.Name, ahead)
						}
					})
				}
				read(leader, "of the leader")
				time.Sleep(300 * time.Millisecond)
				for _, m := range l.others(leader) { // it commits what they send, and they do not hear of it
					l.net.keepFrom(m.member.ID, true)
				}
				time.Sleep(100 * time.Millisecond)
				leader.crash(false)
				for _, m := range l.others(leader) {
					l.net.keepFrom(m.member.ID, false)
				}
				readers.Wait()
				for _, m := range l.others(leader) {
					l.must(ledgers[m].Anchor(t.Context()))
				}
				l.start(leader)
				l.readLedger(leader)

				n := leader.now().node.Load()
				own, err := n.Barrier(t.Context(), "main.reads")
				l.must(err)
				seen := map[string]int{}
				for r, err := range recorded.All(recorded.View(own.View())) {
					l.must(err)
					if seen[string(r.Key)]++; seen[string(r.Key)] > 1 {
						t.Errorf("the read of %s is recorded twice", r.Key)
					}
				}
				if len(seen) != 2*each+1 {
					t.Errorf("%d reads are recorded, expected %d", len(seen), 2*each+1)
				}
				gaps, err := recorded.Gaps(recorded.View(own.View()))
				l.must(err)
				if mode == "strict" && len(gaps) != 0 || mode == "bounded" && (len(gaps) != 1 || gaps[0].Open || gaps[0].Node != leader.member.Name) {
					t.Errorf("after the death of %s the gaps are %v", leader.member.Name, gaps)
				}
				found, _, err := recorded.Compare(l.replica(leader), own, func(v *vault.Vault) error {
					_, err := n.Barrier(t.Context(), v.Name())
					return err
				}, func(string) {})
				if err != nil || len(found) > 0 {
					t.Errorf("the check finds %q, %v", found, err)
				}
			})
		})
	}
}
