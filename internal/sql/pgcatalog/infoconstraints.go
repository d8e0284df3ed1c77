package pgcatalog

import (
	"fmt"
	"slices"
	"strings"
)

// This file has the rows of information_schema that describe constraints.

func (c *Catalog) constraintFacts(k constraint) facts {
	f := facts{"constraint_type": k.kind, "is_deferrable": yes(k.foreign.Deferrable != ""), "initially_deferred": yes(k.foreign.Deferrable == "deferred"), "enforced": "YES"}
	f["constraint_catalog"], f["constraint_schema"], f["constraint_name"] = c.Database(), c.schemaName(k.owner), k.name
	return f
}

// notNulls returns NOT NULL columns as checks, which is how the standard lists them.
func (c *Catalog) notNulls() (list []constraint) {
	for _, t := range listed(c, c.Tables) {
		for i, a := range t.Columns {
			if a.NotNull {
				name := fmt.Sprintf("%d_%d_%d_not_null", c.namespaceOf(t.Name), TableOID(t), i+1)
				list = append(list, constraint{name: name, kind: check, owner: t.Name, table: t, check: a.Name + " IS NOT NULL"})
			}
		}
	}
	return list
}

func tableConstraintFacts(c *Catalog) (rows []facts) {
	for _, k := range append(c.constraints(), c.notNulls()...) {
		if k.domain == nil {
			f := c.named(c.constraintFacts(k), "table", k.owner)
			f["nulls_distinct"] = orNull(when(k.kind == unique, "YES"))
			rows = append(rows, f)
		}
	}
	return rows
}

func domainConstraintFacts(c *Catalog) (rows []facts) {
	for _, d := range listed(c, c.Domains) {
		for _, k := range domainConstraints(d) {
			rows = append(rows, c.named(c.constraintFacts(k), "domain", d.Name))
		}
	}
	return rows
}

func keyColumnFacts(c *Catalog) (rows []facts) {
	for _, k := range c.constraints() {
		for i, column := range k.table.ColumnNames(k.columns) {
			f := c.named(c.constraintFacts(k), "table", k.owner)
			f["column_name"], f["ordinal_position"] = column, int64(i+1)
			if k.kind == foreignKey {
				f["position_in_unique_constraint"] = int64(slices.Index(k.index.Columns, k.foreign.Refs[i]) + 1)
			}
			rows = append(rows, f)
		}
	}
	return rows
}

// constraintColumnFacts lists the columns of keys and checks, and those that a foreign key refers to.
func constraintColumnFacts(c *Catalog) (rows []facts) {
	for _, k := range c.constraints() {
		t, columns := k.table, k.columns
		switch {
		case k.domain != nil:
		case k.kind == foreignKey:
			t, columns = c.Tables.Get(k.foreign.Table), k.foreign.Refs
		case k.kind == check:
			columns = k.checked()
		}
		for _, column := range t.ColumnNames(columns) {
			f := c.named(c.constraintFacts(k), "table", t.Name)
			f["column_name"] = column
			rows = append(rows, f)
		}
	}
	return rows
}

func constraintTableFacts(c *Catalog) (rows []facts) {
	for _, k := range c.constraints() {
		switch k.kind {
		case foreignKey:
			rows = append(rows, c.named(c.constraintFacts(k), "table", k.foreign.Table))
		case primaryKey, unique:
			rows = append(rows, c.named(c.constraintFacts(k), "table", k.owner))
		}
	}
	return rows
}

func referenceFacts(c *Catalog) (rows []facts) {
	for _, k := range c.constraints() {
		if k.kind != foreignKey {
			continue
		}
		f := c.constraintFacts(k)
		f["match_option"] = map[string]string{"": "NONE", "full": "FULL"}[k.foreign.Match]
		f["update_rule"], f["delete_rule"] = action(k.foreign.OnUpdate), action(k.foreign.OnDelete)
		if k.index.Rule { // A unique index alone is no constraint.
			c.named(f, "unique_constraint", c.Beside(k.foreign.Table, k.index.Name))
		}
		rows = append(rows, f)
	}
	return rows
}

func checkFacts(c *Catalog) (rows []facts) {
	add := func(k constraint, clause string) {
		f := c.constraintFacts(k)
		f["check_clause"] = clause
		rows = append(rows, f)
	}
	for _, k := range c.constraints() {
		if k.kind == check {
			add(k, strings.TrimPrefix(c.constraintDef(k, false), "CHECK "))
		}
	}
	for _, k := range c.notNulls() {
		add(k, k.check)
	}
	return rows
}
