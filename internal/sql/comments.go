package sql

import (
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// comment runs COMMENT ON. A comment is a member of its object's definition, so it follows renames and has a history.
func (d *definer) comment(st *syntax.Comment) error {
	c := d.catalog
	switch name := st.Name.Name; st.Kind {
	case "schema":
		if name == tables.Public && !c.NoPublic {
			d.counters.PublicComment, d.counters.V = &st.Text, max(d.counters.V, 2)
			return d.changed()
		}
		if c.Schemas.Get(name) == nil {
			return sqlstate.New(sqlstate.NoSchema, "schema %q does not exist", name)
		}
		own := *c.Schemas.Get(name)
		own.Comment = st.Text
		return d.save(tables.SchemaPrefix, name, &own)
	case "extension":
		if name == plpgsql { // dumps repeat its standard comment
			return nil
		}
		if c.Extensions.Get(name) == nil {
			return sqlstate.New(sqlstate.UndefinedObject, "extension %q does not exist", name)
		}
		own := *c.Extensions.Get(name)
		own.Comment = st.Text
		return d.save(tables.ExtensionPrefix, name, &own)
	case "type", "domain":
		return d.commentType(st)
	}
	r := &resolver{session: d.session, catalog: c}
	n := st.Name
	if r.existing(&n, false); r.err != nil {
		return r.err
	}
	return d.commentRelation(st, n.Name)
}

func (d *definer) commentType(st *syntax.Comment) error {
	t, domain, err := d.session.userType(d.catalog, syntax.UserType(st.Name))
	switch {
	case err != nil:
		return err
	case domain != nil:
		own := cloneDomain(domain)
		own.Comment = st.Text
		return d.save(tables.DomainPrefix, own.Name, own)
	case st.Kind == "domain":
		return sqlstate.New(sqlstate.WrongObjectType, "%q is not a domain", st.Name)
	}
	own := *d.catalog.Enums.Get(tables.Join(t.Def.Schema, t.Def.Name))
	own.Comment = st.Text
	return d.saveEnum(own)
}

func (d *definer) commentRelation(st *syntax.Comment, name string) error {
	c := d.catalog
	switch t, v, q := c.Tables.Get(name), c.Views.Get(name), c.Sequences.Get(name); {
	case t != nil && (st.Kind == "table" || st.Part != ""):
		return d.commentIn(t, st.Kind, st.Part, st.Text)
	case st.Kind == "index" && c.IndexOwner(name) != nil:
		return d.commentIn(c.IndexOwner(name), "index", c.Local(name), st.Text)
	case q != nil && st.Kind == "sequence":
		own := *q
		own.Comment = st.Text
		return d.save(tables.SequencePrefix, name, &own)
	case v != nil && st.Kind == "view":
		own := *v
		own.Comment = st.Text
		return d.save(tables.ViewPrefix, name, &own)
	case v != nil && st.Kind == "column":
		columns := d.session.viewColumns(c, v)
		i := slices.IndexFunc(columns, func(a *bind.Attribute) bool { return a.Name == st.Part })
		if i < 0 {
			return sqlstate.New(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", st.Part, name)
		}
		own := *v
		own.ColumnComments = make([]string, len(columns))
		copy(own.ColumnComments, v.ColumnComments)
		own.ColumnComments[i] = st.Text
		return d.save(tables.ViewPrefix, name, &own)
	}
	return sqlstate.New(sqlstate.WrongObjectType, "%q is not a relation on which COMMENT ON %s can be used", name, st.Kind)
}

// commentIn sets the comment of a table, or of its column, index or constraint that is called part.
func (d *definer) commentIn(old *tables.Table, kind, part, text string) error {
	t := old.Clone()
	place := commentOf(t, kind, part)
	switch {
	case place != nil:
		*place = text
		return d.save(tables.TablePrefix, t.Name, t)
	case kind == "column":
		return sqlstate.New(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", part, t.Name)
	}
	return sqlstate.New(sqlstate.UndefinedObject, "constraint %q for table %q does not exist", part, t.Name)
}

// commentOf returns where a table's definition holds a comment, or nil if it has no such part.
func commentOf(t *tables.Table, kind, part string) *string {
	index := slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Name == part && (x.Rule || kind == "index") })
	check := slices.IndexFunc(t.Checks, func(k tables.Check) bool { return k.Name == part })
	foreign := slices.IndexFunc(t.Foreign, func(f tables.ForeignKey) bool { return f.Name == part })
	switch {
	case kind == "table":
		return &t.Comment
	case kind == "column" && t.Column(part) != nil:
		return &t.Column(part).Comment
	case kind == "column":
		return nil
	case kind == "index" && part == t.PrimaryName:
		return &t.PrimaryIndexComment
	case part == t.PrimaryName:
		return &t.PrimaryComment
	case kind == "index":
		return &t.Indexes[index].Comment
	case index >= 0:
		return &t.Indexes[index].RuleComment
	case check >= 0:
		return &t.Checks[check].Comment
	case foreign >= 0:
		return &t.Foreign[foreign].Comment
	}
	return nil
}
