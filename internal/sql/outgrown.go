package sql

import (
	"context"
	"errors"
	"slices"

	"graven/internal/sql/tables"
)

// A migration may create an index and then change more rows of that table than one record holds. The transaction already
// depends on all rows of the table, so it can copy them to a new number, under which there is no limit. It does so only
// when it runs out of space, because the ledger keeps the copy for good.

// noteIndexed records that the session's transaction fills an index of t. The rows of an append-only table never move.
func (s *Session) noteIndexed(t *tables.Table) {
	if s.txn != nil && !t.AppendOnly && !t.Temporary() && !slices.Contains(s.txn.indexed, t.Number) {
		s.txn.indexed = append(s.txn.indexed, t.Number)
	}
}

// performWithSpace is perform for a statement that may write. If the transaction outgrows its record, it copies the
// tables that it has indexed and changed. A statement that has failed for lack of space then runs again.
func (p *Prepared) performWithSpace(ctx context.Context, args []any, give func(row []any) error) (string, error) {
	s := p.session
	t := s.txn
	if t == nil || len(t.indexed) == 0 || t.reader.Outlet == nil {
		return p.perform(ctx, args, give)
	}
	r, waiting := t.reader, t.waiting
	mark := r.Mark()
	defer r.Release(mark)
	for {
		tag, err := p.perform(ctx, args, give)
		if err == nil && r.Crowded() {
			err = r.Relieve()
		}
		full := errors.Is(err, tables.ErrMany) || errors.Is(err, tables.ErrTooMuch)
		if !full && (err != nil || !r.Crowded()) {
			return tag, err
		}
		changed := s.indexedAndChanged()
		if len(changed) == 0 || r.Outlet == nil {
			return tag, err
		}
		if !full {
			return tag, s.renewAll(ctx, changed)
		}
		t.waiting = waiting
		r.Rewind(mark)
		if err := s.refresh(); err != nil {
			return "", err
		}
		if err := s.renewAll(ctx, changed); err != nil {
			return "", err
		}
		r.Release(mark) // a second failure must not undo the copy
		r.Mark()
	}
}

// indexedAndChanged returns the numbers of the indexed tables whose changed rows take space in the transaction's record.
func (s *Session) indexedAndChanged() []int64 {
	t := s.txn
	return slices.DeleteFunc(slices.Clone(t.indexed), func(number int64) bool {
		return movable(t.catalog, number) == nil || !t.reader.HoldsRowsOf(number)
	})
}

// movable returns the table whose present number is given, or nil. c may be nil.
func movable(c *tables.Catalog, number int64) *tables.Table {
	if c == nil {
		return nil
	}
	if t := c.TableNumbered(number); t != nil && t.Number == number {
		return t
	}
	return nil
}

// renewAll copies the tables with these numbers to new ones.
func (s *Session) renewAll(ctx context.Context, numbers []int64) error {
	for _, number := range numbers {
		t := movable(s.txn.catalog, number)
		if t == nil {
			return tables.TooMany()
		}
		if _, _, err := s.renew(ctx, s.txn.reader, t); err != nil {
			return err
		}
		if err := s.refresh(); err != nil {
			return err
		}
	}
	return nil
}
