package pgcatalog

import "graven/internal/sql/tables"

// Object is something that users have privileges on.
type Object struct {
	// Kind is "table" for any relation but a sequence. Other kinds are named as in has_schema_privilege and its like.
	Kind string
	// Name is the name that grants refer to. A history and an index have that of their table, and a system table has none.
	Name string
	// Schema and Local are the name under which the catalogues show a relation.
	Schema, Local string
	// ReadOnly says that nobody can change the relation.
	ReadOnly bool

	relation relation
}

func (c *Catalog) objectOf(r relation) Object {
	o := Object{Kind: "table", Name: r.name, Schema: c.schemaName(r.name), Local: c.Local(r.name), relation: r}
	switch {
	case r.system != nil:
		o.Name, o.Schema, o.ReadOnly = "", r.system.Schema, true
	case r.history != nil:
		o.Name, o.Schema, o.Local, o.ReadOnly = r.history.Name, HistorySchema, r.name, true
	case r.index != nil:
		o.Name = r.table.Name
	case r.kind == "S":
		o.Kind = "sequence"
	}
	return o
}

// Object returns the relation with an identifier.
func (c *Catalog) Object(oid int64) (Object, bool) {
	if t := systemTableWith(oid); t != nil {
		return c.objectOf(relation{name: t.Name, system: t}), true
	}
	r, found := c.relation(oid)
	return c.objectOf(r), found
}

// Objects returns the tables, sequences, views and histories.
func (c *Catalog) Objects() (list []Object) {
	for _, r := range append(c.relations(), c.histories()...) {
		if r.index == nil {
			list = append(list, c.objectOf(r))
		}
	}
	return list
}

// ColumnNames returns the names of a relation's columns.
func (c *Catalog) ColumnNames(o Object) (names []string) {
	for _, a := range c.columnsOf(o.relation) {
		names = append(names, a.Name)
	}
	return names
}

// Storage returns the table that the object is, or an index and its table. Both are nil for other objects.
func (o Object) Storage() (*tables.Table, *tables.Index) { return o.relation.table, o.relation.index }

// Lookup finds a name or an identifier in a system table whose first two columns are those, and returns the name.
func (c *Catalog) Lookup(table string, key any) (name string, found bool) {
	for _, row := range Tables()[table].rows(c) {
		if key == row[0] || key == row[1] {
			name, _ = row[1].(string)
			return name, true
		}
	}
	return "", false
}

// IsVisible is pg_function_is_visible and its like, for an object in a system table.
func (c *Catalog) IsVisible(table string, oid int64) (visible, found bool) {
	if table == "pg_proc" {
		return true, FunctionName(oid) != ""
	}
	for k := range c.installedClasses() {
		if k.oid == oid && (table == "pg_opclass" || table == "pg_opfamily") {
			return c.extensionPrefix(k.extension) == "", true
		}
	}
	_, found = c.Lookup(table, oid)
	return true, found
}
