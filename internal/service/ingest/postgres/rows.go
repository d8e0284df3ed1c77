package postgres

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/service/ingest"
)

// arguments collects the parameters of a statement.
type arguments []*string

func (a *arguments) add(value *string) string {
	*a = append(*a, value)
	return "$" + strconv.Itoa(len(*a))
}

// What an insert does if the key is taken.
const (
	mustBeNew = iota
	keepOld
	replaceOld
)

func (p *plan) insertRow(t *table, row []*string, conflict int) {
	var args arguments
	params := make([]string, len(row))
	for i, value := range row {
		params[i] = args.add(value)
	}
	if conflict == replaceOld && len(t.Key) > 0 {
		p.deleteRow(t, row, false)
	}
	text := "INSERT INTO " + t.sqlName() + " (" + t.columnList() + ") VALUES (" + strings.Join(params, ", ") + ")"
	if conflict == keepOld {
		text += " ON CONFLICT DO NOTHING"
	}
	p.add(text, args...)
}

// columnsAtOnce keeps statements about a table of PostgreSQL's 1,600 columns within the limits of Graven's SQL.
const columnsAtOnce = 200

// where returns the condition that finds a row. Without a key it compares text, since json has no equality and 1.0 equals 1.00.
func (t *table) where(row []*string, args *arguments) string {
	var terms []string
	for _, name := range t.Key {
		terms = append(terms, ingest.Quote(name)+" = "+args.add(row[t.column(name)]))
	}
	if len(t.Key) == 0 {
		for i, c := range t.Columns {
			terms = append(terms, ingest.Quote(c.Name)+"::text IS NOT DISTINCT FROM "+args.add(row[i])+"::"+c.sqlType().Declared()+"::text")
		}
	}
	var groups []string
	for group := range slices.Chunk(terms, columnsAtOnce) {
		groups = append(groups, "("+strings.Join(group, " AND ")+")")
	}
	if len(groups) > 1 {
		terms = groups
	}
	return " WHERE " + strings.Join(terms, " AND ")
}

// deleteRow deletes one row. With must, the transaction fails if it is not there.
func (p *plan) deleteRow(t *table, row []*string, must bool) {
	var args arguments
	from := t.sqlName() + t.where(row, &args)
	text := "DELETE FROM " + from
	if len(t.Key) > 0 {
		p.statements = append(p.statements, ingest.Statement{SQL: text, Args: args, One: must, From: from})
		return
	}
	// SQL cannot name one of several equal rows, so the others are put back.
	result := "count(*)"
	if must {
		result = "1 / count(*)"
	}
	p.add("WITH graven_gone AS ("+text+" RETURNING *), graven_kept AS (INSERT INTO "+t.sqlName()+" SELECT * FROM graven_gone OFFSET 1) SELECT "+result+" FROM graven_gone", args...)
}

// updateRow sets the columns that the stream has sent, in a table with a key. A wide row takes several statements, and
// the last one changes the key.
func (p *plan) updateRow(t *table, old, row []*string, unchanged []bool, must bool) {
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
		p.setColumns(t, old, row, others[:columnsAtOnce], must)
	}
	p.setColumns(t, old, row, append(key, others...), must)
}

func (p *plan) setColumns(t *table, old, row []*string, columns []int, must bool) {
	var args arguments
	var terms []string
	for _, i := range columns {
		terms = append(terms, ingest.Quote(t.Columns[i].Name)+" = "+args.add(row[i]))
	}
	where := t.where(old, &args)
	text := "UPDATE " + t.sqlName() + " SET " + strings.Join(terms, ", ") + where
	p.statements = append(p.statements, ingest.Statement{SQL: text, Args: args, One: must, From: t.sqlName() + where})
}

func sameValues(a, b []*string) bool {
	return slices.EqualFunc(a, b, func(x, y *string) bool { return x == y || x != nil && y != nil && *x == *y })
}

// apply plans one change of the stream. A stale table takes it whatever rows it has.
func (p *plan) apply(t *table, c *change) error {
	if c.kind == truncated {
		p.add("TRUNCATE " + t.sqlName())
		t = t.clone()
		t.emptied = true
		p.keep(t)
		return nil
	}
	if c.row != nil && len(c.row) != len(t.Columns) || c.old != nil && len(c.old) != len(t.Columns) {
		return ingest.Errorf(nil, resyncHint, "a row of table %s does not have the %d columns that the stream has announced", t, len(t.Columns))
	}
	t = p.accommodate(p.accommodate(t, c.old, t), c.row, t)
	if c.kind == inserted {
		if c.unchanged != nil && !t.Stale { // an update has moved the row into the publication's filter
			t = t.clone()
			t.Stale = true
			p.save(t)
			p.notef("PostgreSQL has left a large value out of a new row of table %s; it will be read from a snapshot", t)
		}
		conflict := mustBeNew
		if t.Stale {
			conflict = replaceOld
		}
		p.insertRow(t, c.row, conflict)
		return nil
	}
	if t.catalog.Misfit != "" {
		return t.misfitError()
	}
	if len(t.Key) == 0 && !c.wholeOld {
		return ingest.Errorf(nil, "Give the table a primary key or REPLICA IDENTITY FULL, also on each partition. Then run the command with --resync.",
			"a change of table %s does not say which row it is about", t)
	}
	old := c.old
	if old == nil {
		old = c.row
	}
	switch {
	case c.kind == deleted:
		p.deleteRow(t, old, !t.Stale)
	case len(t.Key) == 0:
		p.deleteRow(t, old, !t.Stale)
		p.insertRow(t, c.row, mustBeNew)
	case t.Stale:
		if !sameValues(t.keyOf(old), t.keyOf(c.row)) {
			p.deleteRow(t, c.row, false)
		}
		p.updateRow(t, old, c.row, c.unchanged, false)
		p.insertRow(t, c.row, keepOld)
	default:
		p.updateRow(t, old, c.row, c.unchanged, true)
	}
	return nil
}
