package tables

import (
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
)

// Validated is a table without the checks that its rows may break.
func (t *Table) Validated() *Table {
	c := t.Clone()
	c.Checks = slices.DeleteFunc(c.Checks, func(k Check) bool { return k.NotValid })
	return c
}

func (t *Table) HasIndex(name string) bool {
	return t.PrimaryName == name || slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Name == name })
}

// HasRule reports whether a table has a constraint of that name.
func (t *Table) HasRule(name string) bool {
	return t.PrimaryName == name || slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Name == name && x.Rule }) ||
		slices.ContainsFunc(t.Checks, func(k Check) bool { return k.Name == name }) ||
		slices.ContainsFunc(t.Foreign, func(f ForeignKey) bool { return f.Name == name })
}

// IsKey reports whether no two rows have the same values in some columns.
func (t *Table) IsKey(columns []int) bool {
	return SameSet(t.Primary, columns) || slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Unique && !x.Building && SameSet(x.Columns, columns) })
}

// Clone copies a definition, so that it can be changed.
func (t *Table) Clone() *Table {
	c := *t
	c.Columns, c.Indexes, c.Checks, c.Foreign = slices.Clone(t.Columns), slices.Clone(t.Indexes), slices.Clone(t.Checks), slices.Clone(t.Foreign)
	c.Primary, c.Members = slices.Clone(t.Primary), slices.Clone(t.Members)
	c.Earlier = slices.Clone(t.Earlier)
	return &c
}

// Expressions returns the places of all expressions in a table's definition, which must be the caller's own copy.
func (t *Table) Expressions() (list []*string) {
	for i := range t.Columns {
		list = append(list, &t.Columns[i].Default, &t.Columns[i].Computed)
	}
	for i := range t.Checks {
		list = append(list, &t.Checks[i].Expr)
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		x.Keys = slices.Clone(x.Keys)
		for j := range x.Keys {
			list = append(list, &x.Keys[j].Expr)
		}
		list = append(list, &x.Where)
	}
	return list
}

func (t *Table) Duplicated(x *Index, row []any) error {
	e := sqlstate.New(sqlstate.UniqueViolation, "could not create unique index %q", x.Name).Of(t.Name, x.Name)
	e.Detail = "Key " + t.KeyText(x.Columns, row) + " is duplicated."
	return e
}

// Supports reports whether the rows that refer to another one are found without reading all.
func (t *Table) Supports(f ForeignKey) bool {
	return Index{Columns: t.Primary}.begins(f.Columns) || slices.ContainsFunc(t.Indexes, func(x Index) bool { return !x.Building && x.begins(f.Columns) })
}

// begins reports whether an index finds rows by some columns alone.
func (x Index) begins(columns []int) bool {
	return len(x.Columns) >= len(columns) && slices.Equal(x.Columns[:len(columns)], columns)
}

// MadeFor reports whether an index was made for a foreign key, and not by somebody. Its name says so.
func (x Index) MadeFor(f ForeignKey) bool {
	number, named := strings.CutPrefix(x.Name, f.Name+"_idx")
	return named && strings.Trim(number, "0123456789") == "" && !x.Unique && !x.Shown && slices.Equal(x.Columns, f.Columns)
}

// Hides reports whether an index was made for a foreign key: clients do not see it.
func (t *Table) Hides(x Index) bool { return slices.ContainsFunc(t.Foreign, x.MadeFor) }

// DropForeign takes foreign keys away, with the indexes that were made for them, unless another one rests on these.
func (t *Table) DropForeign(gone func(f ForeignKey) bool) {
	was := t.Clone()
	t.Foreign = slices.DeleteFunc(t.Foreign, gone)
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x Index) bool {
		return was.Hides(x) && !slices.ContainsFunc(t.Foreign, func(f ForeignKey) bool { return x.begins(f.Columns) })
	})
}

// SameSet reports whether two lists have the same columns, in whatever order.
func SameSet(a, b []int) bool {
	in := map[int]bool{}
	for _, n := range a {
		in[n] = true
	}
	for _, n := range b {
		delete(in, n)
	}
	return len(a) == len(b) && len(in) == 0
}

// AllIndexes are the indexes of a table that clients see, with that of its primary key.
func (t *Table) AllIndexes() []Index {
	list := slices.DeleteFunc(slices.Clone(t.Indexes), t.Hides)
	if len(t.Primary) > 0 {
		list = append([]Index{{
			Name: t.PrimaryName, Columns: t.Primary, Unique: true, Rule: true,
			Include: t.PrimaryInclude, Options: t.PrimaryOptions, Comment: t.PrimaryIndexComment, RuleComment: t.PrimaryComment,
		}}, list...)
	}
	return list
}

func (t *Table) Places(numbers []int) (list []int) {
	for _, n := range numbers {
		list = append(list, t.Place(n)+1)
	}
	return list
}
