package sql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
	"graven/internal/util/fence"
)

// The queries of a statement read one snapshot. Its writer locks each key before it changes it, and below SERIALIZABLE
// checks constraints at the newest position. docs/decisions/0040-read-committed.md has the reasons.

// The isolation levels, as SHOW prints them.
const (
	serializable    = "serializable"
	repeatableRead  = "repeatable read"
	readCommitted   = "read committed"
	readUncommitted = "read uncommitted"
)

const defaultIsolation = "default_transaction_isolation"

// isolated is what a session keeps for its isolation from others.
type isolated struct {
	owner      *locks.Owner
	locks      lockManager
	leader     *locks.Remote                                               // the same in a cluster, otherwise nil
	waits      func(context.Context) (context.Context, context.CancelFunc) // Session.beginWait, allocated once
	waited     bool                                                        // for the last lock
	strict     bool                                                        // the transaction fails if it loses its locks
	lockless   bool                                                        // it is the session of a cursor, whose locks belong to another one
	snapshot   tables.View                                                 // what the queries of the statement read, and where its names were resolved
	moves      uint64                                                      // DB.moves before the snapshot was taken
	moved      bool                                                        // the transaction has changed a primary key
	arguments  arguments                                                   // of the plan that runs
	mayRestart bool                                                        // the statement is the first of its transaction, see attemptFixed
	retries    bool                                                        // a call of Retry repeats the transaction
	largeTries int                                                         // tries of the present Retry that have written early
}

type arguments struct {
	kinds  []types.Type
	values []any
}

// errStale is the cause of an error after which a statement at READ COMMITTED starts again, with a new snapshot.
var errStale = errors.New("the snapshot is out of date")

func stale() *sqlstate.Error {
	e := sqlstate.New(sqlstate.SerializationFailure, "could not serialize access due to concurrent update")
	e.Hint, e.Cause = "The transaction might succeed if retried.", errStale
	return e
}

// floats reports whether each statement gets a new snapshot at an isolation level.
func floats(level string) bool { return level == readCommitted || level == readUncommitted }

// level is the isolation level of the transaction, or of a statement that is one by itself.
func (s *Session) level() string {
	if s.txn != nil {
		return s.txn.level
	}
	return s.settings[defaultIsolation]
}

// SeesNewCommits reports whether the next statement gets a new snapshot, although a transaction may be open.
func (s *Session) SeesNewCommits() bool { return s.txn == nil || floats(s.txn.level) }

// readsPresent reports whether the session's isolation level chooses its snapshots.
func (s *Session) readsPresent() bool { return !s.lockless && s.settings["graven.as_of"] == "" }

// locking reports whether the session locks tables and rows.
func (s *Session) locking() bool { return !s.db.opts.ReadOnly && s.readsPresent() }

// optimistic reports whether the locks that a statement takes without being told to are soft. Serializable
// statements that the server repeats need not wait for each other, because their commits find every conflict.
func (s *Session) optimistic() bool { return s.level() == serializable && (s.txn == nil || s.txn.soft) }

// implicit returns the mode of such a lock.
func (s *Session) implicit(mode locks.Mode) locks.Mode {
	if s.optimistic() {
		return mode.Soft()
	}
	return mode
}

// setIsolation runs a SET of transaction_isolation or of its default.
func (s *Session) setIsolation(st *syntax.Set) error {
	level := strings.ToLower(st.Value)
	if st.Default {
		level = s.first.settings[defaultIsolation]
	}
	switch {
	case !slices.Contains([]string{serializable, repeatableRead, readCommitted, readUncommitted}, level):
		e := sqlstate.New(sqlstate.InvalidParameter, "invalid value for parameter %q: %.100q", st.Name, st.Value)
		e.Hint = "Available values: serializable, repeatable read, read committed, read uncommitted."
		return e
	case st.Name != defaultIsolation:
		return s.setModes(level, "")
	default:
		s.put(defaultIsolation, level, st.Local)
	}
	return nil
}

// setModes sets the isolation level and the access mode of the transaction. Either may be empty.
func (s *Session) setModes(level, access string) error {
	switch t := s.txn; {
	case t == nil || level == "" || level == t.level:
	case t.asked || t.pinned && s.readsPresent():
		return sqlstate.New(sqlstate.ActiveTransaction, "SET TRANSACTION ISOLATION LEVEL must be called before any query")
	case len(t.savepoints) > 0:
		return sqlstate.New(sqlstate.ActiveTransaction, "SET TRANSACTION ISOLATION LEVEL must not be called in a subtransaction")
	default:
		t.level = level
	}
	return s.access(access)
}

// pin fixes the level of the transaction, and above READ COMMITTED its snapshot. Its first query does that.
func (s *Session) pin() {
	if t := s.txn; !t.pinned {
		if t.pinned = true; t.level != serializable {
			t.reader.Loosen()
		}
	}
}

// resume brings the transaction's reader to the position that the next statement reads.
func (s *Session) resume() error {
	t := s.txn
	if s.statement != nil || t.past || !s.readsPresent() {
		return nil
	}
	if t.pinned && !floats(t.level) {
		t.reader.Move(s.snapshot) // a writer may have moved it
		return nil
	}
	was := s.snapshot
	s.moves = s.db.moves.Load()
	t.reader.Move(s.view())
	if s.snapshot = t.reader.View; t.catalog != nil && differ(was, s.snapshot, []byte(tables.CatalogKey)) {
		return s.refresh()
	}
	return nil
}

// differ reports whether a key may have different versions at two positions.
func differ(a, b tables.View, key []byte) bool {
	if a.Seq() == b.Seq() {
		return false
	}
	x, errA := a.Get(key)
	y, errB := b.Get(key)
	failed := func(err error) bool { return err != nil && !errors.Is(err, base.ErrNotFound) }
	return x.Seq != y.Seq || failed(errA) || failed(errB)
}

// unchanged makes the statement start again if a definition has changed between its snapshot and a later position.
func (s *Session) unchanged(key []byte, later tables.View) error {
	if (s.statement != nil || s.txn != nil) && s.locking() && differ(s.snapshot, later.In(record.SpaceSQL), key) {
		return stale()
	}
	return nil
}

// start takes the statement's snapshot, binds it to the definitions there, and takes its table locks.
func (p *Prepared) start(ctx context.Context) (err error) {
	s := p.session
	_, reads := p.parsed.Statement.(*syntax.Query)
	for again := true; again; {
		if s.statement = nil; s.txn == nil {
			s.moves = s.db.moves.Load()
		}
		if s.statement, err = s.reader(!reads); err != nil { // one position for what tables are, and for their rows
			return err
		}
		s.snapshot = s.statement.View
		if err := p.prepare(); err != nil {
			return err
		}
		if again, err = s.takeTableLocks(ctx, p.locks); err != nil {
			return err
		}
		again = again && s.db.ledger.View().Seq() != s.snapshot.Seq() // the previous holder may have committed
	}
	if s.settings[singleRecord] == "on" && !s.statement.WritesEarly() {
		s.statement.Outlet = nil
	}
	if s.txn != nil {
		s.pin()
	} else if !reads && s.locking() && s.level() != serializable {
		s.statement.Loosen()
	}
	return nil
}

func (s *Session) endStatement() {
	if s.txn == nil {
		s.statement.Close()
	} else if s.leader != nil {
		s.leader.Flush()
	}
	s.statement = nil
}

// try runs a statement that reads or writes tables. At READ COMMITTED it undoes and repeats a statement that cannot
// go on from its snapshot. The locks stay, so every repetition has fewer rows that others can change.
func (p *Prepared) try(ctx context.Context, args []any, give func(row []any) error) (tag string, err error) {
	s := p.session
	if !floats(s.level()) || !s.locking() {
		return p.attemptFixed(ctx, args, give)
	}
	undo := func() error { return nil }
	if _, reads := p.parsed.Statement.(*syntax.Query); !reads && s.txn != nil {
		t, waiting := s.txn, s.txn.waiting
		s.pin()
		mark := t.reader.Mark()
		defer t.reader.Release(mark)
		undo = func() error {
			t.waiting = waiting
			t.reader.Rewind(mark)
			return s.refresh()
		}
	}
	for range maxTries {
		var rows [][]any // of a query that may still start again
		var size tables.Held
		tag, err = p.attempt(ctx, args, func(row []any) error {
			if !p.forRows || p.change != nil {
				return give(row)
			}
			if rows = append(rows, slices.Clone(row)); size.Add(row) != nil {
				return sqlstate.New(sqlstate.LimitExceeded, "the result of a query that locks rows exceeds %d bytes; select fewer rows or columns", tables.MaxWrites)
			}
			return nil
		})
		if p.forRows && p.change == nil && s.txn == nil && errors.Is(err, fence.ErrLost) { // no row was sent yet
			s.unlock(0)
			continue
		}
		if !errors.Is(err, errStale) {
			for i := 0; i < len(rows) && err == nil; i++ {
				err = give(rows[i])
			}
			break
		}
		if err := undo(); err != nil {
			return "", err
		}
	}
	return tag, err
}
