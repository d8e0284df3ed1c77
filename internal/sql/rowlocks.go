package sql

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"graven/internal/format/record"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// usage is what a writer has done to use a table.
type usage struct {
	modes   locks.Mode // in which it has locked the table
	alone   bool       // no other session can lock or change its rows
	noted   bool       // the transaction depends on the definition
	covered []byte     // the prefix of an index whose whole range the transaction depends on
}

// alone reports whether the session's lock on a table makes its writer's row locks unnecessary.
func (s *Session) alone(t *tables.Table) bool { return s.covers(t, s.implicit(locks.Exclusive)) }

// covers reports whether the session needs no row locks because it has a table in some mode, or exclusively.
func (s *Session) covers(t *tables.Table, mode locks.Mode) bool {
	key := tableKey(t)
	return !s.locking() || tables.IsTemporary(key) ||
		s.locks.Modes(s.owner, locks.Name{Kind: locks.Table, Key: key})&(mode|locks.Exclusive|locks.AccessExclusive) != 0
}

// enter locks a table, and moves the reader past the commits that it may have waited for.
func (w *writer) enter(t *tables.Table, mode locks.Mode) (*usage, error) {
	u := w.used[t]
	if u == nil {
		if u = (&usage{alone: w.session.alone(t)}); w.used == nil {
			w.used = map[*tables.Table]*usage{}
		}
		w.used[t] = u
	}
	if u.modes&mode != mode {
		if !u.alone {
			if _, err := w.session.lockTable(w.ctx, tableLock{tableKey(t), w.session.implicit(mode)}, false); err != nil {
				return nil, err
			}
		}
		u.modes |= mode
		w.catchUp()
	}
	return u, nil
}

// catchUp lets the writer see all commits so far, unless the transaction is serializable.
func (w *writer) catchUp() {
	if w.reader.Exact {
		w.reader.Move(w.session.view())
	}
}

// lock locks a row or the key of a unique index entry. If the lock is new, it moves the reader past the commit of
// the previous holder. A serializable writer fails instead if that has changed the key.
func (w *writer) lock(t *tables.Table, key []byte, mode locks.Mode) (acquired bool, err error) {
	if acquired, err = w.acquire(t, key, mode); err != nil || !acquired {
		return false, err
	}
	switch changed, there, err := w.overtaken(key); {
	case err != nil || !changed || there && mode == locks.ForKeyShare:
		return true, err
	case !there && mode == locks.Write: // ON CONFLICT looks for a row that is gone
		return true, restart()
	}
	return true, stale()
}

func (w *writer) acquire(t *tables.Table, key []byte, mode locks.Mode) (acquired bool, err error) {
	tableMode := locks.RowShare
	if mode&locks.Write != 0 {
		tableMode = locks.RowExclusive
	}
	u, err := w.enter(t, tableMode)
	if err != nil || u.alone || w.reader.IsDryRun() {
		return false, err
	}
	s := w.session
	outcome, err := s.lock(w.ctx, locks.Request{Name: locks.Name{Kind: locks.Row, Key: string(key)}, Mode: s.implicit(mode)})
	if outcome == locks.Acquired {
		w.catchUp()
	}
	return outcome == locks.Acquired, err
}

// taken reports whether a unique key has a row, after waiting for an uncommitted writer of that key.
func (w *writer) taken(t *tables.Table, key []byte) (bool, error) {
	acquired, err := w.acquire(t, key, locks.Write)
	if err != nil {
		return false, err
	}
	if acquired {
		if changed, there, err := w.overtaken(key); err != nil || changed {
			return there, cmp.Or(err, w.meetsNewer(key, there))
		}
	}
	_, there, err := w.reader.Note(key)
	return there, err
}

// changeMode is the row lock for a change; now is nil for a delete. Only a change that a foreign key can notice
// conflicts with FOR KEY SHARE.
func changeMode(t *tables.Table, before, now []any) locks.Mode {
	if now == nil || !t.Same(t.Primary, before, now) ||
		slices.ContainsFunc(t.Indexes, func(x tables.Index) bool { return x.Unique && !t.Same(x.Columns, before, now) }) {
		return locks.ForUpdate
	}
	return locks.ForNoKeyUpdate
}

// holds reports whether a table has a row with a unique key, and keeps it there until the commit.
func (w *writer) holds(t *tables.Table, key []byte) (bool, error) {
	r := w.reader
	if r.Writes[string(key)] != nil || r.Owns(key) {
		_, there, err := r.Peek(key)
		return there, err
	}
	if r.NeedsMany() {
		return w.holdsAmongMany(t, key)
	}
	w.catchUp()
	for {
		seq, row := r.View.Seq(), key
		it, there, err := r.Peek(key)
		if err != nil || !there {
			return false, err
		}
		if prefix := t.RowPrefix(0); w.session.locking() && !bytes.HasPrefix(key, prefix) {
			id, err := r.Text(it)
			if err != nil {
				return false, err
			}
			row = append(prefix, id...)
		}
		if _, err := w.lock(t, row, locks.ForKeyShare); err != nil {
			return false, err
		}
		if r.View.Seq() == seq {
			r.Need(key)
			return true, nil
		}
	}
}

// holdsAmongMany is holds for a transaction that refers to more rows than its record can name. It depends on the
// whole index instead, and keeps the table's writers out.
func (w *writer) holdsAmongMany(t *tables.Table, key []byte) (bool, error) {
	u, err := w.enter(t, locks.Share)
	if err != nil {
		return false, err
	}
	if u.covered == nil || !bytes.HasPrefix(key, u.covered) {
		u.covered = []byte(tables.IndexOf(string(key)))
		w.reader.Read(u.covered, tables.After(u.covered))
	}
	_, there, err := w.reader.Peek(key)
	return there, err
}

// rowState is what has become of a row since the snapshot.
type rowState int

const (
	rowSame    rowState = iota
	rowChanged          // by a transaction that has committed
	rowGone             // it was deleted, or SKIP LOCKED has passed it over
)

// rowLock says how to lock the rows of a table.
type rowLock struct {
	table *tables.Table
	mode  locks.Mode
	wait  string // as in syntax.Locking
}

// latest locks a row of the snapshot and compares it with its newest version, which it returns if that differs.
// Above READ COMMITTED a difference is an error.
//
// A row whose primary key has changed looks deleted. If a commit since the snapshot has changed any primary key,
// the statement therefore starts again, and finds the row under its new key.
func (s *Session) latest(ctx context.Context, l rowLock, alone bool, key []byte) (state rowState, row []any, err error) {
	r, mark := s.statement, s.owner.Mark()
	if !alone {
		outcome, err := s.lock(ctx, locks.Request{Name: locks.Name{Kind: locks.Row, Key: string(key)}, Mode: l.mode, NoWait: l.wait != ""})
		if err == nil && outcome == locks.Busy && l.wait == "nowait" {
			err = sqlstate.New(lockNotAvailable, "could not obtain lock on row in relation %q", l.table.Name)
		}
		if outcome == locks.Busy {
			return rowGone, nil, err
		}
	}
	if r.Writes[string(key)] != nil || r.Owns(key) || l.table.Temporary() {
		return rowSame, nil, nil
	}
	newest := &tables.Reader{View: s.db.view().In(record.SpaceSQL)}
	it, there, err := newest.Peek(key)
	same := there && l.mode == locks.ForKeyShare || !differ(s.snapshot, newest.View, key)
	switch {
	case err != nil:
		return rowGone, nil, err
	case !same && (!floats(s.level()) || !there && s.keysMoved()):
		return rowGone, nil, stale()
	case !there:
		s.locks.Release(s.owner, mark)
		return rowGone, nil, nil
	case !r.Exact:
	case l.mode == locks.ForKeyShare:
		r.Need(key)
	default:
		r.Depend(key, it.Entry.Seq)
	}
	if same {
		return rowSame, nil, nil
	}
	row, err = (&writer{reader: newest}).row(l.table, key)
	return rowChanged, row, err
}
