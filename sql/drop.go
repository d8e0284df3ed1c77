package sql

import (
	"errors"
	"slices"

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
		t, v := d.catalog.tables[n.Name], d.catalog.views[n.Name]
		switch {
		case st.Kind == "table" && t != nil:
			if err := d.dropTable(t, st.Cascade, st.Names); err != nil {
				return err
			}
		case st.Kind == "view" && v != nil:
			if err := d.dropReaders(v.Name, st.Cascade, st.Names); err != nil {
				return err
			}
			if err := d.forget(viewPrefix, v.Name); err != nil {
				return err
			}
		case st.Kind == "sequence" && d.catalog.sequences[n.Name] != nil:
			q := d.catalog.sequences[n.Name]
			if err := errors.Join(d.spared(q), d.forget(sequencePrefix, q.Name)); err != nil {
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
func (d *definer) readers(name string) (list []*view) {
	for _, v := range sorted(d.catalog.views) {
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
		if d.catalog.views[v.Name] == nil || slices.ContainsFunc(also, func(n syntax.Name) bool { return n.Name == v.Name }) {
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
		if err := d.forget(viewPrefix, v.Name); err != nil {
			return err
		}
	}
	return nil
}

// dropTable ends a table. Its rows stay as they are: nothing names them any more but the past.
func (d *definer) dropTable(t *table, cascade bool, also []syntax.Name) error {
	if err := d.dropReaders(t.Name, cascade, nil); err != nil {
		return err
	}
	refers := func(f foreignKey) bool { return f.Table == t.Name }
	for _, l := range d.linksTo(t.Name) {
		o := d.catalog.tables[l.table.Name]
		if o == t || !slices.ContainsFunc(o.Foreign, refers) || slices.ContainsFunc(also, func(n syntax.Name) bool { return n.Name == o.Name }) {
			continue
		}
		if !cascade {
			e := sqlstate.New(sqlstate.DependentObjects, "cannot drop table %s because other objects depend on it", t.Name)
			e.Detail, e.Hint = "a foreign key of table "+o.Name+" depends on it", "Use DROP ... CASCADE to drop the dependent objects too."
			return e
		}
		c := o.clone()
		d.fall(c, refers)
		if err := d.save(tablePrefix, c.Name, c); err != nil {
			return err
		}
	}
	return errors.Join(d.dropSequences(t, 0), d.forget(tablePrefix, t.Name))
}

// fall takes foreign keys away that go with something else.
func (d *definer) fall(t *table, gone func(f foreignKey) bool) {
	for _, f := range t.Foreign {
		if gone(f) {
			d.fallen = append(d.fallen, "constraint "+f.Name+" on table "+t.Name)
		}
	}
	t.dropForeign(gone)
}

func (d *definer) dropIndex(old *table, name string) error {
	t := old.clone()
	i := slices.IndexFunc(t.Indexes, func(x index) bool { return x.Name == name })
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
	return d.save(tablePrefix, t.Name, t)
}

// truncate deletes all rows of tables. Their history stays.
func (d *definer) truncate(st *syntax.Truncate) error {
	var list []*table
	for _, n := range st.Tables {
		if err := ours(n); err != nil {
			return err
		}
		t := d.catalog.tables[n.Name]
		if t == nil {
			return sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", n)
		}
		list = append(list, t)
	}
	for i := 0; i < len(list); i++ { // it grows
		for _, o := range sorted(d.catalog.tables) {
			if slices.Contains(list, o) || !slices.ContainsFunc(o.Foreign, func(f foreignKey) bool { return f.Table == list[i].Name }) {
				continue
			}
			if !st.Cascade {
				e := sqlstate.New(sqlstate.FeatureNotSupported, "cannot truncate a table referenced in a foreign key constraint")
				e.Detail, e.Hint = "Table "+o.Name+" references "+list[i].Name+".", "Truncate table "+o.Name+" at the same time, or use TRUNCATE ... CASCADE."
				return e
			}
			d.session.tell("NOTICE", sqlstate.New(sqlstate.Success, "truncate cascades to table %q", o.Name))
			list = append(list, o)
		}
	}
	for _, t := range list {
		if err := d.uses(t); err != nil {
			return err
		}
		if err := d.reader.each(t, func(key []byte, row []any) error { return d.remove(t, key, row, nil) }); err != nil {
			return err
		}
		for _, q := range d.catalog.sequences {
			if st.Restart && q.Table == t.Number {
				if err := q.restart(d.reader); err != nil {
					return err
				}
			}
		}
	}
	return nil // whatever refers to these rows has gone with them
}
