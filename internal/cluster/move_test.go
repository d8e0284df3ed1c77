package cluster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/testkit/tally"
)

// move gives the vault main another group, and returns when all nodes have it there alone.
func (l *lab) move(to groups.GroupID) {
	l.t.Helper()
	l.until("moving", func(ctx context.Context) error { return l.node(1).MoveVault(ctx, "main", uint64(to)) })
	l.until("arriving", func(context.Context) error {
		for i := range l.machines {
			if l.node(i).shard(to).named("main") == nil || l.node(i).shard(3-to).named("main") != nil {
				return fmt.Errorf("node %d does not have it in group %d alone", i, to)
			}
		}
		return nil
	})
}

// TestMoveVault gives a vault another group while it is written to, restarts nodes, and moves it back.
func TestMoveVault(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 6, func(o *Options, _ *base.Options) { o.Tick = 20 * time.Millisecond }, "", "", "")
		from, _ := l.node(0).directory.place("main")
		var keys [6][]string // of each writer
		for _, to := range []groups.GroupID{3 - from.Shard, from.Shard, 3 - from.Shard, from.Shard} {
			var moved atomic.Bool
			var writers sync.WaitGroup
			for w := range keys {
				writers.Go(func() {
					for !moved.Load() {
						key := fmt.Sprint(w, "-", len(keys[w]))
						l.put(l.node(w%3), "main", key, "v")
						keys[w] = append(keys[w], key)
						time.Sleep(time.Millisecond)
					}
				})
			}
			l.move(to)
			moved.Store(true)
			writers.Wait()
			l.stop(l.machines[0], l.machines[2])
			l.start(l.machines[0], l.machines[2])
			l.put(l.node(0), "main", "after", "v")
		}
		for w := range keys {
			for _, key := range keys[w] {
				l.shows(l.machines[w%3], key, "v")
			}
		}
		l.equal()
		l.stop()
	})
}

// TestMovedBlackout kills all nodes, or takes their power, right behind a move: the log of the old
// group must not speak of the vault any more, for what the new one has decided is not settled.
func TestMovedBlackout(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 16, nil, "", "", "")
		at, _ := l.node(0).directory.place("main")
		for round := range 12 {
			at.Shard = 3 - at.Shard
			l.move(at.Shard)
			for i := range 10 {
				l.put(l.node(i%3), "main", fmt.Sprint(round, "-", i), "v")
			}
			for _, m := range l.machines {
				m.crash(round%2 == 0)
			}
			l.start()
			for i := range 10 {
				l.shows(l.machines[round%3], fmt.Sprint(round, "-", i), "v")
			}
		}
		if text := l.tail(1 << 20); l.mended() > 0 {
			t.Errorf("replicas had to be made again:\n%s", text)
		}
		l.equal()
	})
}

// TestLateTake lets a group be told again that a vault comes to it which has left since.
func TestLateTake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 17, nil, "", "", "")
		at, _ := l.node(0).directory.place("main")
		l.move(3 - at.Shard)
		l.move(at.Shard)
		v, err := l.node(0).Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		f, err := v.Founding()
		if err != nil {
			t.Fatal(err)
		}
		l.until("saying it again", func(ctx context.Context) error {
			for i := range l.machines {
				s := l.node(i).shard(3 - at.Shard)
				if term := s.leads.Load(); term != 0 {
					return s.declare(ctx, term, command{Create: f, Size: 1, Moves: 1})
				}
			}
			return errNotHere
		})
		for i := range l.machines {
			if l.node(i).shard(3-at.Shard).named("main") != nil {
				t.Errorf("node %d has it in two groups", i)
			}
		}
		l.put(l.node(0), "main", "k", "v")
		l.equal()
		l.stop()
	})
}
