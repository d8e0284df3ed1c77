package sql

import (
	"cmp"
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// The codes of errors about schemas.
const (
	duplicateSchema = "42P06"
	reservedName    = "42939"
)

func (d *definer) createSchema(st *syntax.CreateSchema) error {
	name := st.Name
	switch {
	case strings.HasPrefix(name, "pg_"):
		e := sqlstate.New(reservedName, "unacceptable schema name %q", name)
		e.Detail = `The prefix "pg_" is reserved for system schemas.`
		return e
	case name == "graven": // frameworks list it in their schema files, because the catalogues do
		return d.session.unless(true, sqlstate.New(reservedName, "the schema name %q is reserved for the ledger's own tables", name))
	case d.catalog.HasSchema(name) || slices.Contains(systemSchemas, name):
		return d.session.unless(st.IfNotExists, sqlstate.New(duplicateSchema, "schema %q already exists", name))
	case name == tables.Public:
		d.counters.NoPublic, d.catalog.NoPublic = false, false
		return d.changed()
	case strings.Contains(name, "."):
		return sqlstate.New(sqlstate.FeatureNotSupported, "the schema name %q is not supported, because it contains a dot", name)
	case d.catalog.HasNamesUnder(name):
		for _, m := range d.members(tables.Public) {
			if strings.HasPrefix(m.name, name+".") {
				return sqlstate.New(sqlstate.FeatureNotSupported, "schema %q cannot be created while %s %q exists in schema public; rename that first", name, m.kind, m.name)
			}
		}
	}
	return d.save(tables.SchemaPrefix, name, &tables.Schema{Number: d.number(name), Name: name})
}

// SplitName returns the schema and the local name of the table or domain that a [sqlstate.Error] names.
func (s *Session) SplitName(name string) (schema, local string) {
	schema, local, dotted := strings.Cut(name, ".")
	if !dotted {
		return tables.Public, name
	}
	// The failed transaction may have taken the schema with it. Otherwise the dot may be part of a name in public.
	if c, err := s.catalogNow(); err == nil && (c.Tables.Get(name) != nil || c.Domains.Get(name) != nil) {
		return c.Split(name)
	}
	return schema, local
}

// member is an object in a schema.
type member struct {
	kind, name string
	number     int64
}

// members returns the objects of a schema, the oldest first. Indexes and the sequences of columns go with their tables.
func (d *definer) members(schema string) (list []member) {
	add := func(kind, name string, number int64) {
		if d.catalog.SchemaOf(name) == schema {
			list = append(list, member{kind, name, number})
		}
	}
	for _, t := range d.catalog.Tables.All() {
		add("table", t.Name, t.Identity())
	}
	for _, v := range d.catalog.Views.All() {
		add("view", v.Name, v.Number)
	}
	for _, q := range d.catalog.Sequences.All() {
		if q.Table == 0 {
			add("sequence", q.Name, q.Number)
		}
	}
	for _, e := range d.catalog.Enums.All() {
		add("type", e.Name, e.Number)
	}
	for _, m := range d.catalog.Domains.All() {
		add("type", m.Name, m.Number)
	}
	for _, x := range d.catalog.Extensions.All() {
		if x.Schema == schema {
			list = append(list, member{"extension", x.Name, x.Number})
		}
	}
	slices.SortFunc(list, func(a, b member) int { return cmp.Compare(a.number, b.number) })
	return list
}

func (d *definer) dropSchema(name string, cascade bool) error {
	if slices.Contains(systemSchemas, name) || name == tables.Temp {
		return sqlstate.New(sqlstate.DependentObjects, "cannot drop schema %s because it is required by the database system", name)
	}
	if err := d.empty(name, cascade); err != nil {
		return err
	}
	if name != tables.Public {
		return d.forget(tables.SchemaPrefix, name)
	}
	d.counters.NoPublic, d.catalog.NoPublic, d.counters.PublicComment, d.counters.V = true, true, nil, max(d.counters.V, 2)
	return d.changed()
}

// empty drops all that is in a schema.
func (d *definer) empty(schema string, cascade bool) error {
	list := d.members(schema)
	for _, m := range list {
		shown := m.name
		if m.kind != "type" && m.kind != "extension" {
			shown = d.session.shownName(d.catalog, m.name)
		}
		if err := d.cascade(cascade, "schema "+schema, m.kind+" "+shown); err != nil {
			return err
		}
	}
	var names []syntax.Name
	for _, m := range list {
		names = append(names, syntax.Name{Name: m.name})
	}
	for _, kind := range []string{"view", "table", "sequence", "type", "extension"} { // each may depend on those after it
		for _, m := range slices.Backward(list) {
			if m.kind != kind {
				continue
			}
			if err := d.dropNamed(kind, m.name, true, names); err != nil {
				return err
			}
		}
	}
	return nil
}

// move runs SET SCHEMA, OWNER TO, and RENAME TO of what is no relation. Objects have no owner, so OWNER TO only checks the name.
func (d *definer) move(st *syntax.Move) error {
	if st.Kind == "schema" {
		return d.moveSchema(st)
	}
	isType := st.Kind == "type" || st.Kind == "domain"
	name := d.session.relationName(d.catalog, st.Name)
	missing := sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", st.Name)
	if isType {
		name = d.session.typeName(d.catalog, st.Name.Schema, st.Name.Name)
		missing = sqlstate.New(sqlstate.UndefinedObject, "type %q does not exist", st.Name)
	}
	if name == "" {
		return d.session.unless(st.IfExists, missing)
	}
	from, local := d.catalog.Split(name)
	if st.To == "" && cmp.Or(st.Schema, from) == from {
		return nil
	}
	schema, err := d.session.creationSchema(d.catalog, cmp.Or(st.Schema, from))
	if err != nil {
		return err
	}
	if schema != from && (schema == tables.Temp || from == tables.Temp) {
		return sqlstate.New(sqlstate.FeatureNotSupported, "cannot move objects into or out of temporary schemas")
	}
	to, err := nameIn(d.catalog, schema, cmp.Or(st.To, local))
	switch {
	case err != nil:
		return err
	case isType:
		return d.renameType(name, to)
	case d.catalog.Tables.Get(name) != nil:
		return d.moveTable(d.catalog.Tables.Get(name), to)
	case d.catalog.IndexOwner(name) != nil:
		return sqlstate.New(sqlstate.WrongObjectType, "cannot change schema of index %q; change the schema of its table", local)
	case d.catalog.Sequences.Get(name) != nil && d.catalog.Sequences.Get(name).Table != 0:
		return sqlstate.New(sqlstate.FeatureNotSupported, "cannot move an owned sequence into another schema")
	}
	return d.renameRelation(&syntax.Rename{Kind: "table", Name: syntax.Name{Name: name}, To: to})
}

// moveTable moves a table to another schema, with its indexes and the sequences of its columns.
func (d *definer) moveTable(t *tables.Table, to string) error {
	for _, x := range t.AllIndexes() {
		if err := d.free(d.catalog.Beside(to, x.Name)); err != nil {
			return err
		}
	}
	for _, q := range d.catalog.SequencesOf(t) {
		if err := d.renameRelation(&syntax.Rename{Kind: "sequence", Name: syntax.Name{Name: q.Name}, To: d.catalog.Beside(to, d.catalog.Local(q.Name))}); err != nil {
			return err
		}
	}
	return d.alter(&syntax.Alter{Table: syntax.Name{Name: t.Name}, Changes: []syntax.Change{{What: "rename", To: to}}})
}

func (d *definer) moveSchema(st *syntax.Move) error {
	name := st.Name.Name
	if err := noSchema(d.catalog, name); err != nil || st.To == "" {
		return err
	}
	if err := d.createSchema(&syntax.CreateSchema{Name: st.To}); err != nil {
		return err
	}
	for _, m := range d.members(name) {
		var err error
		if m.kind == "extension" {
			x := *d.catalog.Extensions.Get(m.name)
			x.Schema = st.To
			err = d.save(tables.ExtensionPrefix, x.Name, &x)
		} else {
			err = d.move(&syntax.Move{Kind: m.kind, Name: syntax.Name{Schema: name, Name: d.catalog.Local(m.name)}, Schema: st.To})
		}
		if err != nil {
			return err
		}
	}
	if old := d.catalog.Schemas.Get(name); old != nil && old.Comment != "" {
		if err := d.comment(&syntax.Comment{Kind: "schema", Name: syntax.Name{Name: st.To}, Text: old.Comment}); err != nil {
			return err
		}
	}
	return d.dropSchema(name, false)
}
