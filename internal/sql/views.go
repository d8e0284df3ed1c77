package sql

import (
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

func (d *definer) createView(st *syntax.CreateView) error {
	text, err := d.session.storedText(d.catalog, st.Text, refs.Query)
	if err == nil {
		text, err = d.session.pinQuery(d.catalog, text)
	}
	if err != nil {
		return err
	}
	n, temporary := st.Name, st.Temporary || readsTemporary(text, refs.Query)
	r := &resolver{session: d.session, catalog: d.catalog}
	if r.fresh(&n, temporary); r.err != nil {
		return r.err
	}
	if temporary && !st.Temporary && st.Name.Schema == "" {
		d.session.tell("NOTICE", sqlstate.New(sqlstate.Success, "view %q will be a temporary view", st.Name.Name))
	}
	old := d.catalog.Views.Get(n.Name)
	if err := d.free(n.Name); err != nil && (!st.OrReplace || old == nil) {
		return err
	}
	if d.catalog.HasType(n.Name) {
		return typeExists(st.Name.Name)
	}
	if takesNumbers(st.Query) { // who reads it must not have to be allowed to write
		return sqlstate.New(sqlstate.FeatureNotSupported, "a view that calls nextval or setval is not supported")
	}
	b := d.session.planner(d.catalog, st.Text)
	b.Depth++
	_, columns, err := b.Query(st.Query, nil)
	if err != nil {
		return err
	}
	if len(b.Params) > 0 {
		return sqlstate.New(sqlstate.UndefinedParameter, "there is no parameter $1")
	}
	named, err := b.Renamed(columns, st.Columns, 0, st.Name.Name)
	if err != nil {
		return err
	}
	if err := d.session.conn.Forget(b.Numbers); err != nil {
		return err
	}
	var names []string
	for _, c := range columns {
		if name := builtin.QuoteName(c.Name); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if allColumns(st.Query) && len(names) == len(columns) { // the stored text then names the columns too, and not only Sources
		text = "SELECT " + strings.Join(names, ", ") + " FROM (" + text + "\n) AS " + builtin.QuoteName(st.Name.Name)
	}
	v := tables.ViewDef{Name: n.Name}
	if old == nil {
		v.Number = d.number(n.Name)
	} else {
		v = *old
		if err := replaces(d.session.viewColumns(d.catalog, old), named); err != nil {
			return err
		}
	}
	v.Columns, v.Query = st.Columns, text
	if v.Sources, err = d.session.planner(d.catalog, "").pinColumns(&v); err != nil {
		return err
	}
	return d.save(tables.ViewPrefix, v.Name, &v)
}

// replaces refuses a new query for a view unless it begins with the view's present columns.
func replaces(old, columns []*bind.Attribute) error {
	for i, c := range old {
		if i >= len(columns) {
			return sqlstate.New(sqlstate.BadTableDefinition, "cannot drop columns from view")
		}
		switch {
		case columns[i].Name != c.Name:
			return sqlstate.New(sqlstate.BadTableDefinition, "cannot change name of view column %q to %q", c.Name, columns[i].Name)
		case !columns[i].Typ.Same(c.Typ):
			return sqlstate.New(sqlstate.BadTableDefinition, "cannot change data type of view column %q from %s to %s", c.Name, c.Typ, columns[i].Typ)
		}
	}
	return nil
}

// allColumns reports whether a query gives all columns of something, without naming them.
func allColumns(q *syntax.Query) bool {
	switch body := q.Body.(type) {
	case *syntax.Select:
		return slices.ContainsFunc(body.Items, func(it syntax.Item) bool { return it.Star })
	case *syntax.SetOp:
		return allColumns(body.Left) || allColumns(body.Right)
	}
	return false
}
