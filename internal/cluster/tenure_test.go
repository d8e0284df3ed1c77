package cluster

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"graven/internal/engine/vault"
	"graven/internal/util/fence"
)

type fakeLocks struct {
	pin   func(token string) func()
	pause func(ctx context.Context) (func(), error)
}

func (f fakeLocks) PinLocks(token string) func()                   { return f.pin(token) }
func (f fakeLocks) PauseLocks(ctx context.Context) (func(), error) { return f.pause(ctx) }

func TestFencedCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 13, nil, "", "", "")
		l.put(l.node(0), "main", "key", "old")
		old := l.leader()
		leader, follower := old.now().node.Load(), l.others(old)[0].now().node.Load()
		commit := func(n *Node, token, id string) error {
			v, err := n.Barrier(t.Context(), "main")
			if err == nil {
				tx := &vault.Tx{Actor: "lab", ID: id}
				tx.Put([]byte("key"), vault.Bytes([]byte(id)), vault.PutOptions{})
				_, err = v.Commit(fence.With(t.Context(), token), tx)
			}
			return err
		}
		atUnpin := make(chan string, 1)
		var v *vault.Vault
		tenure, v, err := leader.HostLocks("main", fakeLocks{pin: func(token string) func() {
			if token != "held" {
				return nil
			}
			return func() { value, _ := read(v.View(), "key"); atUnpin <- value }
		}})
		if err != nil {
			t.Fatal(err)
		}
		for id, n := range map[string]*Node{"direct": leader, "forwarded": follower} {
			if err := commit(n, "released", id); !errors.Is(err, fence.ErrLost) {
				t.Fatalf("%s commit without its locks: %v", id, err)
			}
			if err := commit(n, "held", id); err != nil {
				t.Fatal(err)
			}
			if value := <-atUnpin; value != id {
				t.Errorf("the locks of the %s commit were released while the value was %q", id, value)
			}
		}
		watched, _, err := follower.WatchLeader("main")
		if err != nil {
			t.Fatal(err)
		}
		old.now().ice.close()
		<-watched.Done()
		l.put(follower, "main", "other", "value")
		old.now().ice.open()
		<-tenure.Done()
		if err := commit(follower, "held", "late"); !errors.Is(err, fence.ErrLost) {
			t.Errorf("a commit with the locks of an earlier term: %v", err)
		}
		if err := commit(follower, "held", "forwarded"); err != nil {
			t.Errorf("repeating a commit that was decided in the earlier term: %v", err)
		}
	})
}
