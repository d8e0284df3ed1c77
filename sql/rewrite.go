package sql

import (
	"errors"
	"slices"

	"graven/record"
	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// rewrite writes all rows of a table anew, for a definition in which they have other keys or values. change makes them
// what they become.
func (d *definer) rewrite(was, t *tables.Table, change func(rows [][]any) error) error {
	var keys [][]byte
	var before, rows [][]any
	if err := d.reader.Each(was, func(key []byte, row []any) error {
		keys, before, rows = append(keys, slices.Clone(key)), append(before, row), append(rows, slices.Clone(row))
		if len(rows) > record.MaxOps {
			return tables.TooMany()
		}
		return nil
	}); err != nil {
		return err
	}
	if err := change(rows); err != nil {
		return err
	}
	if err := d.hold(t, rows); err != nil {
		return err
	}
	for i, key := range keys {
		if err := d.remove(was, key, before[i], rows[i]); err != nil {
			return err
		}
	}
	for i, key := range keys {
		if len(was.Primary) > 0 || len(t.Primary) > 0 {
			var err error
			if key, err = t.RowKey(rows[i], d.session.db.newID); err != nil {
				return err
			}
		}
		if err := d.place(t, key, before[i], rows[i]); err != nil {
			return err
		}
	}
	d.added, d.gone = nil, nil // whoever refers to them still finds them
	return nil
}

// computed is the value that an expression has for each row of a table, as a column of a type.
func (d *definer) computed(t *tables.Table, rows [][]any, expr string, as *tables.Column) (values []any, err error) {
	b := d.session.binder(d.catalog, "")
	s := &scope{noAggs: "transform expressions", noWindows: "transform expressions"}
	from, err := b.memory(t, t.Name, s, func() [][]any { return rows })
	if err != nil {
		return nil, err
	}
	n, err := b.standing(expr, s)
	if err == nil {
		n, err = b.assign(n, as, builtin.Assigned)
	}
	if err != nil {
		return nil, err
	}
	p, err := b.plan("SELECT "+b.emit(n)+" FROM "+from, []*attribute{{typ: n.typ}})
	if err != nil {
		return nil, err
	}
	err = d.session.run(d.ctx, p, d.reader, nil, nil, func(row []any) error { values = append(values, row[0]); return nil })
	return values, errors.Join(err, p.close(d.session.conn))
}

// widens reports whether values of one type stand in documents and keys as those of another one would.
func widens(from, to types.Type) bool {
	if from.Array || to.Array {
		return from == to
	}
	size := map[types.Kind]int{types.Int2: 1, types.Int4: 2, types.Int8: 3}
	switch {
	case from == to:
		return true
	case size[from.Kind] > 0 && size[to.Kind] > 0:
		return size[from.Kind] < size[to.Kind]
	case from.Kind == types.Varchar || from.Kind == types.Text:
		return to.Kind == types.Text || to.Kind == types.Varchar && (to.Mod == 0 || from.Kind == types.Varchar && from.Mod > 0 && from.Mod <= to.Mod)
	case from.Kind == to.Kind:
		return to.Mod == 0
	}
	return false
}

// retype gives a column another type.
func (d *definer) retype(t *tables.Table, column *tables.Column, c syntax.Change) error {
	to := c.Def.Type
	if column.Default != "" {
		n, err := d.session.binder(d.catalog, "").defaultValue(column.Default)
		if err != nil {
			return err
		}
		if n.typ.Kind == types.Unknown { // a quoted literal is one of the type that the column had
			column.Default = "(" + syntax.Plain(column.Default) + ")::" + column.Typ.Plain().String()
		}
	}
	uses := func(what string) error {
		return sqlstate.New(sqlstate.FeatureNotSupported, "cannot alter type of column %q: %s", column.Name, what)
	}
	if o := computedFrom(t, column); o != nil {
		return uses("generated column " + o.Name + " uses it")
	}
	if d.dropReaders(t.Name, false, nil) != nil {
		return uses("a view reads the table")
	}
	if c.Def.Computed == "" && widens(column.Typ, to) {
		column.Type, column.Typ = to.String(), to
		return nil
	}
	for _, k := range t.Checks {
		if comparesText(k.Expr, column.Name) {
			return uses("check constraint " + k.Name + " compares it with a quoted value of the current type; drop the constraint first")
		}
	}
	for _, o := range d.catalog.Tables {
		for _, f := range o.Foreign {
			if o.Number == t.Number && slices.Contains(f.Columns, column.Number) || f.Table == t.Name && slices.Contains(f.Refs, column.Number) {
				return uses("foreign key " + f.Name + " of table " + o.Name + " depends on it; drop the foreign key first")
			}
		}
	}
	was, at := t.Clone(), t.Place(column.Number)
	old := was.Columns[at]
	if c.Def.Computed == "" && !builtin.Converts(old.Typ, to, builtin.Assigned) {
		e := sqlstate.New(sqlstate.DatatypeMismatch, "column %q cannot be cast automatically to type %s", column.Name, to)
		e.Hint = "You might need to specify \"USING " + builtin.QuoteName(column.Name) + "::" + to.String() + "\"."
		return e
	}
	column.Type, column.Typ, column.Missing = to.String(), to, nil
	t.RenewMember(column)
	return d.rewrite(was, t, func(rows [][]any) error {
		if c.Def.Computed != "" {
			values, err := d.computed(was, rows, c.Def.Computed, column)
			for i := range values {
				rows[i][at] = values[i]
			}
			return err
		}
		for _, row := range rows {
			if row[at] == nil {
				continue
			}
			var err error
			if row[at], err = builtin.Convert(row[at], old.Typ, to, builtin.Assigned); err != nil {
				return err
			}
		}
		return nil
	})
}

// computedFrom finds a column that is computed from another one; nil: none is.
func computedFrom(t *tables.Table, c *tables.Column) *tables.Column {
	for i := range t.Columns {
		if slices.Contains(columnsIn(t.Columns[i].Computed), c.Name) {
			return &t.Columns[i]
		}
	}
	return nil
}

// varies reports whether the rows of a table do not all get the same value in a new column.
func (d *definer) varies(c *tables.Column) (bool, error) {
	if c.Identity != "" || c.Computed != "" {
		return true, nil
	}
	b := d.session.binder(d.catalog, "")
	n, err := b.defaultValue(c.Default)
	return err == nil && n.wild, err
}

// filledAnew gives each row its own value in a new column, the last one.
func (d *definer) filledAnew(was, t *tables.Table) error {
	return d.rewrite(was, t, func(rows [][]any) error {
		b := d.session.binder(d.catalog, "")
		r, err := b.tableRules(t)
		if err != nil {
			return err
		}
		at := len(t.Columns) - 1
		targets := make([]int, at) // all others are given
		for i := range targets {
			targets[i] = i
		}
		for i, row := range rows {
			if rows[i], err = r.filled(d.writer, targets, row, nil); err != nil {
				break
			}
		}
		return errors.Join(err, r.close(d.session.conn))
	})
}

// dropPrimary takes the primary key away: its columns stay as they are.
func (d *definer) dropPrimary(t *tables.Table, cascade bool) error {
	was := t.Clone()
	t.Primary, t.PrimaryName = nil, ""
	if err := errors.Join(d.supported(t, cascade), d.needed(t, was.Name)); err != nil {
		return err
	}
	return d.rekey(was, t)
}

// rekey writes the rows under the table's new primary key, or without one.
func (d *definer) rekey(was, t *tables.Table) error {
	return d.rewrite(was, t, func([][]any) error { return nil })
}

// comparesText reports whether an expression has a column, and quoted values, whose type follows from that of columns.
func comparesText(expr, column string) bool {
	x, err := syntax.ParseExpr(expr)
	if err != nil {
		return true
	}
	named, quoted := false, false
	syntax.Walk(x, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Column:
			named = named || x.Name.Name == column
		case *syntax.Const:
			quoted = quoted || x.Kind == syntax.StringConst || x.Kind == syntax.NullConst
		}
		return true
	})
	return named && quoted
}
