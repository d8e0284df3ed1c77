package sql

import (
	"errors"
	"slices"

	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
)

// drop ends tables, views, indexes and sequences.
func (d *definer) drop(st *syntax.Drop) error {
	for i, n := range st.Names {
		if err := ours(n); err != nil {
			if err = d.session.unless(st.IfExists, err); err != nil {
				return err
			}
			continue
		}
		if slices.ContainsFunc(st.Names[:i], func(o syntax.Name) bool { return o.Name == n.Name }) {
			continue
		}
		t, v := d.catalog.Tables[n.Name], d.catalog.Views[n.Name]
		switch {
		case st.Kind == "table" && t != nil:
			if err := d.dropTable(t, st.Cascade, st.Names); err != nil {
				return err
			}
		case st.Kind == "view" && v != nil:
			if err := d.dropReaders(v.Name, st.Cascade, st.Names); err != nil {
				return err
			}
			if err := d.forget(tables.ViewPrefix, v.Name); err != nil {
				return err
			}
		case st.Kind == "sequence" && d.catalog.Sequences[n.Name] != nil:
			q := d.catalog.Sequences[n.Name]
			if err := errors.Join(d.spared(q), d.forget(tables.SequencePrefix, q.Name)); err != nil {
				return err
			}
		case st.Kind == "index" && d.indexNamed(n.Name) != nil:
			if err := d.dropIndex(d.indexNamed(n.Name), n.Name); err != nil {
				return err
			}
		case t != nil || v != nil || d.indexNamed(n.Name) != nil:
			return sqlstate.New(sqlstate.WrongObjectType, "%q is not %s", n.Name, map[string]string{"table": "a table", "view": "a view", "index": "an index", "sequence": "a sequence"}[st.Kind])
		default:
			code := map[bool]string{true: sqlstate.UndefinedObject, false: sqlstate.UndefinedTable}[st.Kind == "index"]
			if err := d.session.unless(st.IfExists, sqlstate.New(code, "%s %q does not exist", st.Kind, n.Name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// readers are the views that read a table or a view.
func (d *definer) readers(name string) (list []*tables.ViewDef) {
	for _, v := range sorted(d.catalog.Views) {
		q, err := syntax.Parse(v.Query)
		if err == nil && len(q) == 1 && v.Name != name && (mentions(q[0].Statement.(*syntax.Query), name) || recalls(q[0].Statement.(*syntax.Query), name)) {
			list = append(list, v)
		}
	}
	return list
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
		if d.catalog.Views[v.Name] == nil || slices.ContainsFunc(also, func(n syntax.Name) bool { return n.Name == v.Name }) {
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
	if err := d.dropReaders(t.Name, cascade, nil); err != nil {
		return err
	}
	refers := func(f tables.ForeignKey) bool { return f.Table == t.Name }
	for _, l := range d.linksTo(t.Name) {
		o := d.catalog.Tables[l.table.Name]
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
