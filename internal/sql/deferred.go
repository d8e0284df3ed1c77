package sql

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// waiting is what a transaction has put off: foreign keys that it looks at before it ends. It only grows at its end, or
// is made anew, so a savepoint keeps it as it was.
type waiting struct {
	all   string            // what SET CONSTRAINTS has said of all: deferred, immediate; empty: nothing
	named map[string]string // and then of some, by their names
	owed  []owed
}

// owed are values that a foreign key is to be looked at for: some row must have them, or none refer to them.
type owed struct {
	child, parent int64 // numbers of the tables
	columns, refs []int
	values        []any
	gone          bool // a row that had them has gone; else one was written that refers to them
}

// maxOwed bounds what waits in a transaction.
const maxOwed = 1 << 20

// defers reports whether a foreign key is looked at when the transaction ends, and not when the statement does.
func (s *Session) defers(f tables.ForeignKey) bool {
	if s.txn == nil || f.Deferrable == "" {
		return false
	}
	when := f.Deferrable
	for _, said := range []string{s.txn.all, s.txn.named[f.Name]} {
		if said != "" {
			when = said
		}
	}
	return when == "deferred"
}

// owe puts off a foreign key of a table. Its values stand in some columns of a row of one of the two tables.
func (w *writer) owe(child *tables.Table, f tables.ForeignKey, of *tables.Table, columns []int, row []any, gone bool) error {
	t := w.session.txn
	if len(t.owed) == maxOwed {
		return sqlstate.New(sqlstate.LimitExceeded, "more than %d rows have deferred constraint checks; run SET CONSTRAINTS ALL IMMEDIATE to check them now", maxOwed)
	}
	o := owed{child: child.Identity(), parent: w.catalog.Tables.Get(f.Table).Identity(), columns: f.Columns, refs: f.Refs, gone: gone}
	for _, n := range columns {
		o.values = append(o.values, row[of.Place(n)])
	}
	t.owed = append(t.owed, o)
	return nil
}

// postpone puts off a foreign key of a row that was written. A large transaction keeps only the rows that break it now.
// If it takes away a row that they refer to, that is put off in turn.
func (w *writer) postpone(a touched, f tables.ForeignKey) error {
	if w.reader.WritesEarly() {
		if err := w.refers(a, f); sqlstate.Of(err) != sqlstate.ForeignKeyViolation {
			return err
		}
	}
	return w.owe(a.table, f, a.table, f.Columns, a.now, false)
}

// settle looks at what has waited: all of it, or what SET CONSTRAINTS does not let wait any longer.
func (s *Session) settle(ctx context.Context, all bool) error {
	if len(s.txn.owed) == 0 {
		return nil
	}
	for range maxTries {
		if err := s.settleOnce(ctx, all); !errors.Is(err, errStale) || !floats(s.level()) {
			return err
		}
	}
	return stale()
}

func (s *Session) settleOnce(ctx context.Context, all bool) error {
	if err := s.resume(); err != nil {
		return err
	}
	c, err := s.catalogOf(s.txn.reader)
	if err != nil {
		return err
	}
	w := &writer{ctx: ctx, session: s, reader: s.txn.reader, catalog: c}
	var left []owed
	for _, o := range s.txn.owed {
		waits, err := w.look(o, all)
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
		if waits {
			left = append(left, o)
		}
	}
	s.txn.owed = left
	return nil
}

// look holds values against a foreign key, unless that may still wait. The tables are as they are by now.
func (w *writer) look(o owed, all bool) (waits bool, err error) {
	child, parent := w.catalog.TableNumbered(o.child), w.catalog.TableNumbered(o.parent)
	if child == nil || parent == nil {
		return false, nil
	}
	i := slices.IndexFunc(child.Foreign, func(f tables.ForeignKey) bool {
		return f.Table == parent.Name && slices.Equal(f.Columns, o.columns) && slices.Equal(f.Refs, o.refs)
	})
	if i < 0 || !all && w.session.defers(child.Foreign[i]) {
		return i >= 0, nil
	}
	f := child.Foreign[i]
	a, g := touched{table: child, now: make([]any, len(child.Columns))}, touched{table: parent, before: make([]any, len(parent.Columns))}
	for i, v := range o.values {
		a.now[child.Place(f.Columns[i])], g.before[parent.Place(f.Refs[i])] = v, v
	}
	wrong := a.half(w.catalog, f)
	if wrong == nil && child.AnyNull(f.Columns, a.now) {
		return false, nil
	}
	for _, t := range []*tables.Table{child, parent} {
		if err := w.uses(t); err != nil {
			return false, err
		}
	}
	if wrong == nil {
		key, err := parent.KeyOf(f.Refs, g.before)
		if err != nil {
			return false, err
		}
		if there, err := w.holds(parent, key); err != nil || there {
			return false, err
		}
		if wrong = cmp.Or(w.removedSince(w.session.snapshot, key), a.lost(w.catalog, f)); o.gone {
			wrong = g.referred(w.catalog, child, f)
		}
	}
	f.OnDelete = "" // this check changes no row, whatever the action of a delete is
	if left, err := w.referring(g, child, f, o.gone); err != nil || len(left) == 0 {
		return false, err
	}
	return false, wrong
}

// setConstraints is SET CONSTRAINTS.
func (s *Session) setConstraints(ctx context.Context, st *syntax.SetConstraints) error {
	if s.txn == nil {
		s.warn(sqlstate.NoTransaction, "SET CONSTRAINTS can only be used in transaction blocks")
		return nil
	}
	c, err := s.catalogOf(s.txn.reader)
	if err != nil {
		return err
	}
	named := maps.Clone(s.txn.named)
	for _, n := range st.Names {
		found, can := false, true
		for _, k := range constraintsOf(c) {
			if k.name == n.Name {
				found, can = true, can && k.deferrable != ""
			}
		}
		if !found {
			return sqlstate.New(sqlstate.UndefinedObject, "constraint %q does not exist", n)
		}
		if !can {
			return sqlstate.New(sqlstate.WrongObjectType, "constraint %q is not deferrable", n)
		}
		if named == nil {
			named = map[string]string{}
		}
		named[n.Name] = st.When
	}
	if s.txn.named = named; st.Names == nil {
		s.txn.all, s.txn.named = st.When, nil
	}
	return s.settle(ctx, false)
}
