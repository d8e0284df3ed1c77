package sql

import (
	"errors"
	"slices"

	"graven/internal/format/appendonly"
	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/lineage"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// newColumn adds a column. If all rows get the same value, they stay as they are and the definition holds the value.
func (d *alteration) newColumn(t *tables.Table, c syntax.Change) error {
	if len(t.Columns) >= maxColumns {
		return sqlstate.New(sqlstate.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}
	if err := d.addColumn(t, c.Def); err != nil {
		return err
	}
	added := &t.Columns[len(t.Columns)-1]
	if err := d.numbered(t, added, &c.Def); err != nil {
		return err
	}
	if added.Identity != "" || added.Computed != "" {
		d.fresh = append(d.fresh, added.Number)
		return nil
	}
	alone := &tables.Table{Name: t.Name, Columns: []tables.Column{*added}}
	if columnsIn(added.Default) != nil {
		return d.verify(t) // it has the error for this
	}
	r, err := d.session.planner(d.catalog, "").tableRules(alone)
	if err != nil {
		return err
	}
	if n := r.defaults[0]; n != nil && n.Wild {
		d.fresh = append(d.fresh, added.Number)
	} else if n != nil {
		var v any
		if v, err = n.Eval(d.session.env(), nil); v != nil {
			text := tables.StoredText(added.Typ, v)
			added.Missing, d.counters.NumberedDefaults = &text, true
		}
	}
	return errors.Join(err, r.close(d.session.conn))
}

// automatic is the error for a subcommand that would interfere with an identity column or a generated column.
func automatic(t *tables.Table, c *tables.Column) error {
	what, undo := "an identity column", "IDENTITY"
	if c.Computed != "" {
		what, undo = "a generated column", "EXPRESSION"
	}
	e := sqlstate.New(sqlstate.Syntax, "column %q of relation %q is %s", c.Name, t.Name, what)
	e.Hint = "Use ALTER TABLE ... ALTER COLUMN ... DROP " + undo + " first."
	return e
}

func (d *alteration) dropColumn(t *tables.Table, column *tables.Column, c syntax.Change) error {
	name, number := column.Name, column.Number
	for o := computedFrom(t, column); o != nil; o = computedFrom(t, column) {
		if !c.Cascade {
			return dependedOn(t, name, "column "+o.Name+" of table "+t.Name)
		}
		d.fallen = append(d.fallen, "column "+o.Name+" of table "+t.Name)
		if err := d.dropColumn(t, o, c); err != nil {
			return err
		}
		column = t.ByNumber(number)
	}
	if err := d.dropViewsOf(t, name, c.Cascade); err != nil {
		return err
	}
	t.DropForeign(func(f tables.ForeignKey) bool { return slices.Contains(f.Columns, number) })
	if slices.Contains(t.Primary, number) || slices.Contains(t.PrimaryInclude, number) {
		if err := d.dropPrimary(t, c.Cascade); err != nil {
			return err
		}
	}
	if err := d.dropSequences(t, number); err != nil {
		return err
	}
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x tables.Index) bool { return indexReads(x, column) || slices.Contains(x.Include, number) })
	t.Checks = slices.DeleteFunc(t.Checks, func(k tables.Check) bool { return slices.Contains(columnsIn(k.Expr), name) })
	i := t.Place(number)
	t.Columns = slices.Delete(t.Columns, i, i+1)
	return d.supported(t, c.Cascade)
}

func dependedOn(t *tables.Table, column, by string) error {
	e := sqlstate.New(sqlstate.DependentObjects, "cannot drop column %s of table %s because other objects depend on it", column, t.Name)
	e.Detail, e.Hint = by+" depends on column "+column+" of table "+t.Name, "Use DROP ... CASCADE to drop the dependent objects too."
	return e
}

// indexExpressions returns the keys and the predicate of an index, as far as it has them as text.
func indexExpressions(x tables.Index) (list []string) {
	for _, k := range x.Keys {
		list = append(list, k.Expr)
	}
	if x.Where != "" {
		list = append(list, x.Where)
	}
	return list
}

// indexReads reports whether the entries of an index depend on a column.
func indexReads(x tables.Index, c *tables.Column) bool {
	return slices.Contains(x.Columns, c.Number) ||
		slices.ContainsFunc(indexExpressions(x), func(expr string) bool { return slices.Contains(columnsIn(expr), c.Name) })
}

func renameInIndexes(t *tables.Table, from, to string) {
	for i := range t.Indexes {
		editIndex(&t.Indexes[i], func(text string) string { return renamedIn(text, from, to) })
	}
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

// checkConversion checks that ALTER COLUMN TYPE can compute values of the new type. As in PostgreSQL, this comes before
// any subcommand runs. It does nothing for other subcommands.
func (d *alteration) checkConversion(c syntax.Change) error {
	column, to, using := d.was.Column(c.Column), c.Def.Type, c.Def.Computed
	switch {
	case c.What != "type" || column == nil:
		return nil
	case hasQuery(using):
		return sqlstate.New(sqlstate.FeatureNotSupported, "cannot use subquery in transform expression")
	case using != "":
		b, s, _, err := d.overOldRows(nil)
		if err != nil {
			return err
		}
		n, err := b.standing(using, s)
		if err == nil && n.Typ.Kind != types.Unknown && !builtin.Converts(n.Typ, to, builtin.Assigned) {
			e := sqlstate.New(sqlstate.DatatypeMismatch, "result of USING clause for column %q cannot be cast automatically to type %s", column.Name, to)
			e.Hint, err = "You might need to add an explicit cast.", e
		}
		return errors.Join(err, d.session.conn.Forget(b.Numbers))
	case !builtin.Converts(column.Typ, to, builtin.Assigned):
		e := sqlstate.New(sqlstate.DatatypeMismatch, "column %q cannot be cast automatically to type %s", column.Name, to)
		e.Hint = "You might need to specify \"USING " + builtin.QuoteName(column.Name) + "::" + to.String() + "\"."
		return e
	}
	return nil
}

// retype gives a column another type.
func (d *alteration) retype(t *tables.Table, column *tables.Column, c syntax.Change) error {
	from, to, using := column.Typ, c.Def.Type, c.Def.Computed
	if err := d.mayRetype(t, column, c); err != nil {
		return err
	}
	if err := errors.Join(d.retypeDefault(column, to), d.retypeSequence(t, column, to)); err != nil {
		return err
	}
	if using == "" {
		using = builtin.QuoteName(column.Name)
	}
	indexed := slices.Contains(t.Primary, column.Number) || slices.ContainsFunc(t.Indexes, func(x tables.Index) bool { return indexReads(x, column) })
	computed := slices.ContainsFunc(t.Indexes, func(x tables.Index) bool { return x.Computed() && !x.Unbuilt && indexReads(x, column) })
	if !onlyWidens(using, column, to) || indexed && !lineage.SameKeys(from, to) || computed && !bind.SameMeaning(from, to) {
		d.using[column.Number], column.Missing = using, nil
	}
	d.typed = append(d.typed, column.Number)
	d.keepLiterals(t, column, to)
	stored := column.Type
	column.SetType(to, c.Def.Domain)
	if !appendonly.Widens(stored, column.Type, slices.Contains(t.Primary, column.Number)) {
		return onlyGrows(t, "change the type of column "+builtin.QuoteName(column.Name)+" to "+to.String()+" in")
	}
	return nil
}

// onlyWidens reports whether a USING expression is the column itself, with casts that change no value.
func onlyWidens(using string, c *tables.Column, to types.Type) bool {
	x, _ := syntax.ParseExpr(using)
	for {
		switch e := x.(type) {
		case *syntax.Cast:
			if !lineage.Widens(e.Type, to) {
				return false
			}
			x, to = e.X, e.Type
		case *syntax.Column:
			return e.Name.Name == c.Name && e.Name.Schema == "" && lineage.Widens(c.Typ, to)
		default:
			return false
		}
	}
}

// mayRetype refuses a change of type that something else in the catalogue or the transaction stands against.
func (d *alteration) mayRetype(t *tables.Table, column *tables.Column, c syntax.Change) error {
	to := c.Def.Type
	refused := func(why string) error {
		return sqlstate.New(sqlstate.FeatureNotSupported, "cannot alter type of column %q: %s", column.Name, why)
	}
	if err := d.addColumn(&tables.Table{}, syntax.ColumnDef{Name: column.Name, Type: to}); err != nil { // not every type can be stored
		return err
	}
	if slices.Contains(d.typed, column.Number) {
		return refused("the statement changes it twice")
	}
	if column.Computed != "" && c.Def.Computed != "" {
		return sqlstate.New(sqlstate.BadTableDefinition, "cannot specify USING when altering type of generated column")
	}
	if o := computedFrom(t, column); o != nil {
		return refused("generated column " + o.Name + " uses it")
	}
	if views := d.viewsOf(t, column.Name); len(views) > 0 {
		return refused("view " + views[0].Name + " uses it")
	}
	if bind.SameMeaning(column.Typ, to) {
		return nil
	}
	for _, k := range t.Checks {
		if comparesText(k.Expr, column.Name) {
			return refused("check constraint " + k.Name + " compares it with a quoted value of the current type; drop the constraint first")
		}
	}
	for _, x := range t.Indexes {
		if slices.ContainsFunc(indexExpressions(x), func(expr string) bool { return comparesText(expr, column.Name) }) {
			return refused("index " + x.Name + " compares it with a quoted value of the current type; drop the index first")
		}
	}
	if d.owesCheck(t, column.Number) {
		return refused("deferred foreign key checks are waiting for it; run SET CONSTRAINTS ALL IMMEDIATE first")
	}
	return nil
}

// owesCheck reports whether a deferred foreign key check holds a value of a column, in the column's present type.
func (d *definer) owesCheck(t *tables.Table, column int) bool {
	return d.session.txn != nil && slices.ContainsFunc(d.session.txn.owed, func(o owed) bool {
		return o.child == t.Identity() && slices.Contains(o.columns, column) || o.parent == t.Identity() && slices.Contains(o.refs, column)
	})
}

// unboundCheck rewords the error for a check constraint that no longer fits a retyped column. PostgreSQL may accept
// such a check, because it keeps the casts that it added to the expression under earlier types.
func (d *alteration) unboundCheck(t *tables.Table, err error) error {
	if err == nil || sqlstate.Of(err) != sqlstate.UndefinedFunction {
		return err
	}
	for _, k := range t.Checks {
		names := columnsIn(k.Expr)
		if slices.ContainsFunc(d.typed, func(n int) bool { return slices.Contains(names, t.ByNumber(n).Name) }) {
			return sqlstate.New(sqlstate.FeatureNotSupported, "cannot alter the type of a column that check constraint %q uses; drop the constraint first: %v", k.Name, err)
		}
	}
	return err
}

// retypeDefault keeps the meaning of a default that is a quoted literal, which has the column's old type.
func (d *definer) retypeDefault(column *tables.Column, to types.Type) error {
	if column.Default == "" || column.Typ.Same(to) {
		return nil
	}
	n, err := d.session.planner(d.catalog, "").defaultValue(column.Default)
	switch {
	case err != nil || n.Typ.Kind != types.Unknown:
	case n.Value == nil && column.Typ.Mod == 0: // PostgreSQL does not record such a default
		column.Default = ""
	default:
		column.Default = "(" + syntax.Plain(column.Default) + ")::" + column.Typ.Plain().String()
	}
	return err
}

// retypeSequence gives the sequence of an identity column the column's new type.
func (d *definer) retypeSequence(t *tables.Table, column *tables.Column, to types.Type) error {
	if column.Identity == "" {
		return nil
	}
	if !to.IsInteger() {
		return sqlstate.New(sqlstate.InvalidParameter, "identity column type must be smallint, integer, or bigint")
	}
	return d.alterSequenceOf(t, column, syntax.Sequenced{Type: to})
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

// keyTypes refuses new types of columns that their indexes or foreign keys cannot work with.
func (d *alteration) keyTypes(t *tables.Table) error {
	for _, l := range d.foreignKeys(t) {
		parent := d.catalog.Tables.Get(l.key.Table)
		if l.key.Table == t.Name {
			parent = t
		}
		for i, n := range l.key.Columns {
			a, b := l.table.ByNumber(n).Typ, parent.ByNumber(l.key.Refs[i]).Typ
			switch {
			case a.Plain().Same(b.Plain()), a.IsInteger() && b.IsInteger(), a.IsText() && b.IsText():
			case builtin.Converts(a, b, builtin.Implicitly), builtin.Converts(b, a, builtin.Implicitly):
				return sqlstate.New(sqlstate.FeatureNotSupported, "foreign key constraint %q from type %s to type %s is not supported; drop the foreign key first", l.key.Name, a, b)
			default:
				return sqlstate.New(sqlstate.DatatypeMismatch, "foreign key constraint %q cannot be implemented: columns are of types %s and %s", l.key.Name, a, b)
			}
		}
	}
	for _, x := range t.Indexes {
		if x.Computed() && slices.ContainsFunc(d.typed, func(n int) bool { return indexReads(x, t.ByNumber(n)) }) {
			if err := d.session.recompileIndex(d.catalog, t, &x); err != nil {
				return err
			}
		}
	}
	for _, n := range d.typed {
		keyed := slices.Contains(t.Primary, n) || slices.ContainsFunc(t.Indexes, func(x tables.Index) bool { return slices.Contains(x.Columns, n) })
		if _, err := types.AppendKey(nil, t.ByNumber(n).Typ, sample(t.ByNumber(n).Typ)); keyed && err != nil {
			return err
		}
	}
	return nil
}

// foreignKeys returns the foreign keys of a changed definition, and those of other tables that refer to it.
func (d *alteration) foreignKeys(t *tables.Table) (list []link) {
	for _, f := range t.Foreign {
		list = append(list, link{t, f})
	}
	return append(list, slices.DeleteFunc(d.linksTo(t.Name), func(l link) bool { return l.table.Identity() == t.Identity() })...)
}
