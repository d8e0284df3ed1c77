package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// TestRecover loses two of three nodes for ever, and goes on with what the third one has: alone,
// in a new epoch, and then as a founder of a new cluster.
func TestRecover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 4, "", "", "")
		l.start()
		l.found("main", "")
		for i := range 30 {
			l.put(l.node(i%3), "main", fmt.Sprint("k", i), "v")
		}
		l.until("the last node has it all", func(ctx context.Context) error {
			value, err := get(ctx, l.node(2), "main", "k29")
			if err == nil && value == "" {
				err = base.ErrBusy
			}
			return err
		})
		l.stop()

		host := base.Host{Disk: l.machines[2].disk, Now: time.Now, Rand: rand.NewChaCha8([32]byte{9}), Owner: "a test"}
		remains, err := Recover(t.Context(), host, base.Options{})
		if err != nil || len(remains) != 1 || remains[0].Err != nil || remains[0].Size < 62 {
			t.Fatalf("%+v, %v", remains, err)
		}
		s, err := store.Open(t.Context(), host, base.Options{}, scrub.New)
		if err != nil {
			t.Fatal(err)
		}
		v, err := s.Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		tx := &vault.Tx{Actor: "test"}
		tx.Put([]byte("k"), vault.Bytes([]byte("too early")), vault.PutOptions{})
		if _, err := v.Commit(t.Context(), tx); !errors.Is(err, base.ErrReadOnly) {
			t.Errorf("before its adoption the vault takes a write: %v", err)
		}
		report, err := s.Adopt(t.Context(), "main", vault.AdoptOptions{NothingNewer: true})
		if err != nil || report.Epoch != 1 {
			t.Fatalf("%+v, %v", report, err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}

		again := newLab(t, 5, "", "", "")
		again.machines[0].disk = l.machines[2].disk
		again.start()
		for i := range 3 {
			again.until("reading in the new cluster", func(ctx context.Context) error {
				value, err := get(ctx, again.node(i), "main", "k29")
				if err == nil && value != "v" {
					err = fmt.Errorf("node %d has %q", i, value)
				}
				return err
			})
		}
		again.put(again.node(1), "main", "new", "v")
		again.stop()
	})
}

// TestRecoverWithABlankLog: a node that has written its log and could not begin has been alone too.
func TestRecoverWithABlankLog(t *testing.T) {
	disk := fsx.NewMem()
	fill(t, disk, "ledger", 10)
	host := base.Host{Now: time.Now, After: time.After, Rand: rand.NewChaCha8([32]byte{9}), Owner: "a test"}
	host.Disk = fsx.Fault(disk, func(c fsx.Call) error {
		if c.Mutates() && strings.HasSuffix(c.Name, beganFile) {
			return fsx.ErrIO
		}
		return nil
	})
	self := Member{ID: 1, Name: "n1"}
	if _, err := Open(t.Context(), host, base.Options{}, Options{Self: self, Founders: []Member{self}, Bind: func(*Node) {}, LogBytes: 1 << 15}); !errors.Is(err, fsx.ErrIO) {
		t.Fatal(err)
	}
	host.Disk = disk
	if remains, err := Recover(t.Context(), host, base.Options{}); err != nil || len(remains) != 1 || !remains[0].Alone {
		t.Errorf("%+v, %v", remains, err)
	}
}

// TestRecoverBeforeTheBeginning starts a store's node once, which meets nobody: the store can be one
// machine's again, as if nothing had been.
func TestRecoverBeforeTheBeginning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 44, "", "", "")
		m := l.machines[0]
		fill(t, m.disk, "ledger", 10)
		m.boot()
		time.Sleep(5 * time.Second)
		m.crash(false)
		l.work.Wait()
		host := base.Host{Disk: m.disk, Now: time.Now, Rand: rand.NewChaCha8([32]byte{9}), Owner: "a test"}
		remains, err := Recover(t.Context(), host, base.Options{})
		if err != nil || len(remains) != 1 || !remains[0].Alone || remains[0].Err != nil {
			t.Fatalf("%+v, %v", remains, err)
		}
		s, err := store.Open(t.Context(), host, base.Options{}, scrub.New)
		if err != nil {
			t.Fatal(err)
		}
		v, err := s.Vault(t.Context(), "ledger")
		if err != nil {
			t.Fatal(err)
		}
		tx := &vault.Tx{Actor: "test"}
		tx.Put([]byte("k"), vault.Bytes([]byte("v")), vault.PutOptions{})
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Error(err)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestRecoverWhileMoving kills all nodes at some moment of a move between groups, and goes on with one of
// them: what it had may be in the logs of two groups then, and all of it counts.
func TestRecoverWhileMoving(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		for after := time.Duration(0); after < 2500*time.Millisecond; after += time.Duration(tally.Cases(400, 100, 100)) * time.Millisecond {
			l := begin(t, 47, nil, "", "", "")
			at, _ := l.node(0).directory.place("main")
			l.put(l.node(0), "main", "first", "v")
			ctx, cancel := context.WithCancel(t.Context())
			first, second := l.node(0), l.node(1)
			v, err := first.Vault(ctx, "main")
			if err != nil {
				t.Fatal(err)
			}
			var keys []string
			var acked []time.Time
			var clients sync.WaitGroup
			clients.Go(func() {
				for i := 0; ctx.Err() == nil; i++ {
					key := fmt.Sprint("k", i)
					tx := &vault.Tx{Actor: "lab"}
					tx.Put([]byte(key), vault.Bytes([]byte("v")), vault.PutOptions{})
					if _, err := v.Commit(ctx, tx); err == nil {
						keys, acked = append(keys, key), append(acked, time.Now())
					} else if v, err = first.Vault(ctx, "main"); err != nil {
						return
					}
					time.Sleep(10 * time.Millisecond)
				}
			})
			time.Sleep(500 * time.Millisecond)
			clients.Go(func() { _ = second.MoveVault(ctx, "main", uint64(3-at.Shard)) })
			time.Sleep(after)
			end := time.Now()
			for _, m := range l.machines {
				m.crash(false)
			}
			cancel()
			clients.Wait()
			l.work.Wait()
			host := base.Host{Disk: l.machines[2].disk, Now: time.Now, Rand: rand.NewChaCha8([32]byte{9}), Owner: "a test"}
			remains, err := Recover(t.Context(), host, base.Options{})
			if err != nil || len(remains) != 1 || remains[0].Err != nil {
				t.Fatalf("killed after %v: %+v, %v", after, remains, err)
			}
			s, err := store.Open(t.Context(), host, base.Options{}, scrub.New)
			if err == nil {
				v, err = s.Vault(t.Context(), "main")
			}
			if err != nil {
				t.Fatal(err)
			}
			for i, key := range keys { // the last ones may not have come to this node
				if _, err := v.View().Get([]byte(key)); err != nil && end.Sub(acked[i]) > 100*time.Millisecond {
					t.Errorf("killed after %v: written %v before: %v", after, end.Sub(acked[i]), err)
				}
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}
