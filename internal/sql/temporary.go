package sql

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/temp"
)

// temporaries are the temporary tables, views and sequences of a session. See package temp.
type temporaries struct {
	store   temp.Store
	last    int64 // the number that was given last
	changes int   // of definitions, including those that were rolled back

	// origins are the encrypted tables that temporary ones have got values from, by identity. They may be dropped first.
	origins map[int64]*tables.Table

	// catalog has the permanent definitions of record seq, and the temporary ones with this value at TempCatalogKey.
	catalog *tables.Catalog
	seq     uint64
	version record.ID
}

// view is the newest position of the ledger, with the session's temporary objects.
func (s *Session) view() tables.View { return s.temporaries.store.Over(s.db.view()) }

// catalogWithTemporaries returns the catalogue of a view that has temporary objects, or nil if it has none.
// seq is the record that last changed the permanent definitions.
func (s *Session) catalogWithTemporaries(w tables.View, seq uint64) (*tables.Catalog, error) {
	t := &s.temporaries
	if t.changes == 0 {
		return nil, nil
	}
	e, err := w.Get([]byte(tables.TempCatalogKey))
	if errors.Is(err, base.ErrNotFound) {
		return nil, nil
	}
	if err == nil && (t.catalog == nil || t.seq != seq || t.version != e.Value) {
		ledger, keys := tables.Layers(w)
		if t.catalog, err = s.db.catalog(ledger, seq); err == nil {
			t.catalog, err = t.catalog.Updated(&tables.Reader{View: w}, keys)
		}
		t.seq, t.version = seq, e.Value
	}
	if err != nil {
		t.catalog = nil
	}
	return t.catalog, tables.LedgerError(err)
}

// temporaryNumber returns a number for a new temporary object. The numbers of dropped ones are used again, the oldest first.
func (d *definer) temporaryNumber() int64 {
	t := &d.session.temporaries
	for range tables.LastTemporary - tables.FirstTemporary {
		if t.last++; t.last < tables.FirstTemporary || t.last > tables.LastTemporary {
			t.last = tables.FirstTemporary
		}
		if tables.Numbered[any](d.catalog, t.last) == nil {
			return t.last
		}
	}
	panic(sqlstate.New(sqlstate.LimitExceeded, "the session has too many temporary objects"))
}

// changedTemporary is changed for a temporary definition.
func (d *definer) changedTemporary() error {
	d.session.temporaries.changes++
	return d.reader.Put([]byte(tables.TempCatalogKey), strconv.AppendInt(nil, int64(d.session.temporaries.changes), 10), false)
}

// withTemporaries runs commit, which commits the permanent writes of a transaction. If that succeeds, the temporary
// writes take effect too. Their memory is taken first, so that they cannot fail afterwards.
func (s *Session) withTemporaries(r *tables.Reader, commit func() error) error {
	writes := r.TemporaryWrites()
	if writes == nil {
		return commit()
	}
	old := s.temporaries.store
	next, err := old.Apply(writes)
	if err == nil && writes[tables.TempCatalogKey] != nil { // the rows of dropped tables go
		var c *tables.Catalog
		if c, err = s.catalogWithWrites(r); err == nil {
			next = next.Keep(func(number int64) bool { return tables.Numbered[any](c, number) != nil })
		}
	}
	if err != nil {
		return err
	}
	most := max(old.Bytes(), next.Bytes())
	if !s.db.engine.Memory.Change(old.Bytes(), most) {
		return engineError(engine.ErrMemory, "")
	}
	if err = commit(); err != nil {
		next = old
	}
	s.temporaries.store = next
	s.db.engine.Memory.Change(most, next.Bytes())
	return err
}

// keepTemporary frees the rows of the temporary tables for whose numbers keep is false.
func (s *Session) keepTemporary(keep func(number int64) bool) {
	old := s.temporaries.store
	s.temporaries.store = old.Keep(keep)
	s.db.engine.Memory.Change(old.Bytes(), s.temporaries.store.Bytes())
}

// forgetTemporaries drops all temporary objects at once. There must be no transaction.
func (s *Session) forgetTemporaries() {
	s.db.engine.Memory.Change(s.temporaries.store.Bytes(), 0)
	s.temporaries.store, s.temporaries.origins = temp.Store{}, nil
}

// discardTemporaries runs DISCARD TEMP, which a transaction can undo.
func (s *Session) discardTemporaries(ctx context.Context) error {
	if s.txn == nil {
		s.forgetTemporaries()
		return nil
	}
	d, end, err := s.definer(ctx, s.txn.reader)
	if err == nil {
		err = d.empty(tables.Temp, true)
	}
	if end(); err != nil {
		return err
	}
	return s.refresh()
}

// onCommit empties and drops the temporary tables that ask for it. It runs after each commit.
func (s *Session) onCommit(ctx context.Context) error {
	if s.temporaries.store.Empty() {
		return nil
	}
	r := tables.NewReader(s.view(), true)
	c, err := s.catalogAt(r.View)
	if err != nil {
		return err
	}
	var emptied []int64
	var dropped []syntax.Name
	for _, t := range c.WithOnCommit() {
		switch t.OnCommit {
		case "delete rows":
			emptied = append(emptied, t.Number)
		case "drop":
			dropped = append(dropped, syntax.Name{Name: t.Name})
		}
	}
	if dropped != nil {
		d, end, err := s.definer(ctx, r)
		for i := 0; i < len(dropped) && err == nil; i++ {
			err = d.dropNamed("table", dropped[i].Name, true, dropped)
		}
		if end(); err == nil {
			err = s.withTemporaries(r, func() error { return nil })
		}
		if err != nil {
			return err
		}
	}
	if emptied != nil {
		s.keepTemporary(func(number int64) bool { return !slices.Contains(emptied, number) })
	}
	return nil
}

// takeTemporary returns the next number of a temporary sequence. No other session shares it, so no numbers are cached.
func (s *Session) takeTemporary(q *tables.Sequence) (next int64, err error) {
	if r := s.countsIn(q); r != nil {
		next, _, err = q.Take(r, 1)
		return next, err
	}
	r := tables.NewReader(s.view(), false)
	if next, _, err = q.Take(r, 1); err != nil {
		return 0, err
	}
	return next, s.withTemporaries(r, func() error { return nil })
}

// onlyTemporary reports whether a statement changes rows of temporary tables only. A read-only transaction may do that.
func (c *change) onlyTemporary() bool {
	if c == nil || c.table != nil && !c.table.Temporary() {
		return false
	}
	return c.chain == nil || !slices.ContainsFunc(c.chain.list, func(o *chained) bool { return !o.change.onlyTemporary() })
}
