package postgres

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/ingest"
	"graven/internal/util/slicex"
)

// arguments collects the parameters of a statement.
type arguments []*string

func (a *arguments) add(value *string) string {
	*a = append(*a, value)
	return "$" + strconv.Itoa(len(*a))
}

// insertRow inserts a row. With replace, it deletes one that has the same key.
func (p *plan) insertRow(t *table, row []*string, replace bool) {
	var args arguments
	params := slicex.Map(row, args.add)
	if replace && len(t.Key) > 0 {
		p.deleteRow(t, t.where, row, false)
	}
	p.add("INSERT INTO "+t.sqlName()+" ("+t.columnList()+") VALUES ("+strings.Join(params, ", ")+")", args...)
}

// columnsAtOnce keeps statements about a table of PostgreSQL's 1,600 columns within the limits of Graven's SQL.
const columnsAtOnce = 200

// finder returns the WHERE clause for a row.
type finder func(row []*string, args *arguments) string

// where finds the rows with the key of one, or all equal rows.
func (t *table) where(row []*string, args *arguments) string {
	if len(t.Key) == 0 {
		return " WHERE " + t.sameText(t.columnNames(), row, args)
	}
	var terms []string
	for _, name := range t.Key {
		i, column := t.column(name), ingest.Quote(name)
		if c := t.Columns[i]; c.opaque() {
			column += "::" + c.declared()
		}
		terms = append(terms, column+" = "+args.add(row[i]))
	}
	return " WHERE " + strings.Join(terms, " AND ")
}

// sameText compares columns as text, since json has no equality and 1.0 equals 1.00.
func (t *table) sameText(columns []string, row []*string, args *arguments) string {
	var terms []string
	for _, name := range columns {
		i := t.column(name)
		terms = append(terms, ingest.Quote(name)+"::text IS NOT DISTINCT FROM "+args.add(row[i])+"::"+t.Columns[i].sqlType().Declared()+"::text")
	}
	var groups []string
	for group := range slices.Chunk(terms, columnsAtOnce) {
		groups = append(groups, "("+strings.Join(group, " AND ")+")")
	}
	if len(groups) > 1 {
		terms = groups
	}
	return strings.Join(terms, " AND ")
}

// whereOne finds one row of a table that has no primary key in the ledger. If a migration has changed values, a row is
// also recognised by the other columns, provided that it is the only one.
func (t *table) whereOne(row []*string, args *arguments) string {
	found := "(SELECT graven_key FROM " + t.sqlName() + t.where(row, args) + " LIMIT 1)"
	if sure := t.fallbackColumns(); sure != nil {
		found = "coalesce(" + found + ", (SELECT min(graven_key) FROM " + t.sqlName() + " WHERE " + t.sameText(sure, row, args) + " HAVING count(*) = 1))"
	}
	return " WHERE graven_key = " + found
}

// fallbackColumns returns those by which [table.whereOne] recognises a row that a migration has changed, or nil.
func (t *table) fallbackColumns() []string {
	if sure := t.sureColumns(); len(t.Key) == 0 && len(sure) < len(t.Columns) {
		return sure
	}
	return nil
}

// deleteRow deletes one row. With must, the transaction fails if it is not there.
func (p *plan) deleteRow(t *table, find finder, row []*string, must bool) {
	var args arguments
	from := t.sqlName() + find(row, &args)
	p.statements = append(p.statements, ingest.Statement{SQL: "DELETE FROM " + from, Args: args, One: must, From: from})
}

// updateRow sets the columns that the stream has sent. A wide row takes several statements, and the last one changes the key.
func (p *plan) updateRow(t *table, find finder, old, row []*string, unchanged []bool, must bool) {
	var key, others []int
	for i, c := range t.Columns {
		switch {
		case unchanged != nil && unchanged[i]:
		case slices.Contains(t.Key, c.Name):
			key = append(key, i)
		default:
			others = append(others, i)
		}
	}
	for ; len(others) > columnsAtOnce; others = others[columnsAtOnce:] {
		p.setColumns(t, find, old, row, others[:columnsAtOnce], must)
		old = slices.Clone(old)
		for _, i := range others[:columnsAtOnce] {
			old[i] = row[i]
		}
	}
	p.setColumns(t, find, old, row, append(key, others...), must)
}

func (p *plan) setColumns(t *table, find finder, old, row []*string, columns []int, must bool) {
	var args arguments
	terms := slicex.Map(columns, func(i int) string { return ingest.Quote(t.Columns[i].Name) + " = " + args.add(row[i]) })
	where := find(old, &args)
	text := "UPDATE " + t.sqlName() + " SET " + strings.Join(terms, ", ") + where
	p.statements = append(p.statements, ingest.Statement{SQL: text, Args: args, One: must, From: t.sqlName() + where})
}

func sameValues(a, b []*string) bool {
	return slices.EqualFunc(a, b, func(x, y *string) bool { return x == y || x != nil && y != nil && *x == *y })
}

// apply plans one change of the stream. In a gap, an update of a row that the ledger lacks is left to the repair, because
// the history would show it as an insert.
func (p *plan) apply(c *change) error {
	if c = p.withoutOversized(c); c == nil {
		return nil
	}
	t := p.tables[c.relation.RelationID]
	index := p.indexes[t.OID]
	replace := t.lenient() && !hidesKey(c.relation) // the source has the key too, so the other row is gone there
	switch {
	case c.kind == truncated:
		p.add("TRUNCATE " + t.sqlName())
		t = t.clone()
		t.emptied, t.repaired = true, false
		p.keep(t)
		if index != nil {
			index.clear()
		}
		return nil
	case c.kind == inserted && c.unchanged != nil: // an update has moved the row into the publication's filter
		p.doubt(t, gapUnpublished, "PostgreSQL has left a large value out of a new row of table %s; it will be read from a snapshot", t)
		return nil
	case c.kind == inserted:
		p.insertRow(t, c.row, replace)
		p.inserted[t.OID]++
		if index != nil {
			index.inserted(p)
		}
		return nil
	case t.catalog.Misfit != "":
		return t.misfitError()
	}
	find, old := t.where, c.old
	if len(t.Key) == 0 {
		// Under a root without an identity, partitions with FULL send whole rows that are not marked as such.
		identity := identityOf(c.relation)
		if find = t.withKey(identity).whereOne; identity == nil && !c.wholeOld && (old == nil || !t.catalog.Partitioned) {
			return ingest.Errorf(nil, "Give the table a primary key or REPLICA IDENTITY FULL, also on each partition. Then run the command with --resync.",
				"a change of table %s does not say which row it is about", t)
		}
	}
	if old == nil {
		old = c.row
	}
	if index != nil {
		index.change(p, t, c, old)
		return nil
	}
	if c.kind == deleted {
		p.deleteRow(t, find, old, !t.lenient())
		return nil
	}
	if replace && len(t.Key) > 0 && !sameValues(t.keyOf(old), t.keyOf(c.row)) {
		p.deleteRow(t, find, c.row, false)
	}
	p.updateRow(t, find, old, c.row, c.unchanged, !t.lenient())
	return nil
}
