package sql

import (
	"errors"
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// rewrites reports whether the statement gives the rows other keys or other stored values.
func (d *alteration) rewrites(t *tables.Table) bool {
	return len(d.using) > 0 || len(d.fresh) > 0 || !slices.Equal(d.was.Primary, t.Primary) || reencrypts(d.was, t) || len(d.exposedColumns(t)) > 0
}

// finish saves the new definition and makes the rows agree with it. It reads them only if they might not.
func (d *alteration) finish(t *tables.Table) (err error) {
	d.markSparse(t)
	if d.rewrites(t) {
		if err = d.rewrite(t); err == nil && d.boundEncrypted && reencrypts(d.was, t) {
			err = d.reader.Abandon(d.was) // the transaction's earlier rows must not be stored as they were
		}
	} else {
		err = d.keepRows(t)
	}
	if err != nil {
		return violatedByStoredRows(d.catalog, err)
	}
	for _, l := range d.foreignKeys(t) {
		if !l.key.NotValid && !d.stillRefers(t, l) {
			if err := d.referAll(l.table, l.key); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepRows saves a definition under which the stored rows stay as they are.
func (d *alteration) keepRows(t *tables.Table) error {
	if err := d.save(tables.TablePrefix, t.Name, t); err != nil {
		return err
	}
	if !d.rowsComply(t) {
		if err := d.recheck(t); err != nil {
			return err
		}
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Number > d.was.Last && !x.Sparse {
			if err := d.fill(t, x); err != nil {
				return err
			}
		}
	}
	return nil
}

// rowsComply reports whether all rows are known to satisfy the constraints of t, without reading any. The new columns
// have the same values in every row, so one trial row decides for the constraints that concern only them.
func (d *alteration) rowsComply(t *tables.Table) bool {
	added := &tables.Table{Name: t.Name}
	for _, c := range t.Columns {
		switch was := d.was.ByNumber(c.Number); {
		case was == nil:
			added.Columns = append(added.Columns, c)
		case c.NotNull && !was.NotNull, c.Domain != "" && c.Domain != was.Domain:
			return false
		}
	}
	for _, k := range t.Validated().Checks {
		switch {
		case d.stillHolds(t, k):
		case slices.ContainsFunc(columnsIn(k.Expr), func(name string) bool { return added.Column(name) == nil }), added.Columns == nil:
			return false
		default:
			added.Checks = append(added.Checks, k)
		}
	}
	if added.Columns == nil {
		return true
	}
	row, err := added.Values([]byte("{}"))
	return err == nil && d.hold(added, [][]any{row}) == nil
}

// stillHolds reports whether a check constraint was valid before the statement, and means the same after it.
func (d *alteration) stillHolds(t *tables.Table, k tables.Check) bool {
	expr := k.Expr
	for _, name := range columnsIn(k.Expr) {
		c := t.Column(name)
		if c == nil { // the whole row
			return false
		}
		was := d.was.ByNumber(c.Number)
		if was == nil || !bind.SameMeaning(was.Typ, c.Typ) {
			return false
		}
		if was.Name != name {
			expr = renamedIn(expr, name, was.Name)
		}
	}
	return slices.ContainsFunc(d.was.Checks, func(o tables.Check) bool { return o.Expr == expr && o.Ctype == k.Ctype && !o.NotValid })
}

// stillRefers reports whether all rows are known to satisfy a foreign key, without reading any.
func (d *alteration) stillRefers(t *tables.Table, l link) bool {
	f := l.key
	converted := func(n int) bool { // a deferred check may still find a row without its parent
		return d.using[n] != "" || slices.Contains(d.typed, n) && t.ByNumber(n).Typ.IsInteger() && d.was.ByNumber(n).Typ != t.ByNumber(n).Typ && d.owesCheck(t, n)
	}
	if f.Table == t.Name && slices.ContainsFunc(f.Refs, converted) || l.table == t && slices.ContainsFunc(f.Columns, converted) {
		return false
	}
	if l.table != t || d.allNull(t, f.Columns) {
		return true
	}
	return slices.ContainsFunc(d.was.Foreign, func(o tables.ForeignKey) bool {
		sameTable := o.Table == f.Table || o.Table == d.was.Name && f.Table == t.Name
		return !o.NotValid && sameTable && o.Match == f.Match && slices.Equal(o.Columns, f.Columns) && slices.Equal(o.Refs, f.Refs)
	})
}

// allNull reports whether the statement adds all of these columns, with NULL in every row.
func (d *alteration) allNull(t *tables.Table, columns []int) bool {
	return !slices.ContainsFunc(columns, func(n int) bool {
		return d.was.ByNumber(n) != nil || t.ByNumber(n).Missing != nil || slices.Contains(d.fresh, n)
	})
}

// violatedByStoredRows rewords an error about one new row as PostgreSQL does when existing rows break a constraint.
func violatedByStoredRows(c *tables.Catalog, err error) error {
	var e *sqlstate.Error
	if !errors.As(err, &e) {
		return err
	}
	var told *sqlstate.Error
	switch {
	case e.Code == sqlstate.NotNullViolation && e.Column != "":
		told = sqlstate.New(e.Code, "column %q of relation %q contains null values", e.Column, c.Local(e.Table))
	case e.Code == sqlstate.CheckViolation && e.Table != "":
		told = sqlstate.New(e.Code, "check constraint %q of relation %q is violated by some row", e.Constraint, c.Local(e.Table))
	case e.Code == sqlstate.UniqueViolation:
		told = sqlstate.New(e.Code, "could not create unique index %q", e.Constraint)
	default:
		return err
	}
	told.Table, told.Column, told.Constraint, told.Detail = e.Table, e.Column, e.Constraint, e.Detail
	return told
}

// recheck checks all rows against the constraints of a changed definition.
func (d *definer) recheck(t *tables.Table) error {
	r, err := d.storedRules(t, nil)
	if err != nil {
		return err
	}
	err = d.inBatches(t, d.session.leaveOut, func(_ [][]byte, rows [][]any) error { return r.check(d.writer, rows) })
	return errors.Join(err, r.close(d.session.conn))
}

// hold checks some rows against the constraints of a definition.
func (d *definer) hold(t *tables.Table, rows [][]any) error {
	r, err := d.storedRules(t, nil)
	if err != nil {
		return err
	}
	return errors.Join(r.check(d.writer, rows), r.close(d.session.conn))
}

// storedRules returns the rules for rows that exist already. Such rows need not satisfy NOT VALID constraints, and
// they keep the values of their generated columns, except for those with the numbers in fresh.
func (d *definer) storedRules(t *tables.Table, fresh []int) (*rules, error) {
	t = t.Validated()
	for i := range t.Columns {
		if !slices.Contains(fresh, t.Columns[i].Number) {
			t.Columns[i].Computed = ""
		}
	}
	return d.session.planner(d.catalog, "").tableRules(t)
}

// referAll checks all rows against a foreign key.
func (d *definer) referAll(t *tables.Table, f tables.ForeignKey) error {
	return d.inBatches(t, d.session.leaveOut, func(_ [][]byte, rows [][]any) error {
		for _, row := range rows {
			// Without its key, the row is checked even if its document does not have a new column yet.
			if err := d.refers(touched{table: t, now: row}, f); err != nil {
				return err
			}
		}
		return nil
	})
}
