package sql

import (
	"errors"
	"slices"

	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// drop runs DROP.
func (d *definer) drop(st *syntax.Drop) error {
	var names []syntax.Name
	for _, n := range st.Names {
		// Tools that drop all schemas or views find these in the catalogues.
		if st.Kind == "schema" && n.Name == pgcatalog.HistorySchema || st.Kind == "view" && d.namesHistory(n) {
			d.session.tell("WARNING", historiesStay(st.Kind, n))
			continue
		}
		name, err := d.dropTarget(st.Kind, n)
		if sqlstate.Of(err) == sqlstate.WrongObjectType {
			return err
		}
		if err == nil {
			names = append(names, syntax.Name{Name: name})
		} else if err := d.session.unless(st.IfExists, err); err != nil {
			return err
		}
	}
	for _, n := range names {
		if err := d.dropNamed(st.Kind, n.Name, st.Cascade, names); err != nil {
			return err
		}
	}
	return nil
}

// dropTarget returns the catalogue name of what DROP names, if that exists and is of the right kind.
func (d *definer) dropTarget(kind string, n syntax.Name) (name string, err error) {
	c := d.catalog
	if err := noSchema(c, n.Schema); err != nil {
		return "", err
	}
	missing, found, fits := sqlstate.UndefinedObject, false, true
	switch kind {
	case "schema":
		return n.Name, noSchema(c, n.Name)
	case "extension":
		name, found = n.Name, c.Extensions.Get(n.Name) != nil || n.Name == plpgsql
	case "type", "domain":
		if name = d.session.typeName(c, n.Schema, n.Name); name == "" {
			return "", sqlstate.New(missing, "type %q does not exist", n)
		}
		found, fits = true, kind == "type" || c.Domains.Get(name) != nil
	case "table", "view", "sequence", "index":
		if name = d.session.relationName(c, n); kind != "index" {
			missing = sqlstate.UndefinedTable
		}
		found = name != ""
		fits = map[string]bool{"table": c.Tables.Get(name) != nil, "view": c.Views.Get(name) != nil, "sequence": c.Sequences.Get(name) != nil, "index": c.IndexOwner(name) != nil}[kind]
	}
	switch {
	case !found:
		return "", sqlstate.New(missing, "%s %q does not exist", kind, n.Name)
	case !fits && kind == "index":
		return "", sqlstate.New(sqlstate.WrongObjectType, "%q is not an index", n.Name)
	case !fits:
		return "", sqlstate.New(sqlstate.WrongObjectType, "%q is not a %s", n.Name, kind)
	}
	return name, nil
}

// dropNamed drops an object, unless it has already gone with another one. also are all that the statement drops.
func (d *definer) dropNamed(kind, name string, cascade bool, also []syntax.Name) error {
	switch c := d.catalog; {
	case kind == "table" && c.Tables.Get(name) != nil:
		return d.dropTable(c.Tables.Get(name), cascade, also)
	case kind == "view" && c.Views.Get(name) != nil:
		return d.dropView(c.Views.Get(name), cascade, also)
	case kind == "sequence" && c.Sequences.Get(name) != nil:
		return d.dropSequence(c.Sequences.Get(name), cascade)
	case kind == "index" && c.IndexOwner(name) != nil:
		return d.dropIndex(c.IndexOwner(name), c.Local(name))
	case (kind == "type" || kind == "domain") && c.HasType(name):
		return d.dropType(name, cascade)
	case kind == "schema" && noSchema(c, name) == nil:
		return d.dropSchema(name, cascade)
	case kind == "extension" && c.Extensions.Get(name) != nil:
		return d.forget(tables.ExtensionPrefix, name)
	}
	return nil
}

func (d *definer) dropView(v *tables.ViewDef, cascade bool, also []syntax.Name) error {
	if err := d.dropReaders(v.Name, cascade, also); err != nil {
		return err
	}
	return d.forget(tables.ViewPrefix, v.Name)
}

// unread refuses to give other names to what views read: their queries are text.
func (d *definer) unread(name string) error {
	for _, v := range d.readers(name) {
		e := sqlstate.New(sqlstate.DependentObjects, "view %q depends on the current names in %q", v.Name, name)
		e.Hint = "Drop the view, and create it again with the new names."
		return e
	}
	return nil
}

// dropReaders sees to views that read what goes. Those that the statement names itself go by themselves.
func (d *definer) dropReaders(name string, cascade bool, also []syntax.Name) error {
	for _, v := range d.readers(name) {
		if d.catalog.Views.Get(v.Name) == nil || slices.ContainsFunc(also, func(n syntax.Name) bool { return n.Name == v.Name }) {
			continue
		}
		if !cascade {
			e := sqlstate.New(sqlstate.DependentObjects, "cannot drop %s because other objects depend on it", name)
			e.Detail, e.Hint = "view "+v.Name+" depends on it", "Use DROP ... CASCADE to drop the dependent objects too."
			return e
		}
		d.fallen = append(d.fallen, "view "+v.Name)
		if err := d.dropReaders(v.Name, true, also); err != nil {
			return err
		}
		if err := d.forget(tables.ViewPrefix, v.Name); err != nil {
			return err
		}
	}
	return nil
}

// dropTable ends a table. Its rows stay as they are: nothing names them any more but the past.
func (d *definer) dropTable(t *tables.Table, cascade bool, also []syntax.Name) error {
	if err := onlyGrows(t, "drop"); err != nil {
		return err
	}
	if err := d.dropReaders(t.Name, cascade, also); err != nil {
		return err
	}
	refers := func(f tables.ForeignKey) bool { return f.Table == t.Name }
	for _, l := range d.linksTo(t.Name) {
		o := d.catalog.Tables.Get(l.table.Name)
		if o == t || !slices.ContainsFunc(o.Foreign, refers) || slices.ContainsFunc(also, func(n syntax.Name) bool { return n.Name == o.Name }) {
			continue
		}
		if !cascade {
			e := sqlstate.New(sqlstate.DependentObjects, "cannot drop table %s because other objects depend on it", t.Name)
			e.Detail, e.Hint = "a foreign key of table "+o.Name+" depends on it", "Use DROP ... CASCADE to drop the dependent objects too."
			return e
		}
		c := o.Clone()
		d.fall(c, refers)
		if err := d.save(tables.TablePrefix, c.Name, c); err != nil {
			return err
		}
	}
	return errors.Join(d.dropSequences(t, 0), d.forget(tables.TablePrefix, t.Name))
}

// fall takes foreign keys away that go with something else.
func (d *definer) fall(t *tables.Table, gone func(f tables.ForeignKey) bool) {
	for _, f := range t.Foreign {
		if gone(f) {
			d.fallen = append(d.fallen, "constraint "+f.Name+" on table "+t.Name)
		}
	}
	t.DropForeign(gone)
}

func (d *definer) dropIndex(old *tables.Table, name string) error {
	t := old.Clone()
	i := slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Name == name })
	if i < 0 || t.Indexes[i].Rule {
		return sqlstate.New(sqlstate.DependentObjects, "cannot drop index %s because constraint %s on table %s requires it", name, name, t.Name)
	}
	t.Indexes = slices.Delete(t.Indexes, i, i+1)
	if err := d.afterDrop(t, false); err != nil {
		return err
	}
	if err := d.needed(t, t.Name); err != nil {
		return err
	}
	return d.save(tables.TablePrefix, t.Name, t)
}
