package sql

import (
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

func (d *definer) addForeign(t *tables.Table, name string, columns []int, k syntax.Constraint) error {
	parent := d.catalog.Tables.Get(k.Foreign.Name)
	if k.Foreign.Name == t.Name {
		parent = t
	}
	if parent == nil {
		return sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", k.Foreign)
	}
	refs := parent.Primary
	if refs == nil && k.Refs == nil {
		return sqlstate.New(sqlstate.UndefinedObject, "there is no primary key for referenced table %q", parent.Name)
	}
	if k.Refs != nil {
		var err error
		if refs, err = parent.NumbersOf(k.Refs); err != nil {
			return err
		}
	}
	if len(refs) != len(columns) {
		return sqlstate.New(sqlstate.BadForeignKey, "number of referencing and referenced columns for foreign key disagree")
	}
	for i, n := range columns {
		a, b := t.ByNumber(n).Typ, parent.ByNumber(refs[i]).Typ
		if a.Plain().Same(b.Plain()) || a.IsInteger() && b.IsInteger() || a.IsText() && b.IsText() {
			continue
		}
		if builtin.Converts(a, b, builtin.Implicitly) || builtin.Converts(b, a, builtin.Implicitly) { // their keys are spelled in two ways
			return sqlstate.New(sqlstate.FeatureNotSupported, "foreign key constraint %q from type %s to type %s is not supported", name, a, b)
		}
		return sqlstate.New(sqlstate.DatatypeMismatch, "foreign key constraint %q cannot be implemented: columns are of types %s and %s", name, a, b)
	}
	row := make([]any, len(parent.Columns))
	for _, n := range refs {
		row[parent.Place(n)] = sample(parent.ByNumber(n).Typ)
	}
	if _, err := parent.KeyOf(refs, row); err != nil {
		return err
	}
	f := tables.ForeignKey{
		Name: name, Columns: columns, Table: parent.Name, Refs: refs, OnDelete: k.OnDelete, OnUpdate: k.OnUpdate,
		Match: k.Match, NotValid: k.NotValid, Deferrable: k.Deferrable,
	}
	t.Foreign = append(t.Foreign, f)
	if parent != t { // who changes its rows at this moment does not know of the key: he is to try again
		if err := d.save(tables.TablePrefix, parent.Name, parent); err != nil {
			return err
		}
	}
	for i := range t.Indexes { // somebody's own may have such a name
		t.Indexes[i].Shown = t.Indexes[i].Shown || t.Indexes[i].MadeFor(f)
	}
	d.support(t, f)
	return nil
}

// support gives a foreign key an index, unless one is there that will do.
func (d *definer) support(t *tables.Table, f tables.ForeignKey) {
	if t.Supports(f) {
		return
	}
	t.Last++
	t.Indexes = append(t.Indexes, tables.Index{Number: t.Last, Name: d.hiddenName(t, f.Name), Columns: f.Columns})
}

// hiddenName makes a name for the index of a foreign key.
func (d *definer) hiddenName(t *tables.Table, foreign string) string {
	name := foreign + "_idx"
	for n := 1; t.HasIndex(name) || d.freeIndex(t, name) != nil; n++ {
		name = foreign + "_idx" + itoa(n)
	}
	return name
}
