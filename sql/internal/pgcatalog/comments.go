package pgcatalog

import (
	"graven/sql/internal/tables"
)

func descriptionRows(c *Catalog) (rows [][]any) {
	add := func(oid int64, table string, column int, comment string) {
		if comment != "" {
			rows = append(rows, []any{oid, knownOIDs[table], int64(column), comment})
		}
	}
	for _, n := range c.namespaces() {
		add(n.oid, "pg_namespace", 0, n.comment)
	}
	for _, r := range c.relations() {
		add(r.oid, "pg_class", 0, r.comment)
		for i, comment := range columnComments(r) {
			add(r.oid, "pg_class", i+1, comment)
		}
	}
	for _, k := range c.constraints() {
		add(k.oid, "pg_constraint", 0, k.comment)
	}
	for _, e := range sorted(c.Enums) {
		add(tables.OID(e.Number), "pg_type", 0, e.Comment)
	}
	for _, d := range sorted(c.Domains) {
		add(tables.OID(d.Number), "pg_type", 0, d.Comment)
	}
	for _, x := range sorted(c.Extensions) {
		add(tables.OID(x.Number), "pg_extension", 0, x.Comment)
	}
	return rows
}

func columnComments(r relation) (comments []string) {
	switch r.kind {
	case "v":
		return r.view.ColumnComments
	case "r":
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
	for _, x := range c.Extensions {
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
