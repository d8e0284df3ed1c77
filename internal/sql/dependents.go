package sql

import (
	"slices"

	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// object identifies a relation or a type.
type object struct {
	name   string // in the catalogue
	isType bool
}

// means reports whether a name in stored text means the object.
func (d *definer) means(r refs.Ref, o object) bool {
	defer d.session.storedNames()()
	name, _ := d.session.referent(d.catalog, r)
	return name == o.name && o.isType == (r.Kind == refs.Type)
}

// mentionedIn reports whether stored text names an object.
func (d *definer) mentionedIn(text string, form refs.Form, o object) bool {
	return text != "" && slices.ContainsFunc(refs.Find(text, form), func(r refs.Ref) bool { return d.means(r, o) })
}

// renameEverywhere makes all definitions that name an object use another catalogue name. It is called while the object
// still has its old name.
func (d *definer) renameEverywhere(o object, to string) error {
	var changed bool
	rename := func(text *string, form refs.Form) {
		if d.mentionedIn(*text, form, o) {
			changed = true
			*text, _ = refs.Replace(*text, form, func(r refs.Ref) (string, error) { // it returns only the errors of this function
				if d.means(r, o) {
					return quotedName(d.catalog, to), nil
				}
				return "", nil
			})
		}
	}
	member := func(name *string) {
		if o.isType && *name == o.name {
			*name, changed = to, true
		}
	}
	save := func(prefix, name string, doc any) error {
		if !changed {
			return nil
		}
		changed = false
		return d.save(prefix, name, doc)
	}
	for _, old := range tables.Mentioning[*tables.Table](d.catalog, o.name) {
		t := old.Clone()
		for _, text := range t.Expressions() {
			rename(text, refs.Expression)
		}
		for i := range t.Columns {
			member(&t.Columns[i].Enum)
			member(&t.Columns[i].Domain)
		}
		if err := save(tables.TablePrefix, t.Name, t); err != nil {
			return err
		}
	}
	for _, old := range d.catalog.Domains.Values() {
		m := cloneDomain(old)
		member(&m.Enum)
		rename(&m.Default, refs.Expression)
		for i := range m.Checks {
			rename(&m.Checks[i].Expr, refs.Expression)
		}
		if err := save(tables.DomainPrefix, m.Name, m); err != nil {
			return err
		}
	}
	for _, old := range tables.Mentioning[*tables.ViewDef](d.catalog, o.name) {
		v := *old
		rename(&v.Query, refs.Query)
		if err := save(tables.ViewPrefix, v.Name, &v); err != nil {
			return err
		}
	}
	return nil
}

// readers are the views that name a relation.
func (d *definer) readers(name string) []*tables.ViewDef {
	return slices.DeleteFunc(tables.Mentioning[*tables.ViewDef](d.catalog, name), func(v *tables.ViewDef) bool {
		return v.Name == name || !d.mentionedIn(v.Query, refs.Query, object{name: name})
	})
}

// cascade is called for each thing that depends on an object which is dropped. It refuses, unless the statement said CASCADE.
func (d *definer) cascade(allowed bool, object, dependent string) error {
	if !allowed {
		e := sqlstate.New(sqlstate.DependentObjects, "cannot drop %s because other objects depend on it", object)
		e.Detail, e.Hint = dependent+" depends on "+object, "Use DROP ... CASCADE to drop the dependent objects too."
		return e
	}
	d.fallen = append(d.fallen, dependent)
	return nil
}

// dropUsers drops the columns, defaults, constraints, indexes, domains and views that use a type or a sequence.
// what describes that object for messages.
func (d *definer) dropUsers(o object, what string, cascade bool) error {
	for _, v := range tables.Mentioning[*tables.ViewDef](d.catalog, o.name) {
		if d.catalog.Views.Get(v.Name) == nil || !d.mentionedIn(v.Query, refs.Query, o) {
			continue
		}
		if err := d.cascade(cascade, what, "view "+v.Name); err != nil {
			return err
		}
		if err := d.dropView(v, true, nil); err != nil {
			return err
		}
	}
	for _, m := range d.catalog.Domains.Values() {
		uses := func(text string) bool { return d.mentionedIn(text, refs.Expression, o) }
		if !(o.isType && m.Enum == o.name) && !uses(m.Default) && !slices.ContainsFunc(m.Checks, func(k tables.Check) bool { return uses(k.Expr) }) {
			continue
		}
		if err := d.cascade(cascade, what, "type "+m.Name); err != nil {
			return err
		}
		if err := d.dropType(m.Name, true); err != nil {
			return err
		}
	}
	for _, t := range tables.Mentioning[*tables.Table](d.catalog, o.name) {
		if err := d.dropUsesIn(t.Name, o, what, cascade); err != nil {
			return err
		}
	}
	return nil
}

// dropUsesIn is dropUsers for the parts of one table.
func (d *definer) dropUsesIn(table string, o object, what string, cascade bool) error {
	uses := func(text string) bool { return d.mentionedIn(text, refs.Expression, o) }
	var changes []syntax.Change
	var err error
	drop := func(change, name, dependent string) {
		if err == nil {
			changes = append(changes, syntax.Change{What: change, Column: name, Optional: true, Cascade: true})
			err = d.cascade(cascade, what, dependent)
		}
	}
	t := d.catalog.Tables.Get(table)
	gone := func(name string) bool {
		return slices.ContainsFunc(changes, func(c syntax.Change) bool { return c.What == "drop column" && c.Column == name })
	}
	left := func(text string) bool { return uses(text) && !slices.ContainsFunc(columnsIn(text), gone) }
	for _, c := range t.Columns {
		if o.isType && (c.Enum == o.name || c.Domain == o.name) || uses(c.Computed) {
			drop("drop column", c.Name, "column "+c.Name+" of table "+table)
		} else if uses(c.Default) {
			drop("drop default", c.Name, "default value for column "+c.Name+" of table "+table)
		}
	}
	for _, k := range t.Checks {
		if left(k.Expr) {
			drop("drop constraint", k.Name, "constraint "+k.Name+" on table "+table)
		}
	}
	for _, x := range t.Indexes {
		if err == nil && (left(x.Where) || slices.ContainsFunc(x.Keys, func(k tables.Key) bool { return left(k.Expr) })) {
			if err = d.cascade(cascade, what, "index "+x.Name); err == nil {
				err = d.dropIndex(d.catalog.Tables.Get(table), x.Name)
			}
		}
	}
	if err != nil || changes == nil {
		return err
	}
	return d.alter(&syntax.Alter{Table: syntax.Name{Name: table}, Changes: changes})
}
