package sql

import (
	"cmp"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/leftout"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// naming is how a session resolves names that have no schema.
type naming struct {
	setting string      // the value of search_path that path was parsed from
	path    tables.Path // nil until the first use
	stored  int         // above 0 while text from the catalogue is bound
}

// storedPath is the search path of text in the catalogue, which names everything outside public with its schema.
var storedPath = tables.Path{tables.Public, tables.Temp}

// path returns the search path in force, including schemas that do not exist.
func (s *Session) path() tables.Path {
	n := &s.naming
	if n.stored > 0 {
		return storedPath
	}
	if setting := s.settings["search_path"]; n.path == nil || setting != n.setting {
		n.setting = setting
		n.path, _ = tables.ParsePath(setting, s.actor) // SET has checked it
	}
	return n.path
}

// storedNames resolves names as text in the catalogue means them, until the returned function is called.
func (s *Session) storedNames() (end func()) {
	s.naming.stored++
	return func() { s.naming.stored-- }
}

// systemSchemas exist in every database and cannot be written.
var systemSchemas = []string{"pg_catalog", "information_schema", "graven"}

// searchPath returns the schemas of the search path that exist.
func (s *Session) searchPath(c *tables.Catalog) []string {
	return slices.DeleteFunc(slices.Clone(s.path()), func(name string) bool {
		return !c.HasSchema(name) && (name == "graven" || !slices.Contains(systemSchemas, name))
	})
}

// relationName returns the catalogue name of the table, view, sequence or index that a name means, or "".
func (s *Session) relationName(c *tables.Catalog, n syntax.Name) string {
	if s.otherDatabase(n) != nil {
		return ""
	}
	return c.Find(s.path(), n.Schema, n.Name, c.HasRelation)
}

// relationNamed is relationName for a text such as 'books."Orders"'.
func (s *Session) relationNamed(c *tables.Catalog, text string) string {
	n, err := syntax.ParseName(text)
	if err != nil {
		return ""
	}
	return s.relationName(c, n)
}

// typeName returns the catalogue name of the enum or domain that a name means, or "".
func (s *Session) typeName(c *tables.Catalog, schema, name string) string {
	return c.Find(s.path(), schema, name, c.HasType)
}

// relationVisible reports whether a relation is found without its schema.
func (s *Session) relationVisible(c *tables.Catalog, name string) bool {
	return s.relationName(c, syntax.Name{Name: c.Local(name)}) == name
}

// typeVisible reports whether an enum or a domain is found without its schema.
func (s *Session) typeVisible(c *tables.Catalog, name string) bool {
	return s.typeName(c, "", c.Local(name)) == name
}

// shownName spells a relation's name for this session, with its schema only if the search path does not find it.
func (s *Session) shownName(c *tables.Catalog, name string) string {
	schema, local := c.Split(name)
	if s.relationVisible(c, name) {
		return builtin.QuoteName(local)
	}
	return builtin.QuoteName(schema) + "." + builtin.QuoteName(local)
}

// quotedName spells a catalogue name as stored text has it.
func quotedName(c *tables.Catalog, name string) string {
	schema, local := c.Split(name)
	if schema == tables.Public {
		return builtin.QuoteName(local)
	}
	return builtin.QuoteName(schema) + "." + builtin.QuoteName(local)
}

// noSchema returns the error for a schema that does not exist, or nil if it does or none is named.
func noSchema(c *tables.Catalog, schema string) error {
	if schema == "" || c.HasSchema(tables.TempAlias(schema)) || slices.Contains(systemSchemas, schema) {
		return nil
	}
	return sqlstate.New(sqlstate.NoSchema, "schema %q does not exist", schema)
}

// creationSchema returns the schema that a new object goes into. named is the one that the statement names, if any.
func (s *Session) creationSchema(c *tables.Catalog, named string) (string, error) {
	if named == "" {
		path := s.searchPath(c)
		if len(path) == 0 {
			return "", sqlstate.New(sqlstate.NoSchema, "no schema has been selected to create in")
		}
		named = path[0]
	}
	if !c.HasSchema(named) && slices.Contains(systemSchemas, named) {
		return "", sqlstate.New(sqlstate.InsufficientPrivilege, "schema %q cannot be written", named)
	}
	return tables.TempAlias(named), noSchema(c, named)
}

// newName returns the catalogue name that a new object gets.
func (s *Session) newName(c *tables.Catalog, n syntax.Name) (string, error) {
	schema, err := s.creationSchema(c, n.Schema)
	if err = cmp.Or(s.otherDatabase(n), err); err != nil {
		return "", err
	}
	return nameIn(c, schema, n.Name)
}

// nameIn is tables.Join, but refuses a name in public that would be taken for one in another schema.
func nameIn(c *tables.Catalog, schema, local string) (string, error) {
	name := tables.Join(schema, local)
	if other := c.SchemaOf(name); other != schema {
		return "", sqlstate.New(sqlstate.FeatureNotSupported, "the name %q cannot be used in schema public, because there is a schema %q", local, other)
	}
	return name, nil
}

// userType resolves a type that a statement names. For a domain it returns the base type and the domain.
func (s *Session) userType(c *tables.Catalog, t types.Type) (types.Type, *tables.Domain, error) {
	if t.Kind != types.Unresolved {
		return t, nil, nil
	}
	if err := noSchema(c, t.Def.Schema); err != nil {
		return t, nil, err
	}
	name := s.typeName(c, t.Def.Schema, t.Def.Name)
	switch e, d := c.Enums.Get(name), c.Domains.Get(name); {
	case e != nil && t.Array:
		return types.ArrayOf(e.Typ), nil, nil
	case e != nil:
		return e.Typ, nil, nil
	case d != nil && t.Array:
		return t, nil, sqlstate.New(sqlstate.FeatureNotSupported, "an array of the domain %s is not supported", name)
	case d != nil:
		return d.Typ, d, nil
	}
	err := sqlstate.New(sqlstate.UndefinedObject, "type %q does not exist", syntax.Name{Schema: t.Def.Schema, Name: t.Def.Name})
	if t.Def.Name == "blob" {
		err.Hint = "The type for bytes is bytea."
	} else if leftout.IsTextSearch(t.Def.Name) {
		err.Hint = leftout.TextSearchHint
	}
	return t, nil, err
}

// readName returns the catalogue name that a name after FROM means, or "". For the history or the difference of
// a table, that is the table's name with the suffix, and past is true.
func (s *Session) readName(c *tables.Catalog, n syntax.Name, suffix string) (name string, past bool) {
	if name := s.relationName(c, n); name != "" && suffix != "_diff" {
		return name, false
	}
	local, ok := strings.CutSuffix(n.Name, suffix)
	if !ok {
		return "", false
	}
	of := syntax.Name{Schema: n.Schema, Name: local}
	if n.Schema == "graven" {
		of.Schema = ""
	}
	if name = s.relationName(c, of); name == "" && n.Schema == "graven" {
		name = local // graven."books.orders_history" finds a table outside the search path
	}
	if t := c.Tables.Get(name); t == nil || t.Temporary() {
		return "", false
	}
	return name + suffix, true
}

// catalogRef returns a reference that has the catalogue name of what f means in place of f's name, or nil.
func (b *planner) catalogRef(f *syntax.TableRef, c *tables.Catalog) *syntax.TableRef {
	name, past := b.session.readName(c, f.Name, "_history")
	if name == "" {
		return nil
	}
	ref := *f
	ref.Name.Schema, ref.Name.Name = "", name
	if past {
		ref.Name.Schema = "graven"
	}
	return &ref
}

// otherDatabase refuses a relation's name that begins with another database.
func (s *Session) otherDatabase(n syntax.Name) error {
	if n.Outer == "" || s.databaseNamed(n.Outer) == s.db.opts.Name {
		return nil
	}
	return sqlstate.New(sqlstate.FeatureNotSupported, "cross-database references are not implemented: %q", n.Outer+"."+n.String())
}
