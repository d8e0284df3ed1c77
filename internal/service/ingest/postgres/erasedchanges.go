package postgres

import (
	"context"
	"errors"
	"slices"
	"strings"

	"graven/internal/service/ingest"
	"graven/sql/sqlstate"
)

// errNotNext means that an event must be compared with the ledger's rows, so the events before it must commit first.
var errNotNext = errors.New("earlier transactions are not in the ledger yet")

// maxRefusals is how often an event is examined for erased rows. Another shred may come between that and the commit.
const maxRefusals = 3

// screen finds the changes of erased rows of one table in one event.
type screen struct {
	*erasures
	follows *table         // the planned table that places is for
	places  []int          // for each column of erasures.table, its place in the rows of the stream
	blind   bool           // the ledger does not have the columns of the key yet
	added   map[digest]int // by key: the rows that the event has added so far, less those that it has removed
	emptied bool
	dropped bool // the keys of erased rows are free
}

// omits reports whether a change is about an erased row, and plans to remember what became of that row. A change of a
// missing row fails, so the ledger is asked only after that, or where nothing would fail.
func (in *ingester) omits(ctx context.Context, p *plan, e *event, t *table, c *change) (bool, error) {
	was := in.state.tables[t.OID]
	if was == nil || in.unencrypted[t.OID] || e.refusals == 0 && !t.Stale && c.kind != truncated ||
		c.row != nil && len(c.row) != len(t.Columns) || c.old != nil && len(c.old) != len(t.Columns) {
		return false, nil
	}
	s := p.screens[t.OID]
	if s == nil || !s.follows.sameColumns(t) || !slices.Equal(s.follows.Key, t.Key) {
		next, err := newScreen(ctx, in.db, was, t)
		if err != nil || next.erasures == nil {
			in.unencrypted[t.OID] = err == nil
			return false, err
		}
		if p.step != in.state.step+1 {
			return false, errNotNext
		}
		if s != nil {
			next.marks, next.added, next.emptied = s.marks, s.added, s.emptied
		}
		s, p.screens[t.OID] = next, next
	}
	omit, err := s.omits(ctx, p, t, c)
	if note := "table " + t.String() + ": changes of erased rows are left out"; omit && !slices.Contains(p.notes, note) {
		p.notes = append(p.notes, note)
	}
	return omit, err
}

// newScreen prepares to look up the rows of t in was, which may have other columns.
func newScreen(ctx context.Context, db *ingest.DB, was, t *table) (s *screen, err error) {
	s = &screen{follows: t, added: map[digest]int{}}
	common := &table{Schema: was.Schema, Name: was.Name}
	from, _ := matchColumns(was, t)
	for i, at := range from {
		if at >= 0 {
			common.Columns, s.places = append(common.Columns, was.Columns[at]), append(s.places, i)
		}
	}
	for _, name := range t.Key {
		if at := from[t.column(name)]; at >= 0 {
			common.Key = append(common.Key, was.Columns[at].Name)
		}
	}
	if s.blind = len(common.Key) < len(t.Key) || len(common.Columns) == 0; s.blind {
		common.Key = nil
	}
	s.erasures, err = readErasures(ctx, db, common)
	return s, err
}

func (s *screen) project(row []*string) (values []*string) {
	for i := 0; i < len(s.places) && row != nil; i++ {
		values = append(values, row[s.places[i]])
	}
	return values
}

func (s *screen) omits(ctx context.Context, p *plan, t *table, c *change) (bool, error) {
	if c.kind == truncated {
		s.setMark(p, truncatedMark, 0)
		s.setMark(p, settledMark, 0)
		s.emptied = true
	}
	if s.emptied {
		return false, nil
	}
	old, row := s.project(c.old), s.project(c.row)
	if old == nil {
		old = row
	}
	if c.kind != inserted {
		if omit, err := s.omitsOld(ctx, p, old, row); omit || err != nil {
			return omit, err
		}
		s.added[digestOf(s.table.keyOf(old))]--
	}
	if row == nil {
		return false, nil
	}
	s.added[digestOf(s.table.keyOf(row))]++
	_, taken, err := s.has(ctx, row)
	if taken && !s.dropped {
		p.statements, s.dropped = append(p.statements, ingest.DropErased(t.sqlName())...), true
	}
	return false, err
}

// omitsOld decides about an update, or about a delete if row is nil.
func (s *screen) omitsOld(ctx context.Context, p *plan, old, row []*string) (bool, error) {
	if there, err := s.present(ctx, old); there || err != nil {
		return false, err
	}
	switch erased, _, err := s.has(ctx, old); {
	case err != nil:
		return false, err
	case !erased:
		n, err := s.unsettled(ctx)
		if n > 0 && row == nil && !s.blind {
			s.settle(p, 1)
		}
		return n > 0, err
	case row == nil:
		s.setMark(p, keyMark(s.table.keyOf(old)), 0)
	case !sameValues(s.table.keyOf(old), s.table.keyOf(row)):
		s.setMark(p, keyMark(s.table.keyOf(old)), 0)
		s.setMark(p, keyMark(s.table.keyOf(row)), 1)
	}
	return true, nil
}

// present reports whether the ledger has a row after the event's changes so far.
func (s *screen) present(ctx context.Context, row []*string) (bool, error) {
	n := s.added[digestOf(s.table.keyOf(row))]
	if n > 0 || s.blind {
		return n > 0, nil
	}
	var args arguments
	text := "SELECT 1 FROM " + s.table.sqlName() + s.table.where(row, &args)
	err := s.db.Query(ctx, func([]*string) error { n++; return nil }, text, args...)
	if err != nil && strings.HasPrefix(sqlstate.Of(err), "22") { // the column's earlier type has no such value
		return false, nil
	}
	return n > 0, err
}
