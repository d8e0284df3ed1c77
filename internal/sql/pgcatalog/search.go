package pgcatalog

import (
	"fmt"
	"slices"
	"strings"

	"graven/internal/sql/tables"
)

// This file finds the parts of a system table that can have a value in a column.

// Limit compares a column with a value, which is an int64 or a string as the column's type requires.
type Limit struct {
	Column int
	Op     string // =, <, <=, > or >=
	Value  any
}

// division says which parts have rows in a table, and by which columns they are found.
type division struct {
	kinds partKinds
	keys  keys
}

type keys map[string]keyKind

// keyKind says how the value of a column leads to the parts that may have it.
type keyKind int

const (
	notAKey        keyKind = iota
	uniqueOID              // the identifier of the row's own object
	ownerOID               // an identifier that belongs to the row's part
	optionalOID            // the same, or 0 in any part
	referredOID            // the same, or one that belongs to a table to which the row's part has a foreign key
	dependedOID            // pg_depend.refobjid
	relationName           // the name of the part, or of one of its indexes
	referredName           // the same, or that of a table to which the part has a foreign key
	constraintName         // the name of one of the part's constraints
)

// divisionOf returns the zero division for a table that is small, or that clients read only as a whole.
func divisionOf(table string) division {
	const (
		relations   = tableParts | sequenceParts | viewParts
		userTypes   = enumParts | domainParts
		constrained = tableParts | domainParts
	)
	switch table {
	case "pg_class":
		return division{relations | historyParts | systemParts, keys{"oid": uniqueOID, "relname": relationName}}
	case "pg_attribute":
		return division{relations | historyParts | systemParts, keys{"attrelid": ownerOID}}
	case "pg_attrdef":
		return division{tableParts, keys{"oid": uniqueOID, "adrelid": ownerOID}}
	case "pg_index":
		return division{tableParts, keys{"indexrelid": uniqueOID, "indrelid": ownerOID}}
	case "pg_constraint":
		return division{constrained, keys{
			"oid": uniqueOID, "conname": constraintName, "conrelid": optionalOID, "contypid": optionalOID, "confrelid": referredOID, "conindid": referredOID,
		}}
	case "pg_type":
		return division{userTypes | otherParts, keys{"oid": uniqueOID}}
	case "pg_enum":
		return division{enumParts, keys{"enumtypid": ownerOID}}
	case "pg_sequence":
		return division{sequenceParts, keys{"seqrelid": uniqueOID}}
	case "pg_rewrite":
		return division{tableParts | viewParts, keys{"oid": uniqueOID, "ev_class": ownerOID}}
	case "pg_description":
		return division{relations | userTypes | extensionParts | otherParts, keys{"objoid": ownerOID}}
	case "pg_depend":
		return division{relations | userTypes | extensionParts, keys{"objid": ownerOID, "refobjid": dependedOID}}
	case "pg_tables":
		return division{tableParts, keys{"tablename": relationName}}
	case "pg_views":
		return division{viewParts | historyParts, keys{"viewname": relationName}}
	case "pg_indexes":
		return division{tableParts, keys{"tablename": relationName, "indexname": relationName}}
	case "tables", "columns", "column_udt_usage":
		return division{tableParts | viewParts | historyParts | systemParts, keys{"table_name": relationName}}
	case "views":
		return division{viewParts | historyParts, keys{"table_name": relationName}}
	case "table_constraints", "key_column_usage":
		return division{tableParts, keys{"table_name": relationName, "constraint_name": constraintName}}
	case "constraint_column_usage", "constraint_table_usage":
		return division{constrained, keys{"table_name": referredName, "constraint_name": constraintName}}
	case "referential_constraints", "check_constraints":
		return division{constrained, keys{"constraint_name": constraintName}}
	}
	return division{}
}

func (t *Table) keyAt(column int) keyKind { return t.keys[t.Columns[column].Name] }

// TakesRange reports whether a lower and an upper bound on a column narrow the parts. Clients look for names by patterns.
func (t *Table) TakesRange(column int) bool { return t.keyAt(column) == relationName }

// PartsWithin returns the parts that can have rows within all limits, and perhaps some others, or some twice. found is
// false if the limits do not narrow the parts.
func (t *Table) PartsWithin(c *Catalog, limits []Limit) (parts []Part, found bool) {
	// The kinds of keys that find few parts come first.
	for kind := uniqueOID; kind <= constraintName && !found; kind++ {
		for _, l := range limits {
			if !found && l.Op == "=" && t.keyAt(l.Column) == kind {
				parts, found = c.partsWith(kind, l.Value)
			}
		}
	}
	if !found {
		var from, to Limit
		if from, to, found = t.rangeIn(limits); found {
			parts = c.partsNamed(from.Value.(string), to.Value.(string))
		}
	}
	return slices.DeleteFunc(parts, func(p Part) bool { return p.kind&t.kinds == 0 }), found
}

// rangeIn returns a lower and an upper bound on one column.
func (t *Table) rangeIn(limits []Limit) (from, to Limit, found bool) {
	for _, from := range limits {
		for _, to := range limits {
			if from.Op[0] == '>' && to.Op[0] == '<' && from.Column == to.Column && t.TakesRange(from.Column) {
				return from, to, true
			}
		}
	}
	return from, to, false
}

// ExcludesHistories reports whether limits ask for another schema than that of the histories.
func (t *Table) ExcludesHistories(limits []Limit) bool {
	return slices.ContainsFunc(limits, func(l Limit) bool {
		return l.Op == "=" && t.Columns[l.Column].Name == "table_schema" && l.Value != HistorySchema
	})
}

func (c *Catalog) partsWith(kind keyKind, value any) (parts []Part, found bool) {
	name, _ := value.(string)
	oid, _ := value.(int64)
	switch kind {
	case relationName:
		return c.partsNamed(name, name), true
	case referredName:
		return c.withReferring(c.partsNamed(name, name)), true
	case constraintName:
		return append(c.partsNamed(name, name), c.partsWithNotNull(name)...), true
	case optionalOID:
		return c.partsOwning(oid), oid != 0
	case referredOID:
		return c.withReferring(c.partsOwning(oid)), oid != 0
	case dependedOID:
		return c.partsDependingOn(oid)
	}
	return c.partsOwning(oid), true
}

func (c *Catalog) partsOwning(oid int64) []Part {
	if t := c.tableOwning(oid); t != nil && oid == HistoryOID(t) {
		return []Part{{historyParts, t}, partOf(t)} // A table with over 1,000 constraints reaches that identifier.
	} else if t != nil {
		return []Part{partOf(t)}
	}
	if doc := definitionWith[any](c, ownerOf(oid)); doc != nil {
		return []Part{partOf(doc)}
	}
	// The operator classes of extensions have fixed identifiers.
	parts := append(partsOf(c.Extensions.Values()), Part{kind: otherParts})
	if t := systemTableWith(oid); t != nil {
		parts = append(parts, partOf(t))
	}
	return parts
}

// partsNamed finds parts by a name from one text to another, both included.
func (c *Catalog) partsNamed(from, to string) (parts []Part) {
	within := func(name string) bool { return from <= name && name <= to }
	for _, doc := range c.NamedBetween(from, to) {
		parts = append(parts, partOf(doc))
		if t, is := doc.(*tables.Table); is && within(historyRelation(t).name) {
			parts = append(parts, Part{historyParts, t})
		}
	}
	var system []*Table
	for name, t := range Tables() {
		if within(name) {
			system = append(system, t)
		}
	}
	slices.SortFunc(system, func(a, b *Table) int { return strings.Compare(a.Name, b.Name) })
	return append(parts, partsOf(system)...)
}

// partsWithNotNull finds a table by the name that information_schema gives one of its NOT NULL columns.
func (c *Catalog) partsWithNotNull(name string) []Part {
	var schema, table, column int64
	if _, err := fmt.Sscanf(strings.ReplaceAll(name, "_", " "), "%d %d %d not null", &schema, &table, &column); err != nil {
		return nil
	}
	return c.partsOwning(table)
}

// withReferring adds the tables that have a foreign key to a table among parts.
func (c *Catalog) withReferring(parts []Part) []Part {
	for _, p := range parts {
		if p.kind == tableParts {
			parts = append(parts, partsOf(c.Referring(p.doc.(*tables.Table).Name))...)
		}
	}
	return parts
}

// partsDependingOn narrows the parts only for a relation.
func (c *Catalog) partsDependingOn(oid int64) (parts []Part, found bool) {
	r, found := c.relation(oid)
	if !found || oid != ownerOf(oid) {
		return nil, false
	}
	if r.table != nil {
		parts = partsOf(c.SequencesOf(r.table))
	}
	return slices.Concat(parts, c.partsOwning(oid),
		partsOf(tables.Mentioning[*tables.Table](c.Catalog, r.name)),
		partsOf(tables.Mentioning[*tables.ViewDef](c.Catalog, r.name)),
		partsOf(c.Domains.Values()), // The catalogue's index does not cover their defaults.
	), true
}
