package pgcatalog

import (
	"maps"
	"strconv"
	"strings"

	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// This file has the rows of information_schema that describe schemas, relations, columns and types.

func schemaFacts(c *Catalog) (rows []facts) {
	for _, n := range c.namespaces() {
		if n.oid == historyOID { // applications run their migrations in each schema of this view
			continue
		}
		var owner any = c.Owner()
		if n.owner == DatabaseOwnerOID {
			owner = "pg_database_owner"
		}
		rows = append(rows, facts{"catalog_name": c.Database(), "schema_name": n.name, "schema_owner": owner})
	}
	return rows
}

func tableFacts(c *Catalog) (rows []facts) {
	add := func(name, kind string, insertable bool) {
		if c.SchemaOf(name) == tables.Temp {
			kind = "LOCAL TEMPORARY"
		}
		rows = append(rows, c.named(facts{"table_type": kind, "is_insertable_into": yes(insertable), "is_typed": "NO"}, "table", name))
	}
	for _, t := range listed(c, c.Tables) {
		add(t.Name, "BASE TABLE", true)
	}
	for _, v := range listed(c, c.Views) {
		add(v.Name, "VIEW", false)
	}
	for _, r := range append(c.histories(), c.systemRelations()...) {
		add(r.name, map[string]string{"r": "BASE TABLE", "v": "VIEW"}[r.kind], false)
		c.namedRelation(rows[len(rows)-1], r)
	}
	return rows
}

func viewFacts(c *Catalog) (rows []facts) {
	add := func(r relation, definition string) {
		rows = append(rows, c.namedRelation(facts{
			"view_definition": definition, "check_option": "NONE", "is_updatable": "NO", "is_insertable_into": "NO",
			"is_trigger_updatable": "NO", "is_trigger_deletable": "NO", "is_trigger_insertable_into": "NO",
		}, r))
	}
	for _, v := range listed(c, c.Views) {
		add(viewRelation(v), c.ViewDef(tables.OID(v.Number)))
	}
	for _, r := range c.histories() {
		add(r, historyDef(r))
	}
	return rows
}

func viewTableFacts(c *Catalog) (rows []facts) {
	for _, v := range listed(c, c.Views) {
		relations, _ := c.Uses(v.Query, true)
		for _, name := range relations {
			if c.Tables.Get(name) != nil || c.Views.Get(name) != nil {
				rows = append(rows, c.named(c.named(facts{}, "view", v.Name), "table", name))
			}
		}
	}
	return rows
}

// typeFacts describes a type in the columns that several views share.
func (c *Catalog) typeFacts(t types.Type) facts {
	f := facts{"data_type": t.Plain().String(), "udt_catalog": c.Database(), "udt_schema": "pg_catalog", "udt_name": TypeLabel(t)}
	if t.Kind == types.Enum {
		f["data_type"], f["udt_schema"] = "USER-DEFINED", c.schemaName(tables.Join(t.Def.Schema, t.Def.Name))
	}
	if t.Array {
		f["data_type"] = "ARRAY"
	} else {
		maps.Copy(f, sizes(t))
	}
	return f
}

// eachColumn visits the columns of the tables and views among relations. Positions count from 1.
func (c *Catalog) eachColumn(relations []relation, visit func(r relation, position int, a *tables.Column)) {
	for _, r := range relations {
		if r.kind == "r" || r.kind == "v" {
			for i, a := range c.columnsOf(r) {
				visit(r, i+1, &a)
			}
		}
	}
}

func columnFacts(c *Catalog) []facts {
	return c.columnFactsOf(append(c.relations(), c.systemRelations()...))
}

func (c *Catalog) columnFactsOf(relations []relation) (rows []facts) {
	c.eachColumn(relations, func(r relation, position int, a *tables.Column) {
		f, notNull := c.namedRelation(c.typeFacts(a.Typ), r), a.NotNull
		if d := c.Domains.Get(a.Domain); d != nil {
			f, notNull = c.named(f, "domain", d.Name), notNull || d.NotNull
		}
		maps.Copy(f, facts{
			"column_name": a.Name, "ordinal_position": int64(position), "dtd_identifier": strconv.Itoa(position), "is_nullable": yes(!notNull),
			"is_self_referencing": "NO", "is_identity": yes(a.Identity != ""), "identity_cycle": "NO", "is_generated": "NEVER", "is_updatable": yes(r.table != nil),
		})
		switch text := c.storedDefault(a); {
		case a.Computed != "":
			f["is_generated"], f["generation_expression"] = "ALWAYS", c.Spell(text, r.table, false)
		case text != "":
			f["column_default"] = c.Spell(text, r.table, false)
		case a.Identity != "":
			q := c.SequenceOf(r.table, a.Number)
			f["identity_generation"] = strings.ToUpper(a.Identity)
			f["identity_start"], f["identity_increment"], f["identity_minimum"], f["identity_maximum"] = digits(q.Start), digits(q.Increment), digits(q.Min), digits(q.Max)
		}
		rows = append(rows, f)
	})
	return rows
}

func digits(n int64) string { return strconv.FormatInt(n, 10) }

func domainColumnFacts(c *Catalog) (rows []facts) {
	c.eachColumn(c.relations(), func(r relation, _ int, a *tables.Column) {
		if a.Domain != "" {
			rows = append(rows, c.named(c.named(facts{"column_name": a.Name}, "table", r.name), "domain", a.Domain))
		}
	})
	return rows
}

// elementFacts describes the elements of array columns. PostgreSQL gives no lengths or precisions here.
func elementFacts(c *Catalog) (rows []facts) {
	c.eachColumn(c.relations(), func(r relation, position int, a *tables.Column) {
		if !a.Typ.Array || a.Domain != "" {
			return
		}
		f := c.typeFacts(a.Typ.Elem())
		maps.DeleteFunc(f, func(name string, _ any) bool { return name != "data_type" && !strings.HasPrefix(name, "udt_") })
		f["object_type"], f["collection_type_identifier"], f["dtd_identifier"] = "TABLE", strconv.Itoa(position), "a"+strconv.Itoa(position)
		rows = append(rows, c.named(f, "object", r.name))
	})
	return rows
}

func domainFacts(c *Catalog) (rows []facts) {
	for _, d := range listed(c, c.Domains) {
		f := c.named(c.typeFacts(d.Typ), "domain", d.Name)
		f["dtd_identifier"] = "1"
		if d.Default != "" {
			f["domain_default"] = c.Spell(withType(d.Default, d.Typ), nil, false)
		}
		rows = append(rows, f)
	}
	return rows
}

// sequenceFacts leaves out the sequences of identity columns, as the standard requires.
func sequenceFacts(c *Catalog) (rows []facts) {
	for _, q := range listed(c, c.Sequences) {
		if t := c.TableNumbered(q.Table); t != nil && t.ByNumber(q.Column).Identity != "" {
			continue
		}
		f := c.named(c.typeFacts(q.Typ()), "sequence", q.Name)
		f["start_value"], f["increment"], f["minimum_value"], f["maximum_value"], f["cycle_option"] = digits(q.Start), digits(q.Increment), digits(q.Min), digits(q.Max), "NO"
		rows = append(rows, f)
	}
	return rows
}

// TypeSize returns a column of information_schema.columns, such as numeric_scale, for a type and a modifier.
func TypeSize(column string, oid, modifier int64) any {
	t, ok := builtinWith(oid)
	if !ok || t.Array {
		return nil
	}
	return sizes(t.WithModifier(modifier))[column]
}

func collationFacts(c *Catalog) (rows []facts) {
	for _, name := range []string{"default", "C", "POSIX"} {
		rows = append(rows, facts{"collation_catalog": c.Database(), "collation_schema": "pg_catalog", "collation_name": name, "pad_attribute": "NO PAD"})
	}
	return rows
}

func characterSetFacts(c *Catalog) []facts {
	return []facts{{
		"character_set_name": "UTF8", "character_repertoire": "UCS", "form_of_use": "UTF8",
		"default_collate_catalog": c.Database(), "default_collate_schema": "pg_catalog", "default_collate_name": "C",
	}}
}

// sizes are what information_schema tells of how much a type holds.
func sizes(t types.Type) facts {
	number := func(precision, radix int64, scale any) facts {
		return facts{"numeric_precision": precision, "numeric_precision_radix": radix, "numeric_scale": scale}
	}
	switch t.Kind {
	case types.Int2:
		return number(16, 2, int64(0))
	case types.Int4:
		return number(32, 2, int64(0))
	case types.Int8:
		return number(64, 2, int64(0))
	case types.Float4:
		return number(24, 2, nil)
	case types.Float8:
		return number(53, 2, nil)
	case types.Numeric:
		if t.Mod > 0 {
			return number(int64(t.Mod-1)>>16, 10, int64(t.Mod-1)&0xffff)
		}
		return facts{"numeric_precision_radix": int64(10)}
	case types.Varchar, types.Padded:
		if t.Mod > 0 {
			return facts{"character_maximum_length": int64(t.Mod - 1), "character_octet_length": 4 * int64(t.Mod-1)}
		}
		return facts{"character_octet_length": int64(1 << 30)}
	case types.Text:
		return facts{"character_octet_length": int64(1 << 30)}
	case types.Date:
		return facts{"datetime_precision": int64(0)}
	case types.IntervalKind:
		f := facts{"datetime_precision": min(int64(t.Modifier())&0xffff, 6)}
		if t.IntervalFields() != "" {
			f["interval_type"] = strings.ToUpper(strings.TrimPrefix(t.String(), "interval "))
		}
		return f
	case types.Time64, types.Timestamp, types.TimestampTZ:
		if t.Mod > 0 {
			return facts{"datetime_precision": int64(t.Mod - 1)}
		}
		return facts{"datetime_precision": int64(6)}
	}
	return nil
}
