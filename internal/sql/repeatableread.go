package sql

import (
	"graven/internal/sql/tables"
)

// At REPEATABLE READ a foreign key finds its rows at the newest position, so that it misses none. As in PostgreSQL, it
// must not change a version that the transaction's queries cannot see.

// changedSince reports whether the level is REPEATABLE READ, and another transaction has written a key between an
// earlier position and the writer's.
func (w *writer) changedSince(earlier tables.View, key []byte) bool {
	r := w.reader
	return r.Exact && w.session.level() == repeatableRead &&
		r.Writes[string(key)] == nil && !r.Owns(key) && !tables.IsTemporary(key) && differ(earlier, r.View, key)
}

// removedSince returns a serialization failure if such a write has removed a key.
func (w *writer) removedSince(earlier tables.View, key []byte) error {
	if !w.changedSince(earlier, key) {
		return nil
	}
	if _, there, err := w.reader.Peek(key); err != nil || there {
		return err
	}
	if _, there, err := (&tables.Reader{View: earlier}).Peek(key); err != nil || !there {
		return err
	}
	return stale()
}

// seesDefault refuses a row that SET DEFAULT has pointed at a row which was inserted after the snapshot.
func (w *writer) seesDefault(c touched, parent *tables.Table, f tables.ForeignKey) error {
	if !c.asks(f) {
		return nil
	}
	key, err := c.parentKey(parent, f)
	if err != nil || !w.changedSince(w.session.snapshot, key) {
		return err
	}
	if _, there, err := (&tables.Reader{View: w.session.snapshot}).Peek(key); err != nil || there {
		return err
	}
	return c.lost(w.catalog, f)
}

// changesRows reports whether a foreign key's action writes to the referring rows.
func changesRows(action string) bool {
	return action == "cascade" || action == "set null" || action == "set default"
}
