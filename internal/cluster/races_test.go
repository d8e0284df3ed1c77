package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/testkit/tally"
)

func leads(n *Node, g groups.GroupID) bool { return n.shard(g).leads.Load() != 0 }

func (l *lab) give(g groups.GroupID, to groups.NodeID) {
	l.t.Helper()
	l.until("handing over", func(context.Context) error {
		if leads(l.node(int(to)-1), g) {
			return nil
		}
		for i := range l.machines {
			_ = l.node(i).loop.ask(func(h *groups.Host) error { return h.Transfer(g, to) })
		}
		return errNotHere
	})
}

// busy holds a shard up, as the repair of another vault in it does.
func busy(n *Node, g groups.GroupID) (end func()) {
	done := make(chan bool)
	n.shard(g).queue.put(item{do: func() {
		select {
		case <-done:
		case <-n.ctx.Done():
		}
	}})
	return func() { close(done) }
}

// slowSteward holds a steward up inside tend, which calls Know with the plan in its hand.
type slowSteward struct {
	Network
	hold func()
}

func (s slowSteward) Know(nodes []Member) { s.Network.Know(nodes); s.hold() }

// sent tells the directory to move main, and returns when it has left its group on all nodes, and
// cannot come into the next one: no node gets answers.
func (l *lab) sent(from groups.GroupID) {
	l.t.Helper()
	if err := l.node(0).tell(l.t.Context(), directoryCommand{Move: &placement{Name: "main", To: 3 - from}}); err != nil {
		l.t.Fatal(err)
	}
	for i := range 3 {
		l.net.keepFrom(groups.NodeID(i+1), true)
	}
	l.until("leaving", func(context.Context) error {
		for i := range 3 {
			if l.node(i).shard(from).named("main") != nil {
				return errNotHere
			}
		}
		return nil
	})
}

func (l *lab) wants(i int, key string) {
	l.t.Helper()
	if err := l.insist(3*time.Minute, func(ctx context.Context) error {
		value, err := get(ctx, l.node(i), "main", key)
		if err == nil && value != "v" {
			l.t.Errorf("%s is %q", key, value)
		}
		return err
	}); err != nil {
		p, _ := l.node(i).directory.place("main")
		l.t.Errorf("three minutes later: %v; the directory says %+v", err, p)
	}
}

// TestPowerCutBehindMoves lets a vault go to another group and back while two nodes are slow, and takes the power
// from all: no log may claim the vault that has let it go. One disk is lost besides.
func TestPowerCutBehindMoves(t *testing.T) {
	tally.FromCI(t)
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var late atomic.Uint64 // the group that has more to do after a restart than the other one
				l := begin(t, 150+seed, func(o *Options, _ *base.Options) {
					bind := o.Bind
					o.Bind = func(n *Node) {
						bind(n)
						if g := groups.GroupID(late.Load()); g != 0 {
							go func() {
								for n.shard(g) == nil {
									runtime.Gosched()
								}
								n.shard(g).queue.put(item{do: func() { _ = n.pause(n.ctx, 3*time.Second) }})
							}()
						}
					}
				}, "", "", "")
				at, _ := l.node(0).directory.place("main")
				a, b := at.Shard, 3-at.Shard
				time.Sleep(2 * time.Second)
				l.give(a, 1)
				l.give(b, 1)
				a2, a3, b2, b3 := busy(l.node(1), a), busy(l.node(2), a), busy(l.node(1), b), busy(l.node(2), b)
				l.until("moving", func(ctx context.Context) error { return l.node(0).MoveVault(ctx, "main", uint64(b)) })
				l.put(l.node(0), "main", "k", "v")
				l.until("moving back", func(ctx context.Context) error { return l.node(0).MoveVault(ctx, "main", uint64(a)) })
				a2()
				a3()
				l.until("back", func(context.Context) error {
					for i := range 3 {
						if r := l.node(i).shard(a).named("main"); r == nil || r.moves != 2 || r.vault.Load() == nil {
							return errNotHere
						}
					}
					return nil
				})
				b2()
				b3()
				time.Sleep(10 * time.Second)
				for i := range 40 {
					l.put(l.node(0), "main", fmt.Sprint("a", i), "v") // acknowledged
				}
				for _, m := range l.machines {
					m.crash(true)
				}
				late.Store(uint64(a))
				l.start(l.machines[1:]...) // the disk of the first is lost
				l.wants(1, "a39")
				if l.mended() > 0 || strings.Contains(l.tail(1<<20), "moved to another folder") {
					t.Error("a whole replica was taken for a damaged one")
				}
			})
		})
	}
}

// TestHeldAfterARestart restarts the one node that has a vault which the cluster takes in, when the log
// says no more how it came: still nobody may write what would rest on one disk.
func TestHeldAfterARestart(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := bringing(t, 36)
		l.until("taking in", func(context.Context) error {
			if l.node(1).shard(1).named("ledger") == nil {
				return errNotHere
			}
			return nil
		})
		for i := range 40 { // so that the log is cut
			l.put(l.node(1), "main", fmt.Sprint(i), "v")
			time.Sleep(time.Second)
		}
		write := func() error {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			v, err := l.node(1).Vault(ctx, "ledger")
			if err != nil {
				return err
			}
			tx := &vault.Tx{Actor: "lab"}
			tx.Put([]byte("new"), vault.Bytes([]byte("v")), vault.PutOptions{})
			_, err = v.Commit(ctx, tx)
			return err
		}
		if write() == nil {
			t.Fatal("it is not held")
		}
		l.stop(l.machines[1])
		l.start(l.machines[1])
		l.give(1, 2)
		time.Sleep(5 * time.Second)
		if write() != nil {
			return
		}
		t.Error("a write is acknowledged that rests on one disk")
	})
}

// TestMoveBehindAFailedWrite lets the leader of a vault that is to move fail to write its last group, which the
// others have.
func TestMoveBehindAFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 35, nil, "", "", "")
		l.put(l.node(0), "main", "k", "v")
		at, _ := l.node(0).directory.place("main")
		p := l.leader().now()
		n := p.node.Load()
		v, err := n.Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		p.disk.slow.Store(int64(200 * time.Millisecond))
		go func() {
			tx := &vault.Tx{Actor: "lab", ID: "last"}
			tx.Put([]byte("last"), vault.Bytes([]byte("v")), vault.PutOptions{})
			_, _ = v.Commit(context.Background(), tx)
		}()
		time.Sleep(50 * time.Millisecond) // it is on its way to the others
		p.disk.fail.Store(1)              // and will not get into the leader's own files
		s := n.shard(at.Shard)
		s.queue.put(item{do: func() { s.sendOff(s.named("main")) }}) // what the steward does for the next line
		go func() {
			_ = n.tell(context.Background(), directoryCommand{Move: &placement{Name: "main", To: 3 - at.Shard}})
		}()
		time.Sleep(2 * time.Second)
		p.disk.slow.Store(0)
		l.wants(0, "k")
	})
}

// TestMoveByAnOldPlan holds a steward up with a plan by which a vault is to move, until it has moved and is back.
func TestMoveByAnOldPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var armed, caught atomic.Bool
		free := make(chan bool)
		var l *lab
		l = begin(t, 34, func(o *Options, _ *base.Options) {
			if o.Self.ID == 3 {
				o.Network = slowSteward{o.Network, func() {
					if !armed.Load() {
						return
					}
					if p, _ := l.node(2).directory.place("main"); p.To != 0 {
						armed.Store(false)
						caught.Store(true)
						<-free
					}
				}}
			}
		}, "", "", "")
		l.put(l.node(0), "main", "k", "v")
		l.give(1, 1)
		l.give(2, 1) // somebody else moves it
		armed.Store(true)
		var from groups.GroupID
		for !caught.Load() {
			at, _ := l.node(0).directory.place("main")
			from = at.Shard
			l.move(3 - from)
		}
		l.move(from) // and back
		l.give(from, 3)
		close(free)
		time.Sleep(time.Minute)
		l.wants(0, "k")
	})
}

// TestBarrierWhileItMoves reads at a node that is behind in both groups of a move.
func TestBarrierWhileItMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var armed atomic.Bool
		directory := make(chan bool)
		l := begin(t, 33, func(o *Options, _ *base.Options) {
			if o.Self.ID == 3 {
				o.Network = slowSteward{o.Network, func() {
					if armed.Load() {
						<-directory
					}
				}}
			}
		}, "", "", "")
		at, _ := l.node(0).directory.place("main")
		from, to := at.Shard, 3-at.Shard
		l.put(l.node(0), "main", "k", "old")
		l.give(from, 1) // node 3 neither moves it nor acknowledges
		l.give(to, 1)
		armed.Store(true)
		time.Sleep(3 * time.Second) // the directory of node 3 is behind from now on
		l.move(to)
		x := l.node(2)
		endNew := busy(x, to)                // it is behind in the new group too
		l.put(l.node(0), "main", "k", "new") // acknowledged
		endOld := busy(x, from)
		var value string
		var err error
		done := make(chan bool)
		go func() { // begins behind the acknowledgement
			value, err = get(context.Background(), x, "main", "k")
			close(done)
		}()
		time.Sleep(time.Second)
		armed.Store(false)
		close(directory)
		time.Sleep(time.Second)
		endOld()
		<-done
		if err == nil && value != "new" {
			t.Errorf("behind a barrier node 3 reads %q; \"new\" was acknowledged before", value)
		}
		endNew()
	})
}

// TestRecoverBesideDamage recovers the vaults of a node of which one is damaged.
func TestRecoverBesideDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 38, nil, "", "", "")
		l.found("second", "")
		for i := range 20 {
			l.put(l.node(0), "main", fmt.Sprint(i), "v")
			l.put(l.node(0), "second", fmt.Sprint(i), "v")
		}
		time.Sleep(20 * time.Second)
		l.put(l.node(0), "main", "last", "v")
		time.Sleep(time.Second)
		for _, m := range l.machines {
			m.crash(false)
		}
		l.work.Wait()
		l.machines[2].flip(rand.New(rand.NewPCG(1, 2)), func(name string) bool { return strings.HasPrefix(name, "vaults/main/log/log-") })
		host := base.Host{Disk: l.machines[2].disk, Now: time.Now, Rand: rand.NewChaCha8([32]byte{9}), Owner: "a test"}
		if _, err := Recover(t.Context(), host, base.Options{}); err != nil {
			t.Errorf("vault second is not recovered because of vault main: %v", err)
		}
	})
}

// TestRecoverBetweenGroups recovers a vault that was in no group.
func TestRecoverBetweenGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 37, nil, "", "", "")
		at, _ := l.node(0).directory.place("main")
		l.sent(at.Shard)
		l.stop()
		host := base.Host{Disk: l.machines[2].disk, Now: time.Now, Rand: rand.NewChaCha8([32]byte{9}), Owner: "a test"}
		if remains, err := Recover(t.Context(), host, base.Options{}); err != nil || len(remains) != 1 {
			t.Errorf("recovered: %+v, %v; wanted vault main", remains, err)
		}
	})
}

// TestMoveOfAName moves what has a name and no vault: it can still be founded.
func TestMoveOfAName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 32, nil, "", "", "")
		n := l.node(0)
		// CreateVault, of which only the first half worked
		if err := n.tell(t.Context(), directoryCommand{Place: &placement{Name: "new"}}); err != nil {
			t.Fatal(err)
		}
		at, _ := n.directory.place("new")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_ = n.MoveVault(ctx, "new", uint64(3-at.Shard))
		if err := n.CreateVault(t.Context(), base.CreateOptions{Vault: "new"}); err != nil {
			_, other := n.Vault(t.Context(), "new")
			t.Errorf("create: %v; use: %v", err, other)
		}
	})
}

// TestMoveWithoutADirectory lets a vault wait for the directory for five minutes.
func TestMoveWithoutADirectory(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 39, nil, "", "", "", "b", "b", "b", "b")
		at, _ := l.node(0).directory.place("main")
		if err := l.node(0).tell(t.Context(), directoryCommand{Move: &placement{Name: "main", To: 3 - at.Shard}}); err != nil {
			t.Fatal(err)
		}
		for _, m := range l.machines[3:] { // the directory has no majority, region "" has one
			m.crash(false)
		}
		time.Sleep(5 * time.Minute)
		b := make([]byte, 64<<20)
		if n := strings.Count(string(b[:runtime.Stack(b, true)]), "(*Node).tellLeft("); n > 3 {
			t.Errorf("%d goroutines tell the directory the same", n)
		}
	})
}

// TestMoveBackAtOnce changes its mind while a vault moves.
func TestMoveBackAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 41, nil, "", "", "")
		at, _ := l.node(0).directory.place("main")
		if err := l.node(0).tell(t.Context(), directoryCommand{Move: &placement{Name: "main", To: 3 - at.Shard}}); err != nil {
			t.Fatal(err)
		}
		err := l.node(0).MoveVault(t.Context(), "main", uint64(at.Shard))
		time.Sleep(time.Minute)
		if now, _ := l.node(0).directory.place("main"); err == nil && now.Shard != at.Shard {
			t.Errorf("moved to group %d without an error, and it is in group %d", at.Shard, now.Shard)
		}
	})
}
