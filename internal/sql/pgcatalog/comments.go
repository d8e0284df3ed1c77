package pgcatalog

import (
	"graven/internal/sql/tables"
)

func descriptionRows(c *Catalog) (rows [][]any) {
	add := func(oid int64, table string, column int, comment string) {
		if comment != "" {
			rows = append(rows, []any{oid, knownOIDs[table], int64(column), comment})
		}
	}
	if c.lists(otherParts) {
		for _, n := range c.namespaces() {
			add(n.oid, "pg_namespace", 0, n.comment)
		}
	}
	for _, r := range c.relations() {
		if r.kind == "r" && c.Dumping() {
			r.comment = c.DumpComment(r.table)
		}
		add(r.oid, "pg_class", 0, r.comment)
		for i, comment := range columnComments(r) {
			add(r.oid, "pg_class", i+1, comment)
		}
	}
	for _, k := range c.constraints() {
		add(k.oid, "pg_constraint", 0, k.comment)
	}
	for _, e := range listed(c, c.Enums) {
		add(tables.OID(e.Number), "pg_type", 0, e.Comment)
	}
	for _, d := range listed(c, c.Domains) {
		add(tables.OID(d.Number), "pg_type", 0, d.Comment)
	}
	for _, x := range listed(c, c.Extensions) {
		add(tables.OID(x.Number), "pg_extension", 0, x.Comment)
	}
	return rows
}

func columnComments(r relation) (comments []string) {
	switch {
	case r.view != nil:
		return r.view.ColumnComments
	case r.kind == "r":
		for _, a := range r.table.Columns {
			comments = append(comments, a.Comment)
		}
	}
	return comments
}

// Comment is obj_description. table is the catalogue table that the object is in, or "" for any.
func (c *Catalog) Comment(oid int64, table string) string {
	in := func(name string) bool { return table == "" || table == name }
	if in("pg_class") {
		if r, found := c.relation(oid); found {
			return r.comment
		}
	}
	if in("pg_constraint") {
		if k, found := c.constraint(oid); found {
			return k.comment
		}
	}
	if _, comment, found := c.userType(oid); found && in("pg_type") && oid == ownerOf(oid) {
		return comment
	}
	for _, x := range c.Extensions.All() {
		if tables.OID(x.Number) == oid && in("pg_extension") {
			return x.Comment
		}
	}
	if in("pg_namespace") {
		for _, n := range c.namespaces() {
			if n.oid == oid {
				return n.comment
			}
		}
	}
	return ""
}

// ColumnComment is col_description. Column 0 stands for the relation.
func (c *Catalog) ColumnComment(oid, column int64) string {
	r, _ := c.relation(oid)
	if comments := append([]string{r.comment}, columnComments(r)...); column >= 0 && column < int64(len(comments)) {
		return comments[column]
	}
	return ""
}

// Describe is pg_describe_object for the objects that pg_depend refers to. It returns "" for any other.
func (c *Catalog) Describe(table, oid, column int64) string {
	switch table {
	case knownOIDs["pg_class"]:
		r, found := c.relation(oid)
		if !found {
			return ""
		}
		name, _, _ := c.RelationName(oid)
		text := map[string]string{"r": "table ", "i": "index ", "S": "sequence ", "v": "view "}[r.kind] + name
		if columns := c.columnsOf(r); column > 0 && column <= int64(len(columns)) {
			return "column " + columns[column-1].Name + " of " + text
		}
		return when(column == 0, text)
	case knownOIDs["pg_attrdef"]:
		of := c.Describe(knownOIDs["pg_class"], ownerOf(oid), oid-ownerOf(oid)-1023)
		return when(of != "", "default value for "+of)
	case knownOIDs["pg_rewrite"]:
		of := c.Describe(knownOIDs["pg_class"], oid-1, 0)
		return when(of != "", "rule _RETURN on "+of)
	case knownOIDs["pg_constraint"]:
		k, found := c.constraint(oid)
		return when(found, "constraint "+k.name+when(k.domain == nil, " on "+c.Describe(knownOIDs["pg_class"], ownerOf(oid), 0)))
	case knownOIDs["pg_type"]:
		name, found := c.FormatType(oid, nil)
		return when(found, "type "+name)
	case knownOIDs["pg_namespace"]:
		name, found := c.SchemaName(oid)
		return when(found, "schema "+name)
	case knownOIDs["pg_extension"]:
		for _, x := range c.Extensions.All() {
			if tables.OID(x.Number) == oid {
				return "extension " + x.Name
			}
		}
	case knownOIDs["pg_opclass"]:
		for _, k := range operatorClasses() {
			if k.oid == oid {
				return "operator class " + c.extensionPrefix(k.extension) + k.name + " for access method " + methodNames()[k.method]
			}
		}
	}
	return ""
}
