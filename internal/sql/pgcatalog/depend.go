package pgcatalog

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// pg_dump orders its output by pg_depend and pg_rewrite. Frameworks use pg_depend to find the sequence of a column.

// object is a row of a catalogue table, or a column of one in pg_class.
type object struct {
	table  string
	oid    int64
	column int
}

// dependencies collects the rows of pg_depend.
type dependencies struct {
	*Catalog
	rows [][]any
}

// add records that one object depends on another. how is pg_depend.deptype.
func (d *dependencies) add(of, on object, how string) {
	d.rows = append(d.rows, []any{knownOIDs[of.table], of.oid, int64(of.column), knownOIDs[on.table], on.oid, int64(on.column), how})
}

func (d *dependencies) onSchema(of object, name string) {
	d.add(of, object{"pg_namespace", d.namespaceOf(name), 0}, "n")
}

func (d *dependencies) onType(of object, name string) {
	if oid, found := d.UserTypeOID(name); found {
		d.add(of, object{"pg_type", oid, 0}, "n")
	}
}

// onNames records the relations and types that a stored expression or query names.
func (d *dependencies) onNames(of object, text string, isQuery bool) {
	relations, types := d.Uses(text, isQuery)
	for _, name := range relations {
		if oid, found := RelationOID(d.Catalog.Catalog, name); found && oid != ownerOf(of.oid) {
			d.add(of, object{"pg_class", oid, 0}, "n")
		}
	}
	for _, name := range types {
		d.onType(of, name)
	}
}

func dependRows(c *Catalog) [][]any {
	d := &dependencies{Catalog: c}
	for _, q := range listed(c, c.Sequences) {
		sequence := object{"pg_class", tables.OID(q.Number), 0}
		d.onSchema(sequence, q.Name)
		if t := c.TableNumbered(q.Table); t != nil {
			how := "a"
			if t.ByNumber(q.Column).Identity != "" {
				how = "i"
			}
			d.add(sequence, object{"pg_class", TableOID(t), t.Place(q.Column) + 1}, how)
		}
	}
	for _, t := range listed(c, c.Tables) {
		d.table(t)
	}
	for _, v := range listed(c, c.Views) {
		d.view(v)
	}
	for _, e := range listed(c, c.Enums) {
		d.userType(e.Name, e.Number)
	}
	for _, domain := range listed(c, c.Domains) {
		typ := d.userType(domain.Name, domain.Number)
		d.onType(typ, domain.Enum)
		if domain.Default != "" {
			d.onNames(typ, domain.Default, false)
		}
	}
	for _, x := range listed(c, c.Extensions) {
		extension := object{"pg_extension", tables.OID(x.Number), 0}
		d.add(extension, object{"pg_namespace", c.schemaOID(x.Schema), 0}, "n")
		for _, k := range operatorClasses() {
			if k.extension == x.Name {
				d.add(object{"pg_opclass", k.oid, 0}, extension, "e")
				d.add(object{"pg_opfamily", k.oid, 0}, extension, "e")
			}
		}
	}
	return d.rows
}

func (d *dependencies) userType(name string, number int64) object {
	typ := object{"pg_type", tables.OID(number), 0}
	d.onSchema(typ, name)
	d.add(object{"pg_type", typ.oid + 1, 0}, typ, "i")
	return typ
}

func (d *dependencies) table(t *tables.Table) {
	d.onSchema(object{"pg_class", TableOID(t), 0}, t.Name)
	for i, a := range t.Columns {
		column := object{"pg_class", TableOID(t), i + 1}
		if a.Domain != "" {
			d.onType(column, a.Domain)
		} else {
			d.onType(column, a.Enum)
		}
		if text := d.storedDefault(&a); text != "" {
			def := object{"pg_attrdef", defaultOID(t, i), 0}
			d.add(def, column, "a")
			d.onNames(def, a.Default+a.Computed, false)
		}
	}
	for _, k := range d.tableConstraints(t) {
		if k.kind == foreignKey { // clients find the key that it refers to by this row
			d.add(object{"pg_constraint", k.oid, 0}, object{"pg_class", indexOID(d.Tables.Get(k.foreign.Table), k.index.Number), 0}, "n")
		}
	}
}

func (d *dependencies) view(v *tables.ViewDef) {
	view, rule := object{"pg_class", tables.OID(v.Number), 0}, object{"pg_rewrite", tables.OID(v.Number) + 1, 0}
	d.onSchema(view, v.Name)
	d.add(rule, view, "i")
	d.onNames(rule, v.Query, true)
	for _, t := range d.groupedTables(v) {
		// The query may group by the primary key alone, which PostgreSQL accepts only after the key exists.
		d.add(rule, object{"pg_constraint", partOID(TableOID(t), 0), 0}, "n")
	}
}

// groupedTables returns the tables with a primary key in the FROM of a SELECT with GROUP BY.
func (c *Catalog) groupedTables(v *tables.ViewDef) (list []*tables.Table) {
	parsed, err := syntax.Parse(v.Query)
	if err != nil || len(parsed) != 1 {
		return nil
	}
	collect := func(x any) bool {
		if ref, is := x.(*syntax.TableRef); is {
			if t := c.Tables.Get(tables.Join(ref.Name.Schema, ref.Name.Name)); t != nil && len(t.Primary) > 0 && !slices.Contains(list, t) {
				list = append(list, t)
			}
		}
		return true
	}
	syntax.Walk(parsed[0].Statement, func(x any) bool {
		if s, is := x.(*syntax.Select); is && s.Group != nil {
			for _, f := range s.From {
				syntax.Walk(f, collect)
			}
		}
		return true
	})
	return list
}

func rewriteRows(c *Catalog) (rows [][]any) {
	for _, v := range listed(c, c.Views) {
		rows = append(rows, []any{tables.OID(v.Number) + 1, "_RETURN", tables.OID(v.Number), "1", "O", true})
	}
	for _, t := range listed(c, c.Tables) {
		if marks := t.Marks(); marks != nil && c.Dumping() {
			rows = append(rows, []any{TableOID(t) + 1, marks[0], TableOID(t), "4", "O", false})
		}
	}
	return rows
}

// RuleDef is pg_get_ruledef. It returns "" if there is no such rule.
//
// pg_dump writes a table's options before its rows and its primary key, which an append-only table could not take any
// more. It writes rules after both. So pg_dump is shown the marks of a table as a rule, whose definition sets them.
func (c *Catalog) RuleDef(oid int64) string {
	if r, _ := c.relation(oid - 1); r.view != nil {
		return `CREATE RULE "_RETURN" AS ON SELECT TO ` + c.spelled(r.name, false) + " DO INSTEAD " + c.ViewDef(r.oid)
	}
	for _, t := range c.Tables.All() {
		if marks := t.Marks(); marks != nil && TableOID(t)+1 == oid {
			schema, local := c.Split(t.Name)
			return "ALTER TABLE ONLY " + builtin.QuoteName(schema) + "." + builtin.QuoteName(local) + " SET (" + strings.Join(marks, " = on, ") + " = on);"
		}
	}
	return ""
}
