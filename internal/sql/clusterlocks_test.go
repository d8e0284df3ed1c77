package sql

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/sql/sqlstate"
	"graven/internal/util/fence"
)

// lockCluster is databases that share a vault, and the locks of one of them.
type lockCluster struct {
	*kit
	leader *lockNode
}

type lockNode struct {
	*kit
	ledger       Vault
	cluster      *lockCluster
	cut          context.CancelFunc // ends its stream
	sent         atomic.Int64       // writes to its streams
	before, held func()             // run once in the next commit: before the fence, and after it
}

func newLockCluster(t *testing.T) *lockCluster {
	c := &lockCluster{kit: newKit(t)}
	c.leader = c.node()
	return c
}

func (c *lockCluster) node() *lockNode {
	n := &lockNode{ledger: Vault{c.vault}, cluster: c}
	c.db.opts.Cluster = n
	n.kit = c.reopened(fencedLedger{n.ledger, n}, true)
	return n
}

func (n *lockNode) CatchUp(context.Context) error { return nil }

func (n *lockNode) DialLocks(context.Context) (life context.Context, conn io.ReadWriteCloser, err error) {
	life, n.cut = context.WithCancel(n.t.Context())
	near, far := net.Pipe()
	go n.cluster.leader.db.ServeLocks(life, far, n.ledger)
	return life, countedConn{near, &n.sent}, nil
}

type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

type fencedLedger struct {
	Vault
	node *lockNode
}

func (l fencedLedger) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	once := func(hook *func()) {
		if run := *hook; run != nil {
			*hook = nil
			run()
		}
	}
	once(&l.node.before)
	if token := fence.Token(ctx); token != "" {
		unpin := l.node.cluster.leader.db.PinLocks(token)
		if unpin == nil {
			return nil, fmt.Errorf("%w: %w", base.ErrConflict, fence.ErrLost)
		}
		defer unpin()
	}
	once(&l.node.held)
	return l.Vault.Commit(ctx, tx)
}

func twoLockNodes(t *testing.T) (a, b *lockNode) {
	t.Parallel()
	c := newLockCluster(t)
	a, b = c.node(), c.node()
	a.must("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
	return a, b
}

func TestClusterLocksLost(t *testing.T) {
	a, b := twoLockNodes(t)
	for _, lock := range []string{"LOCK TABLE t", "SELECT * FROM t FOR SHARE", "SELECT pg_advisory_xact_lock(1)", "UPDATE t SET n = 9"} {
		for _, next := range []string{"SELECT 1", "COMMIT"} {
			a.must("BEGIN; " + lock)
			a.cut()
			b.must("BEGIN; " + lock + "; ROLLBACK")
			a.fails(sqlstate.SerializationFailure, next)
			a.must("ROLLBACK")
		}
	}
	a.must("BEGIN; UPDATE t SET n = 9")
	a.before = a.cut
	a.fails(sqlstate.SerializationFailure, "COMMIT")

	a.must("BEGIN; TABLE t")
	a.cut()
	a.must("UPDATE t SET n = n + 1; COMMIT")

	a.before = func() { a.cut(); b.must("UPDATE t SET n = n + 10") }
	a.wants("111", "UPDATE t SET n = n + 100 RETURNING n")

	a.held = func() { a.cut(); b.fails(lockNotAvailable, "SET lock_timeout = 20; SELECT * FROM t FOR UPDATE") }
	a.must("BEGIN; UPDATE t SET n = 5; COMMIT")
	b.wants("5", "RESET lock_timeout; SELECT n FROM t FOR UPDATE")
}

// TestClusterSoftLocks covers serializable writers, which take lost locks again unless they have asked for them.
func TestClusterSoftLocks(t *testing.T) {
	a, b := twoLockNodes(t)
	const write = "BEGIN; UPDATE t SET n = n + 1"
	a.must("SET default_transaction_isolation = serializable; UPDATE t SET n = n + 1")
	before := a.sent.Load()
	if a.must("UPDATE t SET n = n + 1; INSERT INTO t VALUES (2, 0); DELETE FROM t WHERE id = 2"); a.sent.Load() != before {
		t.Error("a single statement has asked the leader")
	}

	a.must(write)
	a.cut()
	a.wants("3", "COMMIT; SELECT n FROM t")

	a.must("BEGIN; SELECT * FROM t FOR UPDATE")
	a.cut()
	a.fails(sqlstate.SerializationFailure, "COMMIT")

	a.must(write)
	a.cut()
	b.must("BEGIN; SELECT * FROM t FOR UPDATE")
	a.fails(sqlstate.SerializationFailure, "COMMIT")
	b.wants("3", "COMMIT; SELECT n FROM t")
}

func TestClusterLocksOfSessions(t *testing.T) {
	a, b := twoLockNodes(t)
	aborted := make(chan error, 1)
	b.Attach(Client{Abort: func(why error) { aborted <- why }})
	b.must("SELECT pg_advisory_lock(1), pg_advisory_lock(1), pg_advisory_unlock(1), pg_advisory_lock(2), pg_advisory_unlock(2)")
	a.wants("f|t", "SELECT pg_try_advisory_xact_lock(1), pg_try_advisory_xact_lock(2)")
	a.wants("1", "SELECT objid FROM pg_locks WHERE locktype = 'advisory'")
	b.before = b.cut
	b.fails(sqlstate.Shutdown, "UPDATE t SET n = 9")
	b.fails(sqlstate.Shutdown, "SELECT 1")
	if err := <-aborted; sqlstate.Of(err) != sqlstate.Shutdown {
		t.Errorf("the client was told %v", err)
	}
	a.wants("0", "SELECT pg_advisory_lock(1); SELECT n FROM t")
}

func TestClusterLocksOfReaders(t *testing.T) {
	a, b := twoLockNodes(t)
	for range 2 { // the node gets its permission back
		a.must("TABLE t")
		before := a.sent.Load()
		if a.must("TABLE t; BEGIN; TABLE t"); a.sent.Load() != before {
			t.Error("a plain query has asked the leader")
		}
		b.fails(lockNotAvailable, "BEGIN; LOCK TABLE t NOWAIT")
		a.must("COMMIT")
		b.must("ROLLBACK; BEGIN; LOCK TABLE t NOWAIT")
		a.fails(lockNotAvailable, "SET lock_timeout = 1; TABLE t")
		b.must("COMMIT")
	}
}

func TestClusterLocksInBulk(t *testing.T) {
	a, b := twoLockNodes(t)
	a.must("CREATE TABLE child (id int PRIMARY KEY, code int UNIQUE, parent int REFERENCES t)")
	for _, text := range []string{
		"INSERT INTO t SELECT n, 0 FROM generate_series(2, 200) AS n",
		"INSERT INTO child SELECT id, id, id FROM t",
		"INSERT INTO t TABLE t ON CONFLICT (id) DO UPDATE SET n = 1",
		"UPDATE child SET id = -id, code = -code, parent = 201 - parent",
		"DELETE FROM child",
		"BEGIN; INSERT INTO t TABLE t ON CONFLICT DO NOTHING",
	} {
		before := a.sent.Load()
		if a.must(text); a.sent.Load()-before > 10 {
			t.Errorf("%s: %d requests for 200 rows", text, a.sent.Load()-before)
		}
	}
	b.must("SET lock_timeout = 1; DELETE FROM t") // unused reservations have ended with their statement
}
