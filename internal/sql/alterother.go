package sql

import (
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// otherChange runs the subcommands of syntax.otherChange, except for ALTER TYPE. Those about PostgreSQL's planner
// and physical storage are checked and have no effect.
func (d *alteration) otherChange(t *tables.Table, column *tables.Column, c syntax.Change) error {
	switch c.What {
	case "set identity":
		if column.Identity == "" {
			return sqlstate.New(sqlstate.NotInState, "column %q of relation %q is not an identity column", column.Name, t.Name)
		}
		if c.Def.Identity != "" {
			column.Identity = c.Def.Identity
		}
		return d.alterSequenceOf(t, column, c.Def.Sequence)
	case "alter constraint":
		return alterConstraint(t, c.Constraint)
	case "adopt index":
		return d.adoptIndex(t, c.To, c.Constraint)
	case "set storage", "set compression":
		if c.To != "plain" && column.Typ.Size() > 0 {
			return sqlstate.New(sqlstate.FeatureNotSupported, "column data type %s can only have storage PLAIN, without compression", column.Typ)
		}
	case "cluster", "replica":
		i := slices.IndexFunc(t.AllIndexes(), func(x tables.Index) bool { return x.Name == c.To })
		if i < 0 {
			return sqlstate.New(sqlstate.UndefinedObject, "index %q for table %q does not exist", c.To, t.Name)
		}
		x := t.AllIndexes()[i]
		if c.What == "replica" && (!x.Unique || slices.ContainsFunc(x.Columns, func(n int) bool { return !t.ByNumber(n).NotNull })) {
			return sqlstate.New(sqlstate.WrongObjectType, "index %q cannot be used as replica identity because it is not unique or has a nullable column", c.To)
		}
	case "disable triggers":
		if links := d.foreignKeys(t); len(links) > 0 {
			e := sqlstate.New(sqlstate.FeatureNotSupported, "DISABLE TRIGGER ALL is not supported for table %q, because it would turn off foreign key %q", t.Name, links[0].key.Name)
			e.Hint = "Make the foreign key DEFERRABLE, or drop it and add it again after loading."
			return e
		}
	}
	return nil
}

// alterSequenceOf changes the sequence of an identity column.
func (d *definer) alterSequenceOf(t *tables.Table, column *tables.Column, o syntax.Sequenced) error {
	if o == (syntax.Sequenced{}) {
		return nil
	}
	q := d.catalog.SequenceOf(t, column.Number)
	if q == nil {
		return sqlstate.New(sqlstate.DataCorrupted, "identity column %q of table %q has no sequence", column.Name, t.Name)
	}
	return d.sequence(&syntax.Sequence{Name: syntax.Name{Name: q.Name}, Alter: true, Sequenced: o})
}

// alterConstraint changes when a foreign key is checked.
func alterConstraint(t *tables.Table, k *syntax.Constraint) error {
	i := slices.IndexFunc(t.Foreign, func(f tables.ForeignKey) bool { return f.Name == k.Name })
	switch {
	case i >= 0:
		t.Foreign[i].Deferrable = k.Deferrable
		return nil
	case t.HasRule(k.Name):
		return sqlstate.New(sqlstate.WrongObjectType, "constraint %q of relation %q is not a foreign key constraint", k.Name, t.Name)
	}
	return sqlstate.New(sqlstate.UndefinedObject, "constraint %q of relation %q does not exist", k.Name, t.Name)
}

// adoptIndex turns a unique index into a UNIQUE or PRIMARY KEY constraint.
func (d *alteration) adoptIndex(t *tables.Table, index string, k *syntax.Constraint) error {
	i := slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Name == index && !t.Hides(x) })
	switch owner := d.catalog.IndexOwner(d.catalog.Beside(t.Name, index)); {
	case t.PrimaryName == index, i >= 0 && t.Indexes[i].Rule:
		return sqlstate.New(sqlstate.NotInState, "index %q is already associated with a constraint", index)
	case i < 0 && owner != nil:
		return sqlstate.New(sqlstate.NotInState, "index %q does not belong to table %q", index, t.Name)
	case i < 0:
		return sqlstate.New(sqlstate.UndefinedObject, "index %q does not exist", index)
	}
	x, name := &t.Indexes[i], k.Name
	if name == "" {
		name = index
	}
	switch {
	case x.Building:
		return sqlstate.New(sqlstate.NotInState, "index %q is not valid", index)
	case !x.Unique:
		return sqlstate.New(sqlstate.WrongObjectType, "%q is not a unique index", index)
	case x.Computed() || slices.ContainsFunc(x.Keys, func(k tables.Key) bool { return k.Order != "" || k.Class != "" }):
		return sqlstate.New(sqlstate.WrongObjectType, "index %q is partial, contains expressions or does not have default sorting behavior", index)
	case name != index:
		d.session.tell("NOTICE", sqlstate.New(sqlstate.Success, "ALTER TABLE / ADD CONSTRAINT USING INDEX will rename index %q to %q", index, name))
	}
	switch {
	case k.Kind == "primary" && t.Primary != nil:
		return sqlstate.New(sqlstate.BadTableDefinition, "multiple primary keys for table %q are not allowed", t.Name)
	case name != index && d.catalog.HasRelation(d.catalog.Beside(t.Name, name)) && (t.HasIndex(name) || !d.was.HasIndex(name)):
		return exists(name)
	case t.HasRule(name):
		return sqlstate.New(sqlstate.DuplicateObject, "constraint %q for relation %q already exists", name, t.Name)
	}
	if k.Kind == "unique" {
		x.Name, x.Rule = name, true
		return nil
	}
	t.Primary, t.PrimaryName = x.Columns, name
	for _, n := range t.Primary {
		t.ByNumber(n).NotNull = true
	}
	t.Indexes = slices.Delete(t.Indexes, i, i+1)
	return nil
}
