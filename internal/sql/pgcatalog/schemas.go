package pgcatalog

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/tables"
)

// TempSchema is the name under which the catalogues show [tables.Temp].
const TempSchema = "pg_temp_1"

type namespace struct {
	oid, owner    int64
	name, comment string
}

func (c *Catalog) namespaces() []namespace {
	list := []namespace{{catalogOID, UserOID, "pg_catalog", "system catalog schema"}, {schemaOID, UserOID, "information_schema", ""}}
	if !c.NoPublic {
		public := namespace{publicOID, DatabaseOwnerOID, tables.Public, "standard public schema"}
		if c.PublicComment != nil {
			public.comment = *c.PublicComment
		}
		list = append(list, public)
	}
	for _, s := range c.Schemas.Values() {
		list = append(list, namespace{c.schemaOID(s.Name), UserOID, s.Name, s.Comment})
	}
	if c.hasHistories() {
		list = append(list, namespace{historyOID, UserOID, HistorySchema, "histories of tables"})
	}
	if c.HasTemp() {
		list = append(list, namespace{tempOID, UserOID, TempSchema, ""})
	}
	return list
}

// HasTemp reports whether the session has temporary objects.
func (c *Catalog) HasTemp() bool { return c.HasNamesUnder(tables.Temp) }

func (c *Catalog) schemaOID(schema string) int64 {
	switch s := c.Schemas.Get(schema); {
	case schema == tables.Public:
		return publicOID
	case schema == tables.Temp:
		return tempOID
	case s != nil:
		return tables.OID(s.Number)
	}
	return catalogOID
}

// namespaceOf returns the identifier of the schema of a catalogue name.
func (c *Catalog) namespaceOf(name string) int64 { return c.schemaOID(c.SchemaOf(name)) }

// schemaName returns the schema of a catalogue name as the catalogues show it.
func (c *Catalog) schemaName(name string) string {
	if schema := c.SchemaOf(name); schema != tables.Temp {
		return schema
	}
	return TempSchema
}

// spelled returns a catalogue name as SQL spells it, with its schema unless it is visible.
func (c *Catalog) spelled(name string, visible bool) string {
	schema, local := c.Split(name)
	return when(!visible, builtin.QuoteName(schema)+".") + builtin.QuoteName(local)
}

// SchemaOID returns the identifier of a schema.
func (c *Catalog) SchemaOID(name string) (int64, bool) {
	list := c.namespaces()
	if i := slices.IndexFunc(list, func(n namespace) bool { return n.name == name }); i >= 0 {
		return list[i].oid, true
	}
	return 0, false
}

// SchemaName returns the name of the schema with an identifier.
func (c *Catalog) SchemaName(oid int64) (string, bool) {
	list := c.namespaces()
	if i := slices.IndexFunc(list, func(n namespace) bool { return n.oid == oid }); i >= 0 {
		return list[i].name, true
	}
	return "", false
}

func namespaceRows(c *Catalog) (rows [][]any) {
	for _, n := range c.namespaces() {
		rows = append(rows, []any{n.oid, n.name, n.owner, c.ACL(Object{Kind: "schema", Name: n.name})})
	}
	return rows
}

// CurrentSchemas is current_schemas. path lists the existing schemas that search_path names.
func (c *Catalog) CurrentSchemas(path []string, implicit bool) []any {
	if implicit && !slices.Contains(path, "pg_catalog") {
		path = append([]string{"pg_catalog"}, path...)
	}
	if implicit && !slices.Contains(path, tables.Temp) && c.HasTemp() {
		path = append([]string{tables.Temp}, path...)
	}
	list := []any{}
	for _, schema := range path {
		if schema == tables.Temp {
			schema = TempSchema
		}
		list = append(list, schema)
	}
	return list
}
