package postgres

// SQL must read all of a table without a key to find a row by its values. An index in the ledger would keep hashes of
// values for ever, so the ingest has a temporary one, which it builds at the table's first update or deletion.
//
// Only the first plan of a batch uses and changes the index, and its changes are undone unless it commits. The ledger
// draws the keys of new rows, so these are read before the next use. The index does not hear of other writers, such as
// a shred. A statement therefore also compares the row's values, and the index is built again if that fails.

import (
	"context"
	"slices"
	"strings"

	"graven/internal/ingest"
	"graven/internal/sql/types"
)

const (
	// The tag sure is of [rowIndex.sure], and exact of the values that identify the row.
	createEntries = "CREATE TABLE entries (oid, sure, exact, key, PRIMARY KEY (oid, sure, exact, key)) WITHOUT ROWID"
	// An event's first refusal is usually for an erased row that the index rightly lacks.
	rebuildAtRefusal = 2
	// keysAtOnce is how many new rows one query reads.
	keysAtOnce = 500
)

// rowIndexes are the indexes of all tables. The zero value has none.
type rowIndexes struct {
	scratch *scratch
	tables  map[uint32]*rowIndex // by OID
	planned bool                 // scratch has an open transaction with the changes of a plan
	off     bool                 // scratch has failed
}

// rowIndex has the ledger's keys of the rows of one table, by their values.
type rowIndex struct {
	scratch *scratch
	table   *table   // its key is the stream's identity, if that is not the whole row
	sure    []string // see [table.fallbackColumns]

	last         string // the greatest key that was read; empty: the table must be read again
	size         int    // how many rows it had when it was last read in full
	unread       int    // how many rows were inserted since the last use
	unidentified *int   // see [erasures]; a later shred has the index built again before it matters
}

// reset drops all indexes.
func (x *rowIndexes) reset() {
	x.scratch.close()
	*x = rowIndexes{}
}

// failure returns the error of the temporary database once, and turns the indexes off.
func (x *rowIndexes) failure() error {
	if x.scratch == nil || x.scratch.err == nil {
		return nil
	}
	err := x.scratch.err
	x.reset()
	x.off = true
	return err
}

// lend gives a plan the indexes that its event needs.
func (x *rowIndexes) lend(ctx context.Context, db *ingest.DB, p *plan, e *event, isNext bool) error {
	searched := x.searched(p, e)
	if len(searched) == 0 || x.off {
		return nil
	}
	if !isNext {
		return errNotNext
	}
	if x.scratch == nil {
		x.scratch, x.tables = newScratch(createEntries), map[uint32]*rowIndex{}
	}
	p.indexes = map[uint32]*indexedRows{}
	for oid, t := range searched {
		index := x.tables[oid]
		fits := index != nil && slices.Equal(index.table.Columns, t.Columns) && slices.Equal(index.table.Key, t.Key)
		if !fits || e.refusals >= rebuildAtRefusal {
			index = &rowIndex{scratch: x.scratch, table: t, sure: t.fallbackColumns()}
		}
		if err := index.refresh(ctx, db); err != nil {
			delete(x.tables, oid)
			return err
		}
		x.tables[oid], p.indexes[oid] = index, &indexedRows{index, map[string]int{}}
	}
	x.scratch.exec("BEGIN")
	x.planned = true
	return nil
}

// searched returns the tables without a key in which an event updates or deletes rows. It leaves out those with a change
// that an index cannot follow, and drops their indexes.
func (x *rowIndexes) searched(p *plan, e *event) map[uint32]*table {
	found, unfit := map[uint32]*table{}, map[uint32]bool{}
	for _, c := range e.changes {
		t := p.tables[c.relation.RelationID]
		if c.kind == truncated {
			delete(x.tables, t.OID)
		}
		if len(t.Key) > 0 || c.kind == inserted || c.kind == truncated {
			continue
		}
		identity := identityOf(c.relation)
		if found[t.OID] == nil {
			found[t.OID] = t.withKey(identity)
		}
		if t = found[t.OID]; !slices.Equal(t.Key, identity) || !t.identifiedByText(c.unchanged) {
			unfit[t.OID] = true
		}
	}
	for oid := range unfit {
		delete(found, oid)
		delete(x.tables, oid)
	}
	return found
}

// oneSpelling are the types whose values are equal only if their texts are.
var oneSpelling = []types.Kind{
	types.Bool, types.Int2, types.Int4, types.Int8, types.Text, types.Varchar, types.Padded, types.Bytea, types.UUIDs,
	types.Date, types.Timestamp, types.TimestampTZ,
}

// identifiedByText reports whether the texts that a change has decide which rows [table.where] finds.
func (t *table) identifiedByText(unchanged []bool) bool {
	for _, name := range t.Key {
		i := t.column(name)
		omitted := unchanged != nil && unchanged[i]
		if omitted || !slices.Contains(oneSpelling, t.Columns[i].sqlType().Kind) {
			return false
		}
	}
	return len(t.Key) > 0 || unchanged == nil
}

// settle hears which plans of a batch are durable.
func (x *rowIndexes) settle(durable []*plan) {
	if x.planned && len(durable) > 0 {
		x.scratch.exec("COMMIT")
	} else if x.planned {
		x.scratch.exec("ROLLBACK")
	}
	x.planned = false
	for _, p := range durable {
		for oid, index := range x.tables {
			index.unread += p.inserted[oid]
			if p.kind != stepTransaction && p.mentions(index.table) { // a repair, or a new definition
				delete(x.tables, oid)
			}
		}
	}
}

func (p *plan) mentions(t *table) bool {
	name := t.sqlName()
	return slices.ContainsFunc(p.statements, func(st ingest.Statement) bool { return strings.Contains(st.SQL, name) })
}

// refresh adds the new rows to the index. It reads the whole table if that is cheaper, or if their keys do not follow
// the earlier ones, as after a clock went back.
func (x *rowIndex) refresh(ctx context.Context, db *ingest.DB) error {
	x.scratch.exec("BEGIN")
	defer x.scratch.exec("COMMIT")
	if x.last != "" && x.unread <= max(x.size/8, 16) {
		if err := x.readNew(ctx, db); err != nil || x.unread == 0 {
			return err
		}
	}
	x.clear()
	var err error
	x.size, err = x.read(ctx, db, "")
	return err
}

func (x *rowIndex) clear() {
	x.scratch.exec("DELETE FROM entries WHERE oid = ?", x.table.OID)
	x.last, x.unread, x.unidentified = "", 0, nil
}

func (x *rowIndex) readNew(ctx context.Context, db *ingest.DB) error {
	for more := x.unread > 0; more; {
		keys, err := db.RowKeysAfter(ctx, x.last, keysAtOnce)
		if err != nil || len(keys) == 0 {
			return err
		}
		literals := make([]string, len(keys))
		for i := range keys {
			literals[i] = ingest.Literal(&keys[i])
		}
		n, err := x.read(ctx, db, " WHERE graven_key IN ("+strings.Join(literals, ", ")+")")
		if err != nil {
			return err
		}
		x.last, x.unread, more = keys[len(keys)-1], x.unread-n, len(keys) == keysAtOnce
	}
	return nil
}

// read adds rows of the ledger, and counts them.
func (x *rowIndex) read(ctx context.Context, db *ingest.DB, where string) (n int, err error) {
	err = db.Query(ctx, func(row []*string) error {
		x.add(x.entryOf(row[1:], *row[0]))
		x.last, n = max(x.last, *row[0]), n+1
		return nil
	}, "SELECT graven_key, "+x.table.columnList()+" FROM "+x.table.sqlName()+where)
	return n, err
}

// entry is a row in an index.
type entry struct {
	sure, exact []byte
	key         string
}

func (x *rowIndex) entryOf(row []*string, key string) entry {
	e := entry{[]byte{0}, x.scratch.tag(x.table.keyOf(row)), key}
	if x.sure != nil {
		e.sure = x.scratch.tag(x.table.valuesOf(x.sure, row))
	}
	return e
}

func (x *rowIndex) add(e entry) {
	x.scratch.exec("INSERT INTO entries VALUES (?, ?, ?, ?)", x.table.OID, e.sure, e.exact, e.key)
}

func (x *rowIndex) remove(e entry) {
	x.scratch.exec("DELETE FROM entries WHERE oid = ? AND sure = ? AND exact = ? AND key = ?", x.table.OID, e.sure, e.exact, e.key)
}

// first returns the oldest row that [table.where] would find.
func (x *rowIndex) first(row []*string) (e entry, found bool) {
	e = x.entryOf(row, "")
	found = x.scratch.row("SELECT key FROM entries WHERE oid = ? AND sure = ? AND exact = ? ORDER BY key LIMIT 1", []any{x.table.OID, e.sure, e.exact}, &e.key)
	return e, found
}

// only returns the row that agrees with another in the sure columns, unless there are several.
func (x *rowIndex) only(row []*string) (e entry, found bool) {
	e = x.entryOf(row, "")
	found = x.scratch.row("SELECT min(exact), min(key) FROM (SELECT * FROM entries WHERE oid = ? AND sure = ? LIMIT 2) HAVING count(*) = 1", []any{x.table.OID, e.sure}, &e.exact, &e.key)
	return e, found
}
