package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/format/record"
	"graven/internal/sql/tables"
)

// A serializable writer stays at its snapshot, and its commit finds every conflict. But PostgreSQL reports a write that
// meets a newer row at once, and sometimes as a violated constraint. So the writer also looks at the newest position.

// newer returns a reader for the commits after the snapshot of a serializable writer, or nil if it need not look at any.
// With soft locks it looks only after a wait, since a failed commit is repeated anyway.
func (w *writer) newer() *tables.Reader {
	s := w.session
	if s.level() != serializable || !s.locking() || s.optimistic() && !s.waited || s.db.ledger.View().Seq() == w.reader.View.Seq() {
		return nil
	}
	return &tables.Reader{View: s.db.view().In(record.SpaceSQL)}
}

// overtaken reports whether another transaction has written a locked key since the snapshot, and whether it has a value now.
func (w *writer) overtaken(key []byte) (changed, there bool, err error) {
	r, newer := w.reader, w.newer()
	if newer == nil || r.Writes[string(key)] != nil || r.Owns(key) || !differ(r.View, newer.View, key) {
		return false, false, nil
	}
	_, there, err = newer.Peek(key)
	return true, there, err
}

// meetsNewer decides on an insert of a unique key that was overtaken. It returns nil if the key is a duplicate, which
// it can be only for a transaction that has not seen it free.
func (w *writer) meetsNewer(key []byte, there bool) error {
	_, was, err := w.reader.Peek(key)
	if err != nil {
		return err
	}
	if !there {
		return restart()
	}
	if w.session.optimistic() || !was && w.reader.ReadSet().Meets(slices.Values([]string{string(key)})) {
		return stale()
	}
	w.reader.Need(key) // the transaction may go on from a savepoint, and act on what it has learnt
	return nil
}

// newerRow reports whether an index has an entry with a prefix that was added after the snapshot.
func (w *writer) newerRow(from []byte) (bool, error) {
	newer := w.newer()
	if newer == nil || w.session.optimistic() || w.reader.Owns(from) || tables.IsTemporary(from) {
		return false, nil
	}
	for it, err := range newer.Scan(from, tables.After(from), false) {
		if err != nil {
			return false, err
		}
		if it.Entry.Seq <= w.reader.View.Seq() || w.reader.Writes[string(it.Key)] != nil {
			continue
		}
		if _, was, err := w.reader.Peek(it.Key); err != nil || !was {
			w.reader.Need(it.Key)
			return true, err
		}
	}
	return false, nil
}

// errRestart is the cause of a conflict that PostgreSQL does not have, and that a newer snapshot would avoid.
var errRestart = fmt.Errorf("%w by a commit that does not conflict", errStale)

func restart() error {
	e := stale()
	e.Cause = errRestart
	return e
}

// attemptFixed is attempt at a level with one snapshot. The first query of a transaction can still take a newer one.
// So a migration does not fail for the writers that it has waited for, nor an insert for the delete of its key.
func (p *Prepared) attemptFixed(ctx context.Context, args []any, give func(row []any) error) (tag string, err error) {
	s, t := p.session, p.session.txn
	if t == nil || t.pinned || t.soft || len(t.savepoints) > 0 || p.feed != nil {
		return p.attempt(ctx, args, give)
	}
	s.mayRestart = true
	defer func() { s.mayRestart = false }()
	waiting := t.waiting
	for range maxTries { // the locks stay, so each repetition needs fewer new ones
		if tag, err = p.attempt(ctx, args, give); !errors.Is(err, errRestart) || t.reader.WritesEarly() {
			break
		}
		t.reader.Close()
		t.reader, t.pinned, t.waiting = s.newReader(s.view(), true), false, waiting
		t.catalog, t.base, t.indexed = nil, nil, nil
	}
	return tag, err
}
