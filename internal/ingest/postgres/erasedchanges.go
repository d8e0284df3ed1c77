package postgres

import (
	"context"
	"errors"
	"slices"

	"graven/internal/ingest"
)

// errNotNext means that an event must be compared with the ledger's rows, so the events before it must commit first.
var errNotNext = errors.New("earlier transactions are not in the ledger yet")

// maxRefusals is how often an event is examined for erased rows. Another shred may come between that and the commit.
const maxRefusals = rebuildAtRefusal + 2

// screen finds the changes of erased rows of one table in one event.
type screen struct {
	*erasures
	shifted bool           // see [erasures.moved]
	added   map[digest]int // by key: the rows that the event has added so far, less those that it has removed
	index   *indexedRows   // nil: the ledger is asked for rows
	emptied bool
	dropped bool // the keys of erased rows are free
}

// omits reports whether a change is about an erased row, and plans to remember what became of that row. A change of a
// missing row fails, so the ledger is asked only after that, or where nothing would fail.
func (in *ingester) omits(ctx context.Context, p *plan, e *event, c *change) (_ bool, err error) {
	t := p.tables[c.relation.RelationID]
	if in.unencrypted[t.OID] || e.refusals == 0 && !t.lenient() && c.kind != truncated {
		return false, nil
	}
	s := p.screens[t.OID]
	if s == nil {
		if s = (&screen{added: map[digest]int{}}); len(t.Key) == 0 {
			t = t.withKey(identityOf(c.relation))
		}
		if s.erasures, err = readErasures(ctx, in.db, t); err != nil || s.erasures == nil {
			in.unencrypted[t.OID] = err == nil
			return false, err
		}
		if p.step != in.state.step+1 {
			return false, errNotNext
		}
		if s.index = p.indexes[t.OID]; s.index != nil {
			s.unidentified = s.index.unidentified
		}
		if s.shifted, err = s.moved(ctx); err != nil {
			return false, err
		}
		p.screens[t.OID] = s
	}
	omit, err := s.omits(ctx, p, t, c)
	if s.index != nil {
		s.index.unidentified = s.unidentified
	}
	if note := "table " + t.String() + ": changes of erased rows are left out"; omit && !slices.Contains(p.notes, note) {
		p.notes = append(p.notes, note)
	}
	return omit, err
}

func (s *screen) omits(ctx context.Context, p *plan, t *table, c *change) (bool, error) {
	if c.kind == truncated {
		s.setMark(p, truncatedMark, 0)
		s.emptied = true
	}
	if s.emptied {
		return false, nil
	}
	old, row := c.old, c.row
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
	if there, err := s.present(ctx, old, row); there || err != nil {
		return false, err
	}
	switch erased, _, err := s.has(ctx, old); {
	case err != nil:
		return false, err
	case !erased:
		n, err := s.unsettled(ctx)
		if n > 0 && row == nil && !s.table.lenient() { // in a gap, other rows are missing too
			s.settle(p, 1)
		}
		return n > 0 || s.shifted, err
	case row == nil:
		s.setMark(p, keyMark(s.table.keyOf(old)), 0)
	case !sameValues(s.table.keyOf(old), s.table.keyOf(row)):
		s.setMark(p, keyMark(s.table.keyOf(old)), 0)
		s.setMark(p, keyMark(s.table.keyOf(row)), 1)
	}
	return true, nil
}

// present reports whether the ledger has the row old after the event's changes so far. row is what it becomes, or nil.
func (s *screen) present(ctx context.Context, old, row []*string) (bool, error) {
	if s.index != nil && !s.shifted {
		_, found := s.index.first(old)
		return found, nil
	}
	added := s.added[digestOf(s.table.keyOf(old))]
	if added > 0 {
		return true, nil
	}
	if !s.shifted {
		row = nil
	}
	n, err := s.count(ctx, old, row)
	return added+n > 0, err
}
