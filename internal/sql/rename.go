package sql

import (
	"errors"
	"slices"

	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// renameRelation gives an index, a view or a sequence another catalogue name. As in PostgreSQL, ALTER TABLE and ALTER INDEX
// rename any kind of relation.
func (d *definer) renameRelation(st *syntax.Rename) error {
	name := st.Name.Name
	v, q := d.catalog.Views.Get(name), d.catalog.Sequences.Get(name)
	if st.Kind == "view" && v == nil || st.Kind == "sequence" && q == nil {
		return sqlstate.New(sqlstate.WrongObjectType, "%q is not a %s", name, st.Kind)
	}
	if err := errors.Join(d.free(st.To), d.unread(name)); err != nil {
		return err
	}
	switch {
	case d.catalog.Tables.Get(name) != nil:
		return d.alter(&syntax.Alter{Table: st.Name, Changes: []syntax.Change{{What: "rename", To: st.To}}})
	case v != nil:
		other := *v
		other.Name = st.To
		return errors.Join(d.forget(tables.ViewPrefix, name), d.save(tables.ViewPrefix, st.To, &other))
	case q != nil:
		if d.session.txn == nil { // as in ALTER SEQUENCE
			if err := giveBack(q, d.writer); err != nil {
				return err
			}
		}
		other := *q
		other.Name = st.To
		return errors.Join(d.renameEverywhere(object{name: name}, st.To), d.forget(tables.SequencePrefix, name), d.save(tables.SequencePrefix, st.To, &other))
	}
	t, from, to := d.catalog.IndexOwner(name).Clone(), d.catalog.Local(name), d.catalog.Local(st.To)
	if t.HasRule(from) {
		return errors.Join(d.renameRule(t, from, to), d.save(tables.TablePrefix, t.Name, t))
	}
	x := &t.Indexes[slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Name == from })]
	x.Name, x.Shown = to, false
	x.Shown = t.Hides(*x)
	return d.save(tables.TablePrefix, t.Name, t)
}

// readsTemporary reports whether stored text names a temporary relation.
func readsTemporary(text string, form refs.Form) bool {
	return slices.ContainsFunc(refs.Find(text, form), func(r refs.Ref) bool { return r.Schema == tables.Temp })
}
