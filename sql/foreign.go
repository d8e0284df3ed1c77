package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
)

func (d *definer) addForeign(t *table, name string, columns []int, k syntax.Constraint) error {
	if err := ours(k.Foreign); err != nil {
		return err
	}
	parent := d.catalog.tables[k.Foreign.Name]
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
		if refs, err = parent.numbersOf(k.Refs); err != nil {
			return err
		}
	}
	if len(refs) != len(columns) {
		return sqlstate.New(sqlstate.BadForeignKey, "number of referencing and referenced columns for foreign key disagree")
	}
	for i, n := range columns {
		a, b := t.byNumber(n).typ, parent.byNumber(refs[i]).typ
		if a.Plain() == b.Plain() || a.IsInteger() && b.IsInteger() || a.IsText() && b.IsText() {
			continue
		}
		if builtin.Converts(a, b, builtin.Implicitly) || builtin.Converts(b, a, builtin.Implicitly) { // their keys are spelled in two ways
			return sqlstate.New(sqlstate.FeatureNotSupported, "foreign key constraint %q from type %s to type %s is not supported", name, a, b)
		}
		return sqlstate.New(sqlstate.DatatypeMismatch, "foreign key constraint %q cannot be implemented: columns are of types %s and %s", name, a, b)
	}
	row := make([]any, len(parent.Columns))
	for _, n := range refs {
		row[parent.place(n)] = sample(parent.byNumber(n).typ)
	}
	if _, err := parent.keyOf(refs, row); err != nil {
		return err
	}
	f := foreignKey{name, columns, parent.Name, refs, k.OnDelete, k.OnUpdate, k.Match, k.NotValid, k.Deferrable}
	t.Foreign = append(t.Foreign, f)
	if parent != t { // who changes its rows at this moment does not know of the key: he is to try again
		if err := d.save(tablePrefix, parent.Name, parent); err != nil {
			return err
		}
	}
	for i := range t.Indexes { // somebody's own may have such a name
		t.Indexes[i].Shown = t.Indexes[i].Shown || t.Indexes[i].madeFor(f)
	}
	d.support(t, f)
	return nil
}

// supports reports whether the rows that refer to another one are found without reading all.
func (t *table) supports(f foreignKey) bool {
	return index{Columns: t.Primary}.begins(f.Columns) || slices.ContainsFunc(t.Indexes, func(x index) bool { return !x.Building && x.begins(f.Columns) })
}

// begins reports whether an index finds rows by some columns alone.
func (x index) begins(columns []int) bool {
	return len(x.Columns) >= len(columns) && slices.Equal(x.Columns[:len(columns)], columns)
}

// support gives a foreign key an index, unless one is there that will do.
func (d *definer) support(t *table, f foreignKey) {
	if t.supports(f) {
		return
	}
	t.Last++
	t.Indexes = append(t.Indexes, index{Number: t.Last, Name: d.hiddenName(t, f.Name), Columns: f.Columns})
}

// hiddenName makes a name for the index of a foreign key.
func (d *definer) hiddenName(t *table, foreign string) string {
	name := foreign + "_idx"
	for n := 1; t.hasIndex(name) || d.free(name) != nil; n++ {
		name = foreign + "_idx" + itoa(n)
	}
	return name
}

// madeFor reports whether an index was made for a foreign key, and not by somebody. Its name says so.
func (x index) madeFor(f foreignKey) bool {
	number, named := strings.CutPrefix(x.Name, f.Name+"_idx")
	return named && strings.Trim(number, "0123456789") == "" && !x.Unique && !x.Shown && slices.Equal(x.Columns, f.Columns)
}

// hides reports whether an index was made for a foreign key: clients do not see it.
func (t *table) hides(x index) bool { return slices.ContainsFunc(t.Foreign, x.madeFor) }

// dropForeign takes foreign keys away, with the indexes that were made for them, unless another one rests on these.
func (t *table) dropForeign(gone func(f foreignKey) bool) {
	was := t.clone()
	t.Foreign = slices.DeleteFunc(t.Foreign, gone)
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x index) bool {
		return was.hides(x) && !slices.ContainsFunc(t.Foreign, func(f foreignKey) bool { return x.begins(f.Columns) })
	})
}
