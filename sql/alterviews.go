package sql

import (
	"slices"

	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
)

// A view is stored as text and has no list of the columns that it uses. These functions find out by binding its
// query against a trial definition of the table.

// bindsWith reports whether the query of a view is still valid if a table has other columns.
func (d *definer) bindsWith(v *tables.ViewDef, t *tables.Table, columns []tables.Column) bool {
	trial := d.catalog.Clone()
	trial.Tables[t.Name] = &tables.Table{Number: t.Number, Earlier: t.Earlier, Name: t.Name, Columns: columns}
	if !slices.ContainsFunc(t.Primary, func(n int) bool { return trial.Tables[t.Name].ByNumber(n) == nil }) {
		trial.Tables[t.Name].Primary = t.Primary // GROUP BY may rely on it
	}
	return d.session.viewColumns(trial, v) != nil
}

// resolvesTo reports whether an unqualified name in a view means this column. A second column of the same name
// makes exactly those names ambiguous.
func (d *definer) resolvesTo(v *tables.ViewDef, t *tables.Table, c tables.Column) bool {
	c.Number = t.Last + 1
	return !d.bindsWith(v, t, append(slices.Clone(t.Columns), c))
}

// viewsOf returns the views that use a column.
func (d *definer) viewsOf(t *tables.Table, column string) []*tables.ViewDef {
	without := slices.DeleteFunc(slices.Clone(t.Columns), func(c tables.Column) bool { return c.Name == column })
	return slices.DeleteFunc(d.readers(t.Name), func(v *tables.ViewDef) bool {
		return !namesByPosition(v) && d.bindsWith(v, t, without) && !d.resolvesTo(v, t, *t.Column(column))
	})
}

// namesByPosition reports whether a view renames columns by their position, so that dropping one shifts the others.
func namesByPosition(v *tables.ViewDef) bool {
	list, err := syntax.Parse(v.Query)
	if err != nil || len(list) != 1 {
		return true
	}
	direct, renamed, star := false, false, false
	syntax.Walk(list[0].Statement, func(x any) bool {
		switch x := x.(type) {
		case *syntax.TableRef:
			direct = direct || x.Columns != nil
		case *syntax.Join:
			direct = direct || x.Columns != nil
		case *syntax.SubQuery:
			renamed = renamed || x.Columns != nil
		case *syntax.Query:
			renamed = renamed || slices.ContainsFunc(x.With, func(c syntax.CTE) bool { return c.Columns != nil })
		case *syntax.Select:
			star = star || slices.ContainsFunc(x.Items, func(i syntax.Item) bool { return i.Star })
		}
		return true
	})
	return direct || renamed && star
}

// dropViewsOf drops the views that use a column, or refuses if the statement does not say CASCADE.
func (d *definer) dropViewsOf(t *tables.Table, column string, cascade bool) error {
	for _, v := range d.viewsOf(t, column) {
		if !cascade {
			return dependedOn(t, column, "view "+v.Name)
		}
		if d.catalog.Views[v.Name] == nil { // it went with another one
			continue
		}
		d.fallen = append(d.fallen, "view "+v.Name)
		if err := d.dropReaders(v.Name, true, nil); err != nil {
			return err
		}
		if err := d.forget(tables.ViewPrefix, v.Name); err != nil {
			return err
		}
	}
	return nil
}

// viewsAllowName refuses a new name of a column if a view uses that name for something else, and would from now on
// find the column instead or as well. t already has the column.
func (d *definer) viewsAllowName(t *tables.Table, column string) error {
	for _, v := range d.readers(t.Name) {
		if d.session.viewColumns(d.catalog, v) != nil && d.resolvesTo(v, t, *t.Column(column)) {
			e := sqlstate.New(sqlstate.FeatureNotSupported, "a column %q in table %q would change the meaning of view %q", column, t.Name, v.Name)
			e.Hint = "Replace the view with one that lists its columns and qualifies each with its table."
			return e
		}
	}
	return nil
}

// viewsAllowRename refuses to rename a column that a view uses.
func (d *definer) viewsAllowRename(t *tables.Table, column *tables.Column, to string) error {
	if views := d.viewsOf(t, column.Name); len(views) > 0 {
		e := sqlstate.New(sqlstate.DependentObjects, "view %q depends on the current name of column %q of table %q", views[0].Name, column.Name, t.Name)
		e.Hint = "Drop the view, and create it again with the new names."
		return e
	}
	renamed := t.Clone()
	renamed.ByNumber(column.Number).Name = to
	return d.viewsAllowName(renamed, to)
}
