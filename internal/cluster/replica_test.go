package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// leader waits until somebody leads the vault main, and returns his machine.
func (l *lab) leader() (m *machine) {
	l.t.Helper()
	l.until("a leader", func(context.Context) error {
		for _, a := range l.all() {
			p := a.now()
			if p == nil {
				continue
			}
			lead, err := p.node.Load().Leader("main")
			for _, b := range l.all() {
				if err == nil && lead.ID == b.member.ID && b.now() != nil {
					m = b
					return nil
				}
			}
		}
		return errors.New("there is none")
	})
	return m
}

// others are all machines but one.
func (l *lab) others(m *machine) (list []*machine) {
	for _, o := range l.all() {
		if o != m {
			list = append(list, o)
		}
	}
	return list
}

// mended counts how often a replica was taken out of service.
func (l *lab) mended() int { return strings.Count(l.tail(1<<20), "a replica is out of service") }

// TestFailedWrite lets one change of a vault fail at its leader. The vault is written again soon, and
// nothing is lost.
func TestFailedWrite(t *testing.T) {
	for k := int64(1); k <= 10; k += 3 {
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 7, nil, "", "", "")
				l.put(l.node(0), "main", "first", "v")
				p := l.leader().now()
				p.disk.fail.Store(k)
				for i := range 10 {
					l.put(p.node.Load(), "main", fmt.Sprint("key", i), "v")
				}
				if p.disk.fail.Load() != 0 {
					t.Error("nothing failed")
				}
				for i := range 10 {
					for _, m := range l.all() {
						l.shows(m, fmt.Sprint("key", i), "v")
					}
				}
				l.equal()
			})
		})
	}
}

// TestDiverged gives one replica a history of its own. It stops serving it, and is made again.
func TestDiverged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 8, nil, "", "", "")
		l.put(l.node(0), "main", "key", "one")
		odd := l.others(l.leader())[0]
		l.shows(odd, "key", "one")
		l.stop(odd)
		store, err := store.Open(t.Context(), base.Host{Disk: odd.disk, Now: time.Now, Rand: strings.NewReader(strings.Repeat("r", 999))}, base.Options{ScrubPeriod: -1}, scrub.New)
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		tx := &vault.Tx{Actor: "an operator"}
		tx.Put([]byte("key"), vault.Bytes([]byte("two")), vault.PutOptions{})
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		l.start(odd)
		l.put(l.leader().now().node.Load(), "main", "key", "three")
		l.shows(odd, "key", "three")
		if l.mended() == 0 {
			t.Error("nobody has noticed")
		}
		l.equal()
	})
}

// TestFounderDies lets the node that founds a vault die with it. The others have its keys.
func TestFounderDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 9, func(o *Options, _ *base.Options) { o.Shards = 1 }, "", "", "")
		founder := l.leader()
		for _, m := range l.others(founder) {
			l.net.keepFrom(m.member.ID, true) // nobody gives them keys that they ask for
		}
		if err := founder.now().node.Load().CreateVault(t.Context(), base.CreateOptions{Vault: "second"}); err != nil {
			t.Fatal(err)
		}
		founder.crash(true)
		for _, m := range l.others(founder) {
			l.net.keepFrom(m.member.ID, false)
		}
		l.put(l.others(founder)[0].now().node.Load(), "second", "key", "v")
		l.start(founder)
		l.stop()
	})
}

// TestLongValueSurvives lets a leader die as soon as it has acknowledged a value that is too long
// for a group.
func TestLongValueSurvives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 10, nil, "", "", "")
		l.put(l.node(0), "main", "key", "v")
		for _, m := range l.machines {
			l.shows(m, "key", "v")
		}
		long := strings.Repeat("long ", 100_000)
		for round := range 3 {
			lead, key := l.leader(), fmt.Sprint("key", round)
			for _, m := range l.others(lead) {
				l.net.keepFrom(m.member.ID, true)
			}
			v, err := lead.now().node.Load().Vault(t.Context(), "main")
			if err != nil {
				t.Fatal(err)
			}
			c, err := v.Stage(t.Context(), strings.NewReader(key+long))
			if err != nil {
				t.Fatal(err)
			}
			tx := &vault.Tx{Actor: "lab", ID: key}
			tx.Put([]byte(key), c, vault.PutOptions{})
			if _, err := v.Commit(t.Context(), tx); err != nil {
				t.Fatal(err)
			}
			lead.crash(true)
			for _, m := range l.others(lead) {
				l.net.keepFrom(m.member.ID, false)
			}
			for _, m := range l.others(lead) {
				l.shows(m, key, key+long)
			}
			l.start(lead)
		}
		l.equal()
	})
}

// TestSweep keeps a block that goes ahead of its group as long as the group may come.
func TestSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 11, nil, "", "", "")
		lead := l.leader()
		other := l.others(lead)[0]
		l.put(lead.now().node.Load(), "main", "key", "v")
		l.shows(other, "key", "v")
		v, err := lead.now().node.Load().Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		there := func() bool {
			for name := range allFiles(other.disk, "vaults/main/blocks/open") {
				if strings.Contains(name, "/up-") {
					return true
				}
			}
			return false
		}
		s := other.now().node.Load().shard(1)
		if s.named("main") == nil {
			s = other.now().node.Load().shard(2)
		}
		b, file := longBlock(t, v.ID())
		if err := s.brought.take(s.named("main").vault.Load(), b, 7, file); err != nil {
			t.Fatal(err)
		}
		if s.sweep(7); !there() {
			t.Error("a group of this term may still need it")
		}
		if s.sweep(8); there() {
			t.Error("nobody needs it any more")
		}
		l.stop()
	})
}

// longBlock makes a chunk block in a store of its own.
func longBlock(t *testing.T, vault record.VaultID) (record.Block, fsx.File) {
	t.Helper()
	store, err := block.Open(fsx.NewDir(fsx.NewMem(), fsx.VaultRules()).Sub("blocks"), vault)
	if err != nil {
		t.Fatal(err)
	}
	up, err := store.NewUpload("main", 8<<20)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := up.Write([]byte(strings.Repeat("x", 300<<10))); err != nil {
		t.Fatal(err)
	}
	done, err := up.Finish()
	if err != nil {
		t.Fatal(err)
	}
	f, err := store.OpenFile(done.Block)
	if err != nil {
		t.Fatal(err)
	}
	return done.Block, f
}

// TestLostLog gives a founder an empty disk. It must not come back as the same node: it has
// forgotten its votes.
func TestLostLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 12, nil, "", "", "")
		m := l.machines[2]
		l.stop(m)
		l.mu.Lock()
		m.disk = fsx.NewMem()
		m.disk.Record()
		l.mu.Unlock()
		p := m.boot()
		select {
		case <-p.ready:
			t.Error("it takes part")
		case <-time.After(10 * time.Second):
		}
		if !errors.Is(l.wrong(), ErrBegan) {
			t.Errorf("it says %v", l.wrong())
		}
		m.crash(false)
		l.put(l.node(0), "main", "key", "v")
		l.stop()
	})
}

// TestDeposedRefuses stops the process of a leader while another one takes its place and decides. The
// first one, which goes on as if nothing had happened, must not judge by what it knows.
func TestDeposedRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 13, nil, "", "", "")
		l.put(l.node(0), "main", "key", "old")
		old := l.leader()
		l.shows(old, "key", "old")
		p := old.now()
		v, err := p.node.Load().Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		p.ice.close()
		time.Sleep(5 * time.Second)
		l.until("deleting the key", func(ctx context.Context) error {
			v, err := l.others(old)[0].now().node.Load().Vault(ctx, "main")
			if err != nil {
				return err
			}
			tx := &vault.Tx{Actor: "lab", ID: "delete"}
			tx.Delete([]byte("key"), vault.DeleteOptions{AllowAbsent: true})
			_, err = v.Commit(ctx, tx)
			return err
		})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		tx := &vault.Tx{Actor: "lab", ID: "new"}
		tx.Put([]byte("key"), vault.Bytes([]byte("new")), vault.PutOptions{If: &record.Cond{Kind: record.Absent}})
		// The request arrives before the node can hear of the new leader. Otherwise the scheduler
		// would decide whether the stale state is consulted at all.
		answer := make(chan error, 1)
		go func() {
			_, err := v.Commit(ctx, tx)
			answer <- err
		}()
		synctest.Wait()
		p.ice.open()
		if err := <-answer; err != nil {
			t.Error(err)
		}
		l.equal()
	})
}

// TestOldTerm brings a group into the log that was made in an earlier term. It counts nowhere.
func TestOldTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 14, nil, "", "", "")
		l.put(l.node(0), "main", "key", "v")
		var r *replica
		l.until("finding the leader's replica", func(context.Context) (err error) {
			r, err = l.leader().now().node.Load().named("main")
			return err
		})
		g := wal.Group{Height: 1000, First: 1000, Records: 1, Lines: []byte("nobody reads this\n")}
		frame, err := g.Pack(nil, r.id, r.term.Load()-1)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.shard.node.loop.propose(r.shard.id, r.term.Load(), frame); err != nil {
			t.Fatal(err)
		}
		l.equal()
		if l.mended() > 0 {
			t.Error("somebody took it")
		}
	})
}

// TestCutBlackout cuts the log at every chance, and takes the power from all nodes: what was
// acknowledged is in the log or in the vaults.
func TestCutBlackout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 15, func(o *Options, _ *base.Options) { o.CutEntries = 1 }, "", "", "")
		for round := range 5 {
			for i := range 10 {
				l.put(l.node(i%3), "main", fmt.Sprint(round, "-", i), "v")
			}
			for _, m := range l.machines {
				m.crash(true)
			}
			l.start()
			for i := range 10 {
				l.shows(l.machines[round%3], fmt.Sprint(round, "-", i), "v")
			}
		}
		l.equal()
	})
}
