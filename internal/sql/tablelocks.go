package sql

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// tableLock is a lock on a table. It is named by the key of the table's definition, so it stays through TRUNCATE.
type tableLock struct {
	key  string
	mode locks.Mode
}

func tableKey(t *tables.Table) string { return string(tables.DocKey(tables.TablePrefix, t.Name)) }

// tableLocks lists the locks that the statement needs which b has bound, in the order of their keys.
func (b *planner) tableLocks(c *change) (list []tableLock) {
	if b.locked == nil {
		return nil
	}
	modes := map[string]locks.Mode{}
	for key := range b.defined {
		if strings.HasPrefix(key, tables.TablePrefix) {
			modes[key] = locks.AccessShare
		}
	}
	for _, t := range b.locked.tables {
		modes[tableKey(t)] |= locks.RowShare
	}
	changes := []*change{c}
	if c != nil && c.chain != nil {
		for _, o := range c.chain.list {
			changes = append(changes, o.change)
		}
	}
	for _, c := range changes {
		if c != nil && c.table != nil {
			modes[tableKey(c.table)] |= locks.RowExclusive
		}
	}
	for _, key := range slices.Sorted(maps.Keys(modes)) {
		list = append(list, tableLock{key, modes[key]})
	}
	return list
}

func (s *Session) lockTable(ctx context.Context, l tableLock, noWait bool) (locks.Outcome, error) {
	if !s.locking() || tables.IsTemporary(l.key) {
		return locks.Held, nil
	}
	return s.lock(ctx, locks.Request{Name: locks.Name{Kind: locks.Table, Key: l.key}, Mode: l.mode, NoWait: noWait})
}

// takeTableLocks reports whether one of the locks is new.
func (s *Session) takeTableLocks(ctx context.Context, list []tableLock) (acquired bool, err error) {
	for _, l := range list {
		// A query reads a snapshot, so outside a transaction its lock serves only to wait for LOCK TABLE.
		if l.mode == locks.AccessShare && s.txn == nil && s.leader == nil && !s.db.locks.MayStopReaders() {
			continue
		}
		asked := l.mode & locks.RowShare // by a locking clause
		s.strict = s.strict || asked != 0 && s.explicit()
		l.mode = asked | s.implicit(l.mode&^asked)
		outcome, err := s.lockTable(ctx, l, false)
		if err != nil {
			return false, err
		}
		acquired = acquired || outcome == locks.Acquired
	}
	return acquired, nil
}

// lockTables runs LOCK TABLE. For a view, it locks the tables that the view reads.
func (s *Session) lockTables(ctx context.Context, st *syntax.TableLock) error {
	if s.txn == nil {
		return sqlstate.New(sqlstate.NoTransaction, "LOCK TABLE can only be used in transaction blocks")
	}
	s.strict = true
	mode := map[string]locks.Mode{
		"access share": locks.AccessShare, "row share": locks.RowShare, "row exclusive": locks.RowExclusive,
		"share update exclusive": locks.ShareUpdateExclusive, "share": locks.Share, "share row exclusive": locks.ShareRowExclusive,
		"exclusive": locks.Exclusive, "access exclusive": locks.AccessExclusive,
	}[st.Mode]
	if !s.locking() && mode != locks.AccessShare {
		return sqlstate.New(sqlstate.ReadOnlyTransaction, "cannot execute LOCK TABLE in a session that reads the past or a read-only database")
	}
	c, err := s.catalogNow()
	if err != nil {
		return err
	}
	for _, name := range st.Tables {
		b := s.planner(c, "")
		b.defined, b.locked = map[string]bool{}, &lockedRows{}
		_, err := b.From([]syntax.From{&syntax.TableRef{Name: name}}, &bind.Scope{})
		if err = errors.Join(err, s.conn.Forget(b.Numbers)); err != nil {
			return err
		}
		for _, key := range slices.Sorted(maps.Keys(b.defined)) {
			t := c.TableAt(key)
			if t == nil {
				continue
			}
			if mode != locks.AccessShare {
				if err := s.mayLock(c, t); err != nil {
					return err
				}
			}
			if outcome, err := s.lockTable(ctx, tableLock{tableKey(t), mode}, st.NoWait); err != nil {
				return err
			} else if outcome == locks.Busy {
				return sqlstate.New(lockNotAvailable, "could not obtain lock on relation %q", c.Local(t.Name))
			}
		}
	}
	return nil
}

// mayLock refuses a lock that can block writers to a user who may not change the table's rows.
func (s *Session) mayLock(c *tables.Catalog, t *tables.Table) error {
	if !s.locking() {
		return nil
	}
	if s.rights() == nil {
		return s.allowed(ToWrite)
	}
	if s.mayTable(c, t, ActionDelete) == nil {
		return nil
	}
	return s.mayTable(c, t, ActionUpdate)
}

// guarded runs something that changes definitions. Before that reads a table's rows or writes its definition, it waits
// for the table's writers, and keeps new ones out until the transaction ends. Readers are not affected. All changes of
// definitions write one key, so they also take turns with each other.
func (s *Session) guarded(ctx context.Context, r *tables.Reader, st syntax.Statement, do func() error) error {
	if !s.locking() {
		return do()
	}
	c, err := s.catalogOf(r)
	if err != nil {
		return err
	}
	watched := r.Watched
	r.Watched = true
	r.Guard = func(key []byte) error {
		if key[0] != '/' {
			return nil
		}
		return s.lockDefinition(ctx, r, c, st, string(key))
	}
	r.GuardRange = func(from []byte) error {
		number, _ := tables.Owner(string(from))
		if t := c.TableNumbered(number); t != nil && t.Number == number {
			return s.lockDefinition(ctx, r, c, st, tableKey(t))
		}
		return nil
	}
	defer func() { r.Watched, r.Guard, r.GuardRange = watched, nil, nil }()
	err = do()
	if refused := r.Refused(); refused != nil {
		return refused
	}
	return err
}

// lockDefinition takes the locks for a change of the definition at a key, and moves r past the commits that it has waited for.
func (s *Session) lockDefinition(ctx context.Context, r *tables.Reader, c *tables.Catalog, st syntax.Statement, key string) error {
	if tables.IsTemporary(key) || strings.HasPrefix(key, tables.CounterPrefix) {
		return nil
	}
	acquired := false
	if strings.HasPrefix(key, tables.TablePrefix) {
		l := tableLock{key, locks.Exclusive}
		switch st.(type) {
		case *syntax.CreateIndex, *syntax.CreateTable: // they change no rows of a table that exists
			if c.TableAt(key) != nil {
				l.mode = locks.ShareRowExclusive
			}
		}
		l.mode = s.implicit(l.mode)
		outcome, err := s.lockTable(ctx, l, false)
		if acquired = outcome == locks.Acquired; err != nil {
			return err
		}
	}
	outcome, err := s.lockTable(ctx, tableLock{tables.CatalogKey, s.implicit(locks.Exclusive)}, false)
	if err == nil && s.mayRestart && (acquired || outcome == locks.Acquired) && !r.WritesEarly() && s.db.ledger.View().Seq() != s.snapshot.Seq() {
		return restart()
	}
	// An older snapshot differs by the transaction's own reservation, so there the commit's condition has to decide.
	if err == nil && outcome == locks.Acquired && (s.waited || s.level() != serializable) && (floats(s.level()) || !r.WritesEarly()) {
		err = s.unchanged([]byte(tables.CatalogKey), s.db.view())
	}
	if err == nil && acquired && r.Exact {
		r.Move(s.view())
	}
	return err
}
