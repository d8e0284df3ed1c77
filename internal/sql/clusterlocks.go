package sql

import (
	"bytes"
	"context"
	"encoding/hex"
	"io"

	"graven/internal/sql/locks"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// Cluster connects a database to the locks at its vault's leader. Its methods are called concurrently.
type Cluster interface {
	// DialLocks makes one attempt to connect to [DB.ServeLocks] on the leader, which may be this node. The context life
	// must end when the leader changes. Closing conn must interrupt its reads and writes.
	DialLocks(ctx context.Context) (life context.Context, conn io.ReadWriteCloser, err error)
	// CatchUp waits until the ledger's view has everything that the leader had committed before the call.
	CatchUp(ctx context.Context) error
}

func (db *DB) joinCluster() error {
	var nonce [16]byte
	_, err := io.ReadFull(db.opts.Rand, nonce[:])
	db.lockServer = locks.NewServer(db.locks, hex.EncodeToString(nonce[:]))
	db.lockClient = locks.NewClient(db.opts.Cluster.DialLocks, func(ctx context.Context, position uint64) error {
		if db.ledger.View().Seq() >= position {
			return nil
		}
		return db.opts.Cluster.CatchUp(ctx)
	})
	return err
}

// ServeLocks grants locks to the sessions of one node until conn fails or ctx ends, which it must when this node stops
// leading. It then closes conn and releases the locks. leader is the vault that decides the writes. It requires
// [Options.Cluster].
func (db *DB) ServeLocks(ctx context.Context, conn io.ReadWriteCloser, leader Ledger) {
	db.lockServer.Serve(ctx, conn, func() uint64 { return leader.View().Seq() })
}

// PinLocks implements [graven/internal/cluster.Locks]. It requires [Options.Cluster].
func (db *DB) PinLocks(token string) (unpin func()) { return db.lockServer.Pin(token) }

// PauseLocks implements [graven/internal/cluster.Locks]. It requires [Options.Cluster].
func (db *DB) PauseLocks(ctx context.Context) (resume func(), err error) {
	return db.lockServer.Pause(ctx)
}

// lockManager is the database's own lock manager, or the leader's.
type lockManager interface {
	Acquire(context.Context, *locks.Owner, locks.Request) (locks.Outcome, error)
	Modes(*locks.Owner, locks.Name) locks.Mode
	Release(o *locks.Owner, mark int)
	Free(*locks.Owner, locks.Name, locks.Mode) bool
	FreeAll(*locks.Owner)
}

func (s *Session) useLeaderLocks() {
	s.leader = s.db.lockClient.Remote(s.owner)
	s.locks = s.leader
	// The conditions of the commit cover all that the locks have protected, unless a transaction has asked for a lock
	// or for a level below SERIALIZABLE.
	s.leader.Restorable = func() bool { return !s.strict }
	s.leader.Lost = func() {
		if abort := s.backend.Abort; abort != nil {
			abort(s.lockError(context.Background(), locks.ErrSessionLost))
		}
	}
}

// explicit reports whether the client has begun a transaction.
func (s *Session) explicit() bool { return s.txn != nil && !s.txn.implicit }

// checkLocks fails a statement of a session that has lost locks. A commit is checked by the leader.
func (s *Session) checkLocks(ctx context.Context, st syntax.Statement) error {
	if s.leader == nil {
		return nil
	}
	s.strict = s.strict || s.explicit() && s.txn.level != serializable
	switch st.(type) {
	case *syntax.Commit, *syntax.Rollback:
		return nil
	}
	return s.lockError(ctx, s.leader.Check(ctx, false))
}

// submitFenced is submit on condition that the session still has its locks.
func (s *Session) submitFenced(ctx context.Context, r *tables.Reader) error {
	if s.leader == nil {
		return s.submit(ctx, r)
	}
	return s.withTemporaries(r, func() error {
		written := s.written
		err := s.leader.Fenced(ctx, func(ctx context.Context) error { return s.record(ctx, r) })
		if err == nil && s.written == written { // the leader has seen no commit
			err = s.leader.Check(ctx, true)
		}
		return s.lockError(ctx, err)
	})
}

// keysMoved reports whether a primary key may have changed since the statement's snapshot.
func (s *Session) keysMoved() bool {
	return s.db.moves.Load() != s.moves || s.leader != nil && s.leader.MovedAt > s.snapshot.Seq()
}

// reserves reports whether a writer's row locks need requests to the leader.
func (s *Session) reserves() bool {
	return s.leader != nil && !(s.optimistic() && s.db.lockClient.GrantsSoft())
}

func (w *writer) reserve(keys map[string]locks.Mode) error {
	for key, mode := range keys {
		keys[key] = w.session.implicit(mode)
	}
	return w.session.lockError(w.ctx, w.session.leader.Reserve(w.ctx, keys))
}

// reserveRows asks the leader at once for the locks that an INSERT of rows is about to take one by one.
func (w *writer) reserveRows(t *tables.Table, rows [][]any, k *conflict) error {
	if !w.session.reserves() || !w.session.locking() {
		return nil
	}
	w.session.leader.Flush() // what the previous batch has left
	keys, mode, alone := map[string]locks.Mode{}, locks.Write, w.session.alone(t)
	if k != nil && k.update != nil {
		mode |= locks.ForNoKeyUpdate
	}
	for _, row := range rows {
		if !alone {
			w.expectKeys(keys, t, row, mode)
		}
		w.expectParents(keys, touched{table: t, now: row})
	}
	return w.reserve(keys)
}

// reserveChanges is reserveRows for an UPDATE or a DELETE.
func (w *writer) reserveChanges(c *change, list []changing) error {
	if !w.session.reserves() || w.session.alone(c.table) {
		return nil
	}
	keys := map[string]locks.Mode{}
	for _, one := range list[:min(len(list), maxHeldLocks)] {
		mode := locks.ForUpdate
		if c.verb == "UPDATE" {
			mode = changeMode(c.table, one.before, one.now)
			w.expectKeys(keys, c.table, one.now, locks.Write)
			w.expectParents(keys, touched{table: c.table, before: one.before, now: one.now})
		}
		keys[string(one.key)] |= mode | locks.Write
		w.expectKeys(keys, c.table, one.before, locks.Write)
	}
	return w.reserve(keys)
}

// expectKeys adds the primary key of a row in a mode, and its other unique keys. It leaves errors to the write itself.
func (w *writer) expectKeys(keys map[string]locks.Mode, t *tables.Table, row []any, mode locks.Mode) {
	if len(t.Primary) > 0 && !t.AnyNull(t.Primary, row) {
		if key, err := t.RowKey(row, nil); err == nil {
			keys[string(key)] |= mode
		}
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && !t.AnyNull(x.Columns, row) {
			if key, err := w.session.uniqueKey(w.catalog, t, x, row); err == nil && key != nil {
				keys[string(key)] |= locks.Write
			}
		}
	}
}

// expectParents adds the rows that a row refers to by their primary keys.
func (w *writer) expectParents(keys map[string]locks.Mode, a touched) {
	for _, f := range a.table.Foreign {
		if parent := w.catalog.Tables.Get(f.Table); parent != nil && a.asks(f) && !w.reader.NeedsMany() && !w.session.alone(parent) {
			if key, err := a.parentKey(parent, f); err == nil && bytes.HasPrefix(key, parent.RowPrefix(0)) {
				keys[string(key)] |= locks.ForKeyShare
			}
		}
	}
}
