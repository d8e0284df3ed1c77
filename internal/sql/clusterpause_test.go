package sql

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"graven/internal/sql/locks"
)

func TestClusterLocksRefuseAPause(t *testing.T) {
	a, _ := twoLockNodes(t)
	leader := a.cluster.leader.db
	a.must("TABLE t") // from now on the node grants read locks itself
	for _, hold := range []string{"BEGIN; UPDATE t SET n = 1", "BEGIN; TABLE t", "BEGIN; SELECT pg_advisory_lock(1)"} {
		a.must(hold)
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if _, err := leader.PauseLocks(ctx); !errors.Is(err, locks.ErrInUse) {
			t.Fatalf("a pause after %s: %v", hold, err)
		}
		cancel()
		a.must("COMMIT; SELECT pg_advisory_unlock_all()")
	}
}

// TestClusterLocksPause changes the leader between a transaction that holds locks and one that asks for them.
func TestClusterLocksPause(t *testing.T) {
	a, b := twoLockNodes(t)
	leader, next := a.cluster.leader.db, a.cluster.node()
	b.must("TABLE t")
	a.must("BEGIN; UPDATE t SET n = 1")
	paused := make(chan func())
	go func() {
		resume, err := leader.PauseLocks(t.Context())
		if err != nil {
			t.Error(err)
		}
		paused <- resume
	}()
	a.must("LOCK TABLE t IN SHARE MODE; COMMIT") // a holder gets more locks
	resume := <-paused
	defer resume()

	before, done := b.sent.Load(), make(chan struct{})
	go func() {
		defer close(done)
		b.must("BEGIN; LOCK TABLE t; UPDATE t SET n = n + 1")
	}()
	for b.sent.Load() == before {
		runtime.Gosched()
	}
	select {
	case <-done:
		t.Fatal("a lock was granted during the pause")
	case <-time.After(50 * time.Millisecond): // a slow machine can only hide a fault
	}
	a.cluster.leader = next
	b.cut()
	<-done
	b.wants("2", "COMMIT; SELECT n FROM t")
}
