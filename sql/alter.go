package sql

import (
	"errors"
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
)

// alter changes the definition of a table.
func (d *definer) alter(st *syntax.Alter) error {
	if err := ours(st.Table); err != nil {
		return d.session.unless(st.IfExists, err)
	}
	old := d.catalog.Tables[st.Table.Name]
	if old == nil {
		_, there := relationOID(d.catalog, st.Table.Name)
		owned := !slices.ContainsFunc(st.Changes, func(c syntax.Change) bool { return c.What != "" }) // by another, which means nothing
		if there && owned {
			return nil
		}
		return d.session.unless(st.IfExists, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", st.Table))
	}
	t := old.Clone()
	// What goes goes first, and then come the new columns, in whatever order they are written.
	order := map[string]int{"drop column": -2, "drop constraint": -2, "drop default": -2, "drop not null": -2, "add column": -1}
	changes := slices.Clone(st.Changes)
	slices.SortStableFunc(changes, func(a, b syntax.Change) int { return order[a.What] - order[b.What] })
	for _, c := range changes {
		if err := d.change(t, c); err != nil {
			return err
		}
	}
	if err := errors.Join(d.needed(t, old.Name), d.verify(t)); err != nil {
		return err
	}
	if t.Name != old.Name {
		if err := d.forget(tables.TablePrefix, old.Name); err != nil {
			return err
		}
	}
	return d.save(tables.TablePrefix, t.Name, t)
}

func (d *definer) change(t *tables.Table, c syntax.Change) error {
	column := t.Column(c.Column)
	if column == nil && c.Column != "" && c.What != "drop constraint" && c.What != "rename constraint" && c.What != "validate" {
		return d.session.unless(c.Optional && c.What == "drop column", sqlstate.New(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", c.Column, t.Name))
	}
	switch c.What {
	case "add column":
		if c.Optional && t.Column(c.Def.Name) != nil {
			return d.session.unless(true, sqlstate.New(sqlstate.DuplicateColumn, "column %q of relation %q already exists", c.Def.Name, t.Name))
		}
		if err := d.newColumn(t, c); err != nil {
			return err
		}
		for _, k := range c.Rules {
			if err := d.newRule(t, k); err != nil {
				return err
			}
		}
	case "rename constraint":
		return d.renameRule(t, c.Column, c.To)
	case "drop column":
		return d.dropColumn(t, column, c)
	case "type":
		return d.retype(t, column, c)
	case "identity":
		if column.Identity != "" || column.Default != "" {
			return sqlstate.New(sqlstate.NotInState, "column %q of relation %q already has a default or is an identity column", column.Name, t.Name)
		}
		if !column.NotNull {
			return sqlstate.New(sqlstate.NotInState, "column %q of relation %q must be declared NOT NULL before identity can be added", column.Name, t.Name)
		}
		for _, q := range sorted(d.catalog.Sequences) { // of a serial that it was: it stays, by itself
			if q.Table == t.Number && q.Column == column.Number {
				if err := d.own(*q, syntax.Sequenced{OwnerNone: true}); err != nil {
					return err
				}
			}
		}
		column.Identity = c.Def.Identity
		return d.numbered(t, column, &c.Def)
	case "drop identity":
		if column.Identity == "" {
			return d.session.unless(c.Optional, sqlstate.New(sqlstate.NotInState, "column %q of relation %q is not an identity column", column.Name, t.Name))
		}
		column.Identity = ""
		return d.dropSequences(t, column.Number)
	case "drop expression":
		if column.Computed == "" {
			return d.session.unless(c.Optional, sqlstate.New(sqlstate.NotInState, "column %q of relation %q is not a stored generated column", column.Name, t.Name))
		}
		column.Computed = ""
	case "rename column":
		if t.Column(c.To) != nil {
			return sqlstate.New(sqlstate.DuplicateColumn, "column %q of relation %q already exists", c.To, t.Name)
		}
		if err := d.unread(t.Name); err != nil {
			return err
		}
		for i := range t.Checks {
			t.Checks[i].Expr = renamedIn(t.Checks[i].Expr, column.Name, c.To)
		}
		for i := range t.Columns {
			t.Columns[i].Computed = renamedIn(t.Columns[i].Computed, column.Name, c.To)
		}
		column.Name = c.To
	case "rename":
		if err := d.free(c.To); err != nil {
			return err
		}
		if err := d.unread(t.Name); err != nil {
			return err
		}
		return d.renamedTable(t, c.To)
	case "set default":
		column.Default = c.Def.Default
	case "drop default":
		column.Default = ""
	case "drop not null":
		if slices.Contains(t.Primary, column.Number) {
			return sqlstate.New(sqlstate.BadTableDefinition, "column %q is in a primary key", column.Name)
		}
		column.NotNull = false
	case "set not null":
		column.NotNull = true
		return d.recheck(t)
	case "add constraint":
		return d.newRule(t, *c.Constraint)
	case "drop constraint":
		return d.dropRule(t, c)
	case "validate":
		return d.validate(t, c.Column)
	}
	return nil
}

// rename gives an index or a view another name.
func (d *definer) rename(st *syntax.Rename) error {
	if err := ours(st.Name); err != nil {
		return d.session.unless(st.IfExists, err)
	}
	t, v := d.indexNamed(st.Name.Name), d.catalog.Views[st.Name.Name]
	if st.Kind == "index" && t == nil || st.Kind == "view" && v == nil {
		return d.session.unless(st.IfExists, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", st.Name))
	}
	if err := d.free(st.To); err != nil {
		return err
	}
	if st.Kind == "view" {
		if err := d.unread(v.Name); err != nil {
			return err
		}
		other := *v
		other.Name = st.To
		return errors.Join(d.forget(tables.ViewPrefix, v.Name), d.save(tables.ViewPrefix, st.To, &other))
	}
	t = t.Clone()
	if t.HasRule(st.Name.Name) {
		return errors.Join(d.renameRule(t, st.Name.Name, st.To), d.save(tables.TablePrefix, t.Name, t))
	}
	x := &t.Indexes[slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Name == st.Name.Name })]
	x.Name, x.Shown = st.To, false
	x.Shown = t.Hides(*x)
	return d.save(tables.TablePrefix, t.Name, t)
}

// newColumn adds a column. Rows that are there stay as they are: the definition says what they have there.
func (d *definer) newColumn(t *tables.Table, c syntax.Change) error {
	was := t.Clone()
	if err := addColumn(t, c.Def); err != nil {
		return err
	}
	added := &t.Columns[len(t.Columns)-1]
	if err := d.numbered(t, added, &c.Def); err != nil {
		return err
	}
	if added.Default != "" || added.Identity != "" || added.Computed != "" {
		if varies, err := d.varies(added); err != nil || varies {
			return errors.Join(err, onlyIf(varies, func() error { return d.filledAnew(was, t) }))
		}
		b := d.session.binder(d.catalog, "")
		n, err := b.defaultValue(added.Default)
		if err == nil {
			n, err = b.assign(n, added, builtin.Assigned)
		}
		if err != nil {
			return err
		}
		v, err := n.eval(b.env, nil)
		if err != nil {
			return err
		}
		if v != nil {
			text := tables.StoredText(added.Typ, v)
			added.Missing = &text
		}
	}
	return d.recheck(t)
}

func (d *definer) dropColumn(t *tables.Table, column *tables.Column, c syntax.Change) error {
	uses := func(list []int) bool { return slices.Contains(list, column.Number) }
	if err := d.dropReaders(t.Name, c.Cascade, nil); err != nil {
		return err
	}
	if o := computedFrom(t, column); o != nil {
		return sqlstate.New(sqlstate.DependentObjects, "cannot drop column %s of table %s because column %s is computed from it", column.Name, t.Name, o.Name)
	}
	t.DropForeign(func(f tables.ForeignKey) bool { return uses(f.Columns) })
	if uses(t.Primary) {
		if err := d.dropPrimary(t, c.Cascade); err != nil {
			return err
		}
	}
	if err := d.dropSequences(t, column.Number); err != nil {
		return err
	}
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x tables.Index) bool { return uses(x.Columns) })
	t.Checks = slices.DeleteFunc(t.Checks, func(k tables.Check) bool { return slices.Contains(columnsIn(k.Expr), column.Name) })
	i := t.Place(column.Number)
	t.Columns = slices.Delete(t.Columns, i, i+1)
	return d.afterDrop(t, c.Cascade)
}

// columnsIn are the names of the columns in an expression, each once.
func columnsIn(text string) (names []string) {
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return nil
	}
	syntax.Walk(x, func(x any) bool {
		if c, is := x.(*syntax.Column); is && !slices.Contains(names, c.Name.Name) {
			names = append(names, c.Name.Name)
		}
		return true
	})
	return names
}

// renamedIn writes an expression with another name for one of its columns.
func renamedIn(text, from, to string) string {
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return text
	}
	var places []int
	syntax.Walk(x, func(x any) bool {
		if c, is := x.(*syntax.Column); is && c.Name.Name == from {
			at := c.Name.At - len("select ") // behind which it was parsed
			if c.Name.Schema != "" {         // the table
				at += strings.IndexByte(text[at:], '.') + 1
			}
			places = append(places, at)
		}
		return true
	})
	slices.Sort(places)
	for _, at := range slices.Backward(places) {
		n := len(from)
		if text[at] == '"' {
			n += 2 + strings.Count(from, `"`)
		}
		text = text[:at] + builtin.QuoteName(to) + text[at+n:]
	}
	return text
}

// hasQuery reports whether there is a query in an expression.
func hasQuery(text string) (found bool) {
	if x, err := syntax.ParseExpr(text); err == nil {
		syntax.Walk(x, func(x any) bool { _, is := x.(*syntax.Query); found = found || is; return true })
	}
	return found
}

// afterDrop gives the foreign keys of a table indexes in place of those that are gone. Foreign keys that named a key
// which is gone go with it, if they are to; else needed will refuse.
func (d *definer) afterDrop(t *tables.Table, cascade bool) error {
	before := len(t.Indexes)
	if err := d.supported(t, cascade); err != nil {
		return err
	}
	return d.fillFrom(t, before)
}

// supported is afterDrop without the entries of the new indexes.
func (d *definer) supported(t *tables.Table, cascade bool) error {
	if cascade {
		lost := func(f tables.ForeignKey) bool { return f.Table == t.Name && !t.IsKey(f.Refs) }
		for _, o := range sorted(d.catalog.Tables) {
			if o.Name == t.Name || !slices.ContainsFunc(o.Foreign, lost) {
				continue
			}
			c := o.Clone()
			d.fall(c, lost)
			if err := d.save(tables.TablePrefix, c.Name, c); err != nil {
				return err
			}
		}
		d.fall(t, lost)
	}
	for _, f := range t.Foreign {
		d.support(t, f)
	}
	return nil
}

// fillFrom makes the entries of the indexes from one on.
func (d *definer) fillFrom(t *tables.Table, first int) error {
	for i := first; i < len(t.Indexes); i++ {
		if err := d.fill(t, &t.Indexes[i]); err != nil {
			return err
		}
	}
	return nil
}

// renamedTable gives a table another name, also where others refer to it.
func (d *definer) renamedTable(t *tables.Table, to string) error {
	for _, o := range d.catalog.Tables {
		if o.Name == t.Name || !slices.ContainsFunc(o.Foreign, func(f tables.ForeignKey) bool { return f.Table == t.Name }) {
			continue
		}
		c := o.Clone()
		for i := range c.Foreign {
			if c.Foreign[i].Table == t.Name {
				c.Foreign[i].Table = to
			}
		}
		if err := d.save(tables.TablePrefix, c.Name, c); err != nil {
			return err
		}
	}
	for i := range t.Foreign {
		if t.Foreign[i].Table == t.Name {
			t.Foreign[i].Table = to
		}
	}
	t.Name = to
	return nil
}

// recheck holds all rows against the rules of a changed definition.
func (d *definer) recheck(t *tables.Table) error {
	b := d.session.binder(d.catalog, "")
	r, err := b.tableRules(t.Validated())
	if err != nil {
		return err
	}
	var rows [][]any
	err = d.reader.Each(t, func(_ []byte, row []any) error {
		if rows = append(rows, row); len(rows) < 1000 {
			return nil
		}
		some := rows
		rows = nil
		return r.check(d.writer, some)
	})
	return errors.Join(err, r.check(d.writer, rows), r.close(d.session.conn))
}

func (d *definer) hold(t *tables.Table, rows [][]any) error {
	b := d.session.binder(d.catalog, "")
	r, err := b.tableRules(t.Validated())
	if err != nil {
		return err
	}
	return errors.Join(r.check(d.writer, rows), r.close(d.session.conn))
}

// validate holds all rows against a rule that was NOT VALID.
func (d *definer) validate(t *tables.Table, name string) error {
	for i := range t.Checks {
		if k := &t.Checks[i]; k.Name == name {
			k.NotValid = false
			return d.recheck(t)
		}
	}
	for i := range t.Foreign {
		if f := &t.Foreign[i]; f.Name == name {
			f.NotValid = false
			return d.referAll(t, *f)
		}
	}
	if t.HasRule(name) {
		return sqlstate.New(sqlstate.WrongObjectType, "constraint %q of relation %q is not a foreign key or check constraint", name, t.Name)
	}
	return sqlstate.New(sqlstate.UndefinedObject, "constraint %q of relation %q does not exist", name, t.Name)
}

// referAll holds all rows against a foreign key.
func (d *definer) referAll(t *tables.Table, f tables.ForeignKey) error {
	return d.reader.Each(t, func(key []byte, row []any) error { return d.refers(touched{table: t, key: key, now: row}, f) })
}

func (d *definer) newRule(t *tables.Table, k syntax.Constraint) error {
	before, was := len(t.Indexes), t.Clone()
	if err := d.addRule(t, k); err != nil {
		return err
	}
	if k.Kind == "primary" {
		return d.rekey(was, t)
	}
	if err := d.fillFrom(t, before); err != nil {
		return err
	}
	if k.NotValid {
		return nil
	}
	if k.Kind == "foreign" {
		return d.referAll(t, t.Foreign[len(t.Foreign)-1])
	}
	return d.recheck(t)
}

func (d *definer) renameRule(t *tables.Table, from, to string) error {
	switch {
	case !t.HasRule(from):
		return sqlstate.New(sqlstate.UndefinedObject, "constraint %q of relation %q does not exist", from, t.Name)
	case t.HasIndex(from) && d.free(to) != nil:
		return sqlstate.New(sqlstate.DuplicateTable, "relation %q already exists", to)
	case t.HasRule(to):
		return sqlstate.New(sqlstate.DuplicateObject, "constraint %q for relation %q already exists", to, t.Name)
	}
	if t.PrimaryName == from {
		t.PrimaryName = to
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Rule && x.Name == from {
			x.Name = to
		}
	}
	for i := range t.Checks {
		if t.Checks[i].Name == from {
			t.Checks[i].Name = to
		}
	}
	for i := range t.Foreign {
		if f := &t.Foreign[i]; f.Name == from {
			j := slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.MadeFor(*f) })
			if f.Name = to; j >= 0 {
				t.Indexes[j].Name = d.hiddenName(t, to)
			}
		}
	}
	return nil
}

func (d *definer) dropRule(t *tables.Table, c syntax.Change) error {
	if !t.HasRule(c.Column) {
		return d.session.unless(c.Optional, sqlstate.New(sqlstate.UndefinedObject, "constraint %q of relation %q does not exist", c.Column, t.Name))
	}
	if t.PrimaryName == c.Column {
		return d.dropPrimary(t, c.Cascade)
	}
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x tables.Index) bool { return x.Name == c.Column && x.Rule })
	t.Checks = slices.DeleteFunc(t.Checks, func(k tables.Check) bool { return k.Name == c.Column })
	t.DropForeign(func(f tables.ForeignKey) bool { return f.Name == c.Column })
	return d.afterDrop(t, c.Cascade)
}
