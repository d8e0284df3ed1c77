package sql

import (
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// truncate deletes all rows of tables by giving each a new number. Their history stays.
func (d *definer) truncate(st *syntax.Truncate) error {
	var list []*tables.Table
	for _, n := range st.Tables {
		t := d.catalog.Tables.Get(n.Name)
		if t == nil {
			return sqlstate.New(sqlstate.WrongObjectType, "%q is not a table", n)
		}
		if !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	for i := 0; i < len(list); i++ { // it grows
		for _, o := range d.catalog.Referring(list[i].Name) {
			if slices.Contains(list, o) {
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
		t = t.Clone()
		if _, err := d.applyBinding(d.catalog.Tables.Get(t.Name), t); err != nil {
			return err
		}
		if err := d.renumber(t); err != nil {
			return err
		}
		if err := d.save(tables.TablePrefix, t.Name, t); err != nil {
			return err
		}
		for _, q := range d.catalog.SequencesOf(t) {
			if st.Restart {
				if err := q.Restart(d.reader); err != nil {
					return err
				}
			}
		}
	}
	return nil // whatever refers to these rows has gone with them
}
