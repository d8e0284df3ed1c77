package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// fill makes a store as one machine has it, and leaves it closed.
func fill(t *testing.T, disk *fsx.Mem, name string, keys int) {
	t.Helper()
	host := base.Host{Disk: disk, Now: time.Now, Rand: rand.NewChaCha8([32]byte{byte(keys)}), Owner: "a test"}
	s, err := store.Create(t.Context(), host, base.CreateOptions{Vault: name}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	v, err := s.Vault(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	for i := range keys {
		tx := &vault.Tx{Actor: "alone"}
		tx.Put(fmt.Append(nil, "old", i), vault.Bytes([]byte("from before")), vault.PutOptions{})
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestTakeIn founds a cluster of which two nodes bring vaults that they had alone, one of them
// with the name of another one's.
func TestTakeIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3, "", "", "")
		fill(t, l.machines[1].disk, "ledger", 40)
		fill(t, l.machines[2].disk, "other", 10)
		l.start()
		for i := range 3 {
			for vault, last := range map[string]string{"ledger": "old39", "other": "old9"} {
				l.until("reading what was there before", func(ctx context.Context) error {
					value, err := get(ctx, l.node(i), vault, last)
					if err == nil && value != "from before" {
						err = fmt.Errorf("node %d has %q under %s", i, value, last)
					}
					return err
				})
			}
		}
		l.put(l.node(0), "ledger", "new", "v")
		l.stop(l.machines[1]) // who had it alone
		l.put(l.node(0), "ledger", "newer", "v")
		l.start(l.machines[1])
		l.until("reading where it came from", func(ctx context.Context) error {
			value, err := get(ctx, l.node(1), "ledger", "newer")
			if err == nil && value != "v" {
				err = fmt.Errorf("it has %q", value)
			}
			return err
		})
		l.stop()
	})
}

// bringing starts a cluster of one shard in which node 2 leads and has a vault of its own, which takes
// long to get to the others: think of 5 GiB.
func bringing(t *testing.T, seed uint64) *lab {
	l := newLab(t, seed, "", "", "")
	l.tune = func(o *Options, _ *base.Options) { o.Shards, o.CutEntries = 1, 10 }
	fill(t, l.machines[1].disk, "ledger", 40)
	l.start()
	l.net.keepFrom(1, true)
	l.net.keepFrom(3, true)
	l.until("a shard", func(context.Context) error {
		for i := range 3 {
			if l.node(i).shard(1) == nil {
				return errNotHere
			}
		}
		return nil
	})
	l.give(1, 2)
	l.until("founding", func(ctx context.Context) error {
		return l.node(1).CreateVault(ctx, base.CreateOptions{Vault: "main"})
	})
	return l
}

// TestBringerDies lets a node bring a vault into the cluster that it had alone, and die before anybody
// else has it: the group goes on without that vault.
func TestBringerDies(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := bringing(t, 43)
		l.until("taking in", func(context.Context) error {
			for i := range 3 {
				if l.node(i).shard(1).named("ledger") == nil || l.node(i).shard(1).named("main") == nil {
					return errNotHere
				}
			}
			return nil
		})
		l.machines[1].crash(false)
		for i := range 3 {
			l.net.keepFrom(groups.NodeID(i+1), false)
		}
		for round := range 2 {
			for i := range 40 { // the log is cut
				l.put(l.node(0), "main", fmt.Sprint(round, "-", i), "v")
				time.Sleep(time.Second)
			}
			l.shows(l.machines[2], fmt.Sprint(round, "-39"), "v")
			if st, err := l.node(2).Status(); err != nil || !st.Ready || !strings.Contains(fmt.Sprint(st.Warnings), "being imported") {
				t.Errorf("it is not ready: %+v, %v", st, err)
			}
			l.stop(l.machines[0], l.machines[2])
			l.start(l.machines[0], l.machines[2])
		}
		l.start(l.machines[1]) // it was not dead for ever
		l.until("writing what was taken in", func(ctx context.Context) error {
			_, err := get(ctx, l.node(2), "ledger", "old39")
			return err
		})
		l.put(l.node(0), "ledger", "k", "v")
		l.stop()
	})
}

// After a restart the log imports the vault again. A group that commits before any node has opened the vault exists
// only in the log, which must keep it even while other vaults fill it.
func TestGroupCommitsWhileImportedVaultOpens(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 44, "", "", "")
		l.tune = func(o *Options, _ *base.Options) { o.Shards, o.CutEntries = 1, 30 }
		fill(t, l.machines[0].disk, "ledger", 3)
		l.start()
		l.found("main", "")
		for i := range 3 {
			l.put(l.node(i), "ledger", fmt.Sprint("k", i), "v")
		}
		l.give(1, 1)
		l.put(l.node(0), "ledger", "acknowledged", "v")
		v, err := l.node(0).Vault(t.Context(), "ledger")
		l.must(err)
		l.net.cut(2, 1) // the followers get the next entry, but the leader never hears that
		l.net.cut(3, 1)
		l.work.Go(func() {
			tx := &vault.Tx{Actor: "lab"}
			tx.Put([]byte("in the log"), vault.Bytes([]byte("v")), vault.PutOptions{})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if _, err := v.Commit(ctx, tx); err == nil {
				t.Error("a write without a majority was acknowledged")
			}
		})
		time.Sleep(200 * time.Millisecond)
		for _, m := range l.machines {
			m.crash(false)
		}
		l.net.heal()
		l.ledgerStuck.Store(true)
		l.start()
		for i := range 40 {
			l.put(l.node(0), "main", fmt.Sprint(i), "v")
			time.Sleep(time.Second)
		}
		l.ledgerStuck.Store(false)
		for i := range 3 {
			l.until("reading the last write", func(ctx context.Context) error {
				value, err := get(ctx, l.node(i), "ledger", "in the log")
				if err == nil && value != "v" {
					t.Errorf("node %d has %q", i+1, value)
				}
				return err
			})
			l.put(l.node(i), "ledger", fmt.Sprint("later", i), "v")
		}
		l.stop()
	})
}
