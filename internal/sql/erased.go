package sql

import (
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// A row whose data key was shredded cannot be read. Statements leave it out and say so in a notice. If it is still
// current, its keys stay taken.

// leftOut describes what a statement's result cannot show of one table: erased rows, and changes of its definition.
type leftOut struct {
	gone    map[fate]*goneRows
	altered altered
	changes eventChanges
	absent  absentStreams // only of graven.events
	lines   erasedEvents  // only of graven.events
	notText notText       // only of graven.keys
}

// goneRows are the rows of a table with one fate.
type goneRows struct {
	rows        map[uint64]struct{} // by hash, since a join may meet a row many times
	first, last uint64              // the records that erased them
}

// maxLeftOut is the number at which counting stops.
const maxLeftOut = 1 << 20

// leaveOut implements [tables.LeaveOut].
func (s *Session) leaveOut(t *tables.Table, row *ledger.Entry, by *retention.ErasedError) error {
	s.noteErased(t.Name, row.Value[:], by) // each encrypted value has its own salt
	return nil
}

// keysTable stands for graven.keys among the names of tables. It shows an erased value as NULL.
const keysTable = ""

func (s *Session) leftOutOf(table string) *leftOut {
	if s.erased == nil {
		s.erased = map[string]*leftOut{}
	}
	l := s.erased[table]
	if l == nil {
		l = &leftOut{gone: map[fate]*goneRows{}}
		s.erased[table] = l
	}
	return l
}

func (s *Session) noteErased(table string, row []byte, by *retention.ErasedError) {
	s.noteFate(table, row, by, fateOf(by))
}

func (s *Session) noteFate(table string, row []byte, by *retention.ErasedError, f fate) {
	gone := s.leftOutOf(table).gone
	if gone[f] == nil {
		gone[f] = &goneRows{rows: map[uint64]struct{}{}, first: math.MaxUint64}
	}
	l := gone[f]
	if l.first, l.last = min(l.first, by.Seq), max(l.last, by.Seq); len(l.rows) < maxLeftOut {
		l.rows[maphash.Bytes(ids, row)] = struct{}{}
	}
}

// tellErased reports what was left out since the last call. The notices about rows match [retention.ErrErased].
func (s *Session) tellErased() {
	if s.erased == nil {
		return
	}
	for _, table := range slices.Sorted(maps.Keys(s.erased)) {
		s.erased[table].altered.tell(s)
		s.erased[table].changes.tell(s)
		s.erased[table].absent.tell(s)
		s.erased[table].lines.tell(s)
		s.erased[table].notText.tell(s)
		for _, f := range slices.Sorted(maps.Keys(s.erased[table].gone)) {
			s.tell(s.erased[table].gone[f].notice(table, f))
		}
	}
	s.erased = nil
}

func (l *goneRows) describe(table string, f fate) string {
	count, plural, were, by := fmt.Sprint(len(l.rows)), "s", "were", fmt.Sprintf("record %d", l.first)
	switch len(l.rows) {
	case 1:
		plural, were = "", "was"
	case maxLeftOut:
		count = "at least " + count
	}
	if l.last > l.first {
		by = fmt.Sprintf("records from %d to %d", l.first, l.last)
	}
	kind, by := f.words(by)
	if table == keysTable {
		return fmt.Sprintf("%s %s value%s of graven.keys %s read as NULL (%s)", count, kind, plural, were, by)
	}
	if table == eventsTable {
		return fmt.Sprintf("the events of %s %s value%s of graven.events were left out (%s)", count, kind, plural, by)
	}
	return fmt.Sprintf("%s %s row%s of table %q %s left out (%s)", count, kind, plural, table, were, by)
}

// nextReadable is Next for an encrypted table. It reads each row, since nothing else tells whether it was erased.
func (c *cursor) nextReadable() (bool, error) {
	for {
		there, err := c.advance()
		if err != nil || !there {
			return false, err
		}
		if err = c.load(); tables.Erasure(err) == nil {
			return err == nil, c.source.table.RowError(err)
		}
		row, failed := c.row()
		if failed == nil && isLost(err) && c.source.session.deleting == c.source.table.Number {
			c.members, err = keyMembers(c.source.table, row.Key)
			c.loaded = err == nil
			return c.loaded, err
		}
		if failed == nil {
			failed = c.source.session.leaveOut(c.source.table, &row.Entry, tables.Erasure(err))
		}
		if failed != nil {
			return false, failed
		}
	}
}

// isErased reports whether there is an erased row at a key. A lost row is none, because its key may be restored.
func isErased(r *tables.Reader, t *tables.Table, key []byte) (bool, error) {
	if !t.Encrypted() {
		return false, nil
	}
	it, there, err := r.Get(key)
	if there {
		_, err = r.Text(it)
	}
	if by := tables.Erasure(err); by != nil {
		return by.Lost != retention.LostKey, nil
	}
	return false, t.RowError(err)
}

// dropErased is the [tables.LeaveOut] of a rewrite, which cannot copy an erased row.
func (d *definer) dropErased(t *tables.Table, row *ledger.Entry, by *retention.ErasedError) error {
	for _, o := range d.catalog.Tables.Values() {
		for _, f := range o.Foreign {
			if parent := d.catalog.Tables.Get(f.Table); parent != nil && parent.Identity() == t.Identity() && !f.NotValid {
				e := sqlstate.New(sqlstate.DependentObjects, "cannot rewrite table %q, because foreign key %q of table %q may refer to a row that %s", t.Name, f.Name, o.Name, goneBy(by))
				e.Hint = "Drop the foreign key, and add it again afterwards. Add it as NOT VALID if rows still refer to erased ones."
				return e
			}
		}
	}
	if by.Lost == retention.LostKey {
		d.session.noteFate(t.Name, row.Value[:], by, fateDropped)
		return nil
	}
	return d.session.leaveOut(t, row, by)
}

// readable removes the keys of erased rows from a list.
func (w *writer) readable(t *tables.Table, keys [][]byte) ([][]byte, error) {
	kept := keys[:0]
	for _, key := range keys {
		erased, err := isErased(w.reader, t, key)
		if err != nil {
			return nil, err
		}
		if !erased {
			kept = append(kept, key)
		}
	}
	return kept, nil
}

// inTheWay returns the row at a key for ON CONFLICT. An erased row is a conflict too, but cannot be updated.
func (k *conflict) inTheWay(w *writer, t *tables.Table, key []byte, row []any) ([]any, error) {
	old, err := w.row(t, key)
	switch by := tables.Erasure(err); {
	case by == nil:
		return old, t.RowError(err)
	case k.update != nil && by.Lost != "":
		return nil, w.replaceLost(t, key, row, by)
	case k.update != nil:
		_, how := fateOf(by).words(fmt.Sprintf("record %d", by.Seq))
		return nil, sqlstate.New(sqlstate.UniqueViolation, "the conflicting row of table %q was %s; it cannot be updated, and its keys stay taken", t.Name, how)
	}
	return row, nil
}
