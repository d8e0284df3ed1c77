package postgres

import (
	"fmt"
	"slices"

	"graven/internal/ingest"
)

// indexedRows plans the changes of one event to a table with a [rowIndex]. It chooses the rows that [table.whereOne] would.
//
// A row that the event itself inserts has no key yet, so a later change alters or removes its INSERT. The record is the
// same, since it has only the last version of each row.
type indexedRows struct {
	*rowIndex
	inserts map[string]int // by provisional key: the place of the row's statement
}

// inserted adds the row of the plan's last statement.
func (x *indexedRows) inserted(p *plan) {
	at := len(p.statements) - 1
	key := fmt.Sprintf("~%09d", at) // after all keys of the ledger
	x.inserts[key] = at
	x.add(x.entryOf(p.statements[at].Args, key))
}

// change plans an update or a deletion of the row old.
func (x *indexedRows) change(p *plan, t *table, c *change, old []*string) {
	e, found := x.first(old)
	compare := x.table.where
	if !found && x.sure != nil {
		e, found = x.only(old)
		compare = func(row []*string, args *arguments) string { return " WHERE " + t.sameText(x.sure, row, args) }
	}
	if !found {
		if !t.lenient() {
			p.add("SELECT 1 / count(*) WHERE false") // see [ingest.ErrNoRow]
		}
		return
	}
	x.remove(e)
	if c.kind == updated {
		x.add(x.entryOf(c.row, e.key))
	}
	find := func(row []*string, args *arguments) string {
		return compare(row, args) + " AND graven_key = " + args.add(&e.key)
	}
	switch at, isNew := x.inserts[e.key]; {
	case isNew && c.kind == deleted:
		p.statements[at] = ingest.Statement{}
		p.inserted[t.OID]--
		delete(x.inserts, e.key)
	case isNew:
		for i, value := range c.row {
			if c.unchanged == nil || !c.unchanged[i] {
				p.statements[at].Args[i] = value
			}
		}
	case c.kind == deleted:
		p.deleteRow(t, find, old, true)
	default:
		p.updateRow(t, find, old, c.row, c.unchanged, true)
	}
}

// finishIndexes removes the provisional keys, and the places of the rows that came and went.
func (p *plan) finishIndexes() {
	for _, x := range p.indexes {
		for key, at := range x.inserts {
			x.remove(x.entryOf(p.statements[at].Args, key))
		}
	}
	p.statements = slices.DeleteFunc(p.statements, func(st ingest.Statement) bool { return st.SQL == "" })
}
