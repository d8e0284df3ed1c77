package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/tally"
)

func (l *lab) closeVault(m *machine, name string) {
	l.t.Helper()
	l.until("closing "+name, func(ctx context.Context) error {
		v, err := m.now().node.Load().Barrier(ctx, name)
		if err == nil {
			_, err = v.ClosePermanently(ctx, "")
		}
		return err
	})
}

func (l *lab) removeVault(m *machine, name string) {
	l.t.Helper()
	l.until("removing "+name, func(ctx context.Context) error {
		_, err := m.now().node.Load().RemoveVault(ctx, name, retention.RemoveRequest{})
		return err
	})
}

// cutLog compacts all that a node has applied of the first shard's log.
func (l *lab) cutLog(node int) {
	s, done := l.node(node).shard(1), make(chan struct{})
	s.queue.put(item{do: func() {
		defer close(done)
		s.cutNow(s.applied.Load())
	}})
	<-done
}

// buried waits until every node has the tombstone of a vault and nothing else of it, and serves its other vaults.
func (l *lab) buried(name string) {
	l.t.Helper()
	for _, m := range l.all() {
		l.until(fmt.Sprintf("burying %s at node %d", name, m.member.ID), func(ctx context.Context) error {
			n := m.now().node.Load()
			if _, err := n.Barrier(ctx, name); !errors.Is(err, base.ErrRemoved) {
				return fmt.Errorf("asking for it gives %v", err)
			}
			end, err := n.store.Tombstone(name)
			_, absent := n.host.Disk.Stat("vaults/" + name)
			st, _ := n.Status()
			if end == nil || end.RemovalProof == "" && !end.Mirror || absent == nil || !st.Ready || n.Incomplete() {
				return fmt.Errorf("tombstone %v, %v; folder: %v; status %+v", end != nil, err, absent, st)
			}
			return nil
		})
	}
}

func TestRemoveVault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 81, nil, "", "", "")
		l.encrypting("0s")
		l.secret(l.machines[0], "ann", "secret", "ann")
		at, _ := l.node(0).directory.place("main")
		l.move(3 - at.Shard)
		l.give(3-at.Shard, 1)
		follower := l.machines[1]
		l.closeVault(follower, "main")
		v := l.replica(follower)
		if _, err := putSecret(t.Context(), v, "bob", "secret", "bob"); !errors.Is(err, base.ErrDenied) {
			t.Errorf("a write after the closing: %v", err)
		}
		by := retention.Change{Reason: "a test"}
		_, err := retentionadmin.New(v).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfPrefix}, by)
		l.must(err)
		if _, err := l.node(1).RemoveVault(t.Context(), "main", retention.RemoveRequest{}); !errors.Is(err, retention.ErrRetained) {
			t.Errorf("a removal under a hold: %v", err)
		}
		_, err = retentionadmin.New(v).ReleaseHold(t.Context(), "case", nil, by)
		l.must(err)
		time.Sleep(2 * time.Second) // the class counts whole seconds
		l.removeVault(follower, "main")
		l.buried("main")
		for _, power := range []bool{false, true} {
			for _, m := range l.machines {
				m.crash(power)
			}
			l.start()
			l.buried("main")
		}
		l.until("using the name again", func(ctx context.Context) error {
			if err := l.node(2).CreateVault(ctx, base.CreateOptions{Vault: "main"}); !errors.Is(err, base.ErrVaultExists) {
				return fmt.Errorf("it gives %v", err)
			}
			return nil
		})
		if text := l.tail(1 << 20); strings.Contains(text, "level=ERROR") {
			t.Errorf("errors were logged:\n%s", text)
		}
		l.stop()
	})
}

// A node that was down finds entries that need keys and blocks which nobody has any more, or a log that begins later.
func TestRemovalReachesALateNode(t *testing.T) {
	tally.FromCI(t)
	for _, cut := range []string{"never", "before", "after"} {
		t.Run("cut "+cut, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 82, oneShard, "", "", "")
				for _, name := range []string{"large", "rotated"} {
					l.found(name, "")
					l.machines[2].current(name)
				}
				l.give(1, 1)
				l.closeVault(l.machines[0], "rotated")
				l.stop(l.machines[2])
				l.found("unseen", "")
				l.until("a large value", func(ctx context.Context) error {
					return write(ctx, l.node(0), "large", strings.Repeat("large", 300_000))
				})
				l.until("rotating", func(ctx context.Context) error {
					_, err := l.machines[0].current("rotated").Rotate(ctx)
					return err
				})
				cutLogs := func(when string) {
					for i := 0; when == cut && i < 2; i++ {
						l.cutLog(i)
					}
				}
				cutLogs("before")
				removed := []string{"large", "rotated", "unseen"}
				for _, name := range removed {
					l.closeVault(l.machines[1], name)
					l.removeVault(l.machines[1], name)
					l.removeVault(l.machines[0], name)
				}
				l.put(l.node(0), "main", "later", "v")
				cutLogs("after")
				l.start(l.machines[2])
				l.shows(l.machines[2], "later", "v")
				l.join("")
				for _, name := range removed {
					l.buried(name)
				}
				if kept, _ := l.node(2).host.Disk.ReadDir("aside"); len(kept) > 0 {
					t.Errorf("the late node has kept %v", kept)
				}
				l.stop()
			})
		})
	}
}

// A leader that claims a removal which the vault's records lack does not get its peers to destroy anything.
func TestUnrecordedRemovalKeepsTheReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 84, oneShard, "", "", "")
		l.give(1, 1)
		l.put(l.node(0), "main", "key", "a value to keep")
		s, v := l.node(0).shard(1), l.replica(l.machines[0])
		forged := departed{Name: "main", Vault: v.ID(), Size: v.View().Size(), Removed: &retention.End{Vault: "main", ID: v.ID().String()}}
		l.until("forging", func(ctx context.Context) error { return s.declare(ctx, s.leads.Load(), command{Leave: &forged}) })
		l.until("the tombstone", func(context.Context) error {
			if !l.node(1).store.IsRemoved("main") {
				return errNotHere
			}
			return nil
		})
		l.stop()
		if kept := l.machines[1].filesWith("a value to keep"); !slices.ContainsFunc(kept, func(name string) bool { return strings.HasPrefix(name, "aside/main-") }) {
			t.Errorf("the value is only in %q", kept)
		}
	})
}
