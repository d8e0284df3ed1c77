package sql

import (
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// pinsOf returns the places where a view depends on the present definition of a column.
func (d *definer) pinsOf(v *tables.ViewDef, t *tables.Table, c *tables.Column) ([]*bind.Pin, error) {
	b := d.session.planner(d.catalog, "")
	q, view, err := b.openView(v)
	if err != nil {
		return nil, err
	}
	err = b.examineView(v.Name, q, view)
	column := bind.Origin{Table: t.Identity(), Number: c.Number}
	return slices.DeleteFunc(view.Pins, func(p *bind.Pin) bool { return !p.Used || p.Origin != column }), err
}

// viewsOf returns the views that use a column. A view that cannot be bound may use any.
func (d *definer) viewsOf(t *tables.Table, column string) []*tables.ViewDef {
	return slices.DeleteFunc(d.readers(t.Name), func(v *tables.ViewDef) bool {
		pins, err := d.pinsOf(v, t, t.Column(column))
		return err == nil && len(pins) == 0
	})
}

// dropViewsOf drops the views that use a column, or refuses if the statement does not say CASCADE.
func (d *definer) dropViewsOf(t *tables.Table, column string, cascade bool) error {
	for _, v := range d.viewsOf(t, column) {
		if !cascade {
			return dependedOn(t, column, "view "+v.Name)
		}
		if d.catalog.Views.Get(v.Name) == nil { // it went with another one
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

// viewsAllowRename refuses to rename a column whose past a view reads. Old versions are read by the column's name.
func (d *definer) viewsAllowRename(t *tables.Table, column *tables.Column, to string) error {
	for _, v := range d.readers(t.Name) {
		if pins, err := d.pinsOf(v, t, column); err != nil || slices.ContainsFunc(pins, func(p *bind.Pin) bool { return p.Versioned }) {
			e := sqlstate.New(sqlstate.DependentObjects, "view %q depends on the current name of column %q of table %q", v.Name, column.Name, t.Name)
			e.Hint = "Drop the view, and create it again with the name " + builtin.QuoteName(to) + "."
			return e
		}
	}
	return nil
}
