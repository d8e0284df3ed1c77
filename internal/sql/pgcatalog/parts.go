package pgcatalog

import "graven/internal/sql/tables"

// Part is what some rows of a system table are computed from: a definition, a table's history, or a system table. A
// statement about one table computes only the parts that it can find, so its cost does not depend on the other tables.
// The zero Part has all rows of a table that is not divided.
type Part struct {
	kind partKinds
	doc  any // a definition of package tables, or a *Table
}

// partKinds is a set of the kinds of parts.
type partKinds uint16

const (
	tableParts partKinds = 1 << iota // with indexes, constraints and defaults
	sequenceParts
	viewParts
	enumParts
	domainParts
	extensionParts
	historyParts
	systemParts
	otherParts // one part, with the schemas and the built-in types
)

// partOf returns the part of a definition. Schemas have none of their own.
func partOf(doc any) Part {
	switch doc.(type) {
	case *tables.Table:
		return Part{tableParts, doc}
	case *tables.Sequence:
		return Part{sequenceParts, doc}
	case *tables.ViewDef:
		return Part{viewParts, doc}
	case *tables.Enum:
		return Part{enumParts, doc}
	case *tables.Domain:
		return Part{domainParts, doc}
	case *tables.Extension:
		return Part{extensionParts, doc}
	case *Table:
		return Part{systemParts, doc}
	}
	return Part{kind: otherParts}
}

func partsOf[T any](docs []T) (parts []Part) {
	for _, doc := range docs {
		parts = append(parts, partOf(doc))
	}
	return parts
}

// IsDivided reports whether the table's rows are computed part by part.
func (t *Table) IsDivided() bool { return t.kinds != 0 }

// DefinitionParts returns all parts of the table but the histories.
func (t *Table) DefinitionParts(c *Catalog) (parts []Part) {
	if !t.IsDivided() {
		return []Part{{}}
	}
	add := func(kind partKinds, list func() []Part) {
		if t.kinds&kind != 0 {
			parts = append(parts, list()...)
		}
	}
	add(otherParts, func() []Part { return []Part{{kind: otherParts}} })
	add(tableParts, func() []Part { return partsOf(c.Tables.Values()) })
	add(sequenceParts, func() []Part { return partsOf(c.Sequences.Values()) })
	add(viewParts, func() []Part { return partsOf(c.Views.Values()) })
	add(enumParts, func() []Part { return partsOf(c.Enums.Values()) })
	add(domainParts, func() []Part { return partsOf(c.Domains.Values()) })
	add(extensionParts, func() []Part { return partsOf(c.Extensions.Values()) })
	add(systemParts, func() []Part { return partsOf(sorted(Tables())) })
	return parts
}

// HistoryParts returns the parts that [Table.DefinitionParts] leaves out.
func (t *Table) HistoryParts(c *Catalog) (parts []Part) {
	if t.kinds&historyParts != 0 {
		for _, of := range c.Tables.All() {
			parts = append(parts, Part{historyParts, of})
		}
	}
	return parts
}

// RowsOf computes the rows of one part. It calls widen only to describe the columns of a history.
func (t *Table) RowsOf(c *Catalog, p Part, widen Widen) ([][]any, error) {
	if p.kind == historyParts && t.describesColumns() {
		if of := p.doc.(*tables.Table); c.ListsHistory(of) {
			return t.historyRows(c, of, widen)
		}
		return nil, nil
	}
	return t.Rows(&Catalog{Catalog: c.Catalog, Session: c.Session, part: p})
}

// lists reports whether rows are being computed for a kind of part.
func (c *Catalog) lists(kinds partKinds) bool { return c.part == Part{} || c.part.kind&kinds != 0 }

// listed returns those definitions of a map whose rows are being computed.
func listed[V any](c *Catalog, all *tables.Ordered[V]) []V { return listedAs(c, ^historyParts, all) }

// listedAs is listed for some kinds of parts. It tells a table from its history.
func listedAs[V any](c *Catalog, kinds partKinds, all *tables.Ordered[V]) []V {
	if c.part == (Part{}) {
		return all.Values()
	}
	if doc, is := c.part.doc.(V); is && c.lists(kinds) {
		return []V{doc}
	}
	return nil
}

func (c *Catalog) listedSystemTables() []*Table {
	if c.part == (Part{}) {
		return sorted(Tables())
	}
	if t, is := c.part.doc.(*Table); is {
		return []*Table{t}
	}
	return nil
}
