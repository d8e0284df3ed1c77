package sql

// A row whose data key is written off is left out like an erased one. But its key may be restored, so the row keeps its
// index entries and still refers to other rows. Its primary key is in clear text, by which it can be deleted or replaced.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/sql/locks"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// fate says why a row is left out. Each has its own notice.
type fate int

const (
	fateErased fate = iota
	fateUnrecorded
	fateLostShred
	fateLost
	fateDropped // lost, and not copied by a rewrite
)

func fateOf(by *retention.ErasedError) fate {
	switch {
	case by.Lost == retention.LostShred:
		return fateLostShred
	case by.Lost != "":
		return fateLost
	case by.Unrecorded:
		return fateUnrecorded
	}
	return fateErased
}

// words returns what such rows are called, and what some records have done to them.
func (f fate) words(records string) (kind, how string) {
	switch f {
	case fateErased:
		return "erased", "erased by " + records
	case fateUnrecorded:
		return "erased", "erased by a record that this ledger lacks"
	case fateLostShred:
		return "erased", "erased by a lost record, and written off by " + records
	default:
		return "lost", "written off by " + records
	}
}

func (l *goneRows) notice(table string, f fate) (severity string, n *sqlstate.Error) {
	n = sqlstate.New(sqlstate.Success, "%s", l.describe(table, f))
	if n.Cause = retention.ErrErased; f >= fateLostShred {
		n.Cause = errors.Join(retention.ErrErased, retention.ErrWrittenOff)
	}
	if f == fateDropped {
		n.Message += "; after this rewrite, a restored key brings such rows back only in the table's history"
		return "WARNING", n
	}
	return "NOTICE", n
}

// goneBy completes "a row that".
func goneBy(by *retention.ErasedError) string {
	records := fmt.Sprintf("record %d", by.Seq)
	if _, how := fateOf(by).words(records); fateOf(by) != fateErased {
		return "was " + how
	}
	return records + " erased"
}

func isLost(err error) bool { return errors.Is(err, retention.ErrWrittenOff) }

const deleteLost = "Restore the data key, or delete lost rows with a DELETE whose condition uses only the primary key."

// lostAt returns the write-off of the row at a key, or nil. Other errors are left to those who need the row.
func (w *writer) lostAt(t *tables.Table, key []byte) *retention.ErasedError {
	it, there, err := w.reader.Peek(key)
	if there && t.Encrypted() {
		_, err = w.reader.Text(it)
	}
	if !isLost(err) {
		return nil
	}
	return tables.Erasure(err)
}

// ifLost explains a violation that a row causes which no query shows. key is that of the row, or of a unique index.
func (w *writer) ifLost(t *tables.Table, key []byte, violation error) error {
	e, is := errors.AsType[*sqlstate.Error](violation)
	if !is || !t.Encrypted() {
		return violation
	}
	if it, there, _ := w.reader.Peek(key); there && !bytes.HasPrefix(key, t.RowPrefix(0)) {
		id, _ := w.reader.Text(it) // the violation stands without its hint
		key = append(t.RowPrefix(0), id...)
	}
	if by := w.lostAt(t, key); by != nil {
		e.Hint = fmt.Sprintf("The row of table %q %s. %s", t.Name, goneBy(by), deleteLost)
	}
	return violation
}

// selectsByKey reports whether a DELETE from an encrypted table needs only the primary key to select a row.
func selectsByKey(t *tables.Table, st *syntax.Delete) bool {
	only := t.Encrypted() && st.With == nil && len(st.Using) == 0
	if only && st.Where != nil {
		syntax.Walk(st.Where, func(x any) bool {
			switch x := x.(type) {
			case *syntax.Column:
				only = only && slices.Contains(t.ColumnNames(t.Primary), x.Name.Name)
			case *syntax.Query:
				only = false
			}
			return only
		})
	}
	return only
}

// allWithLost is [change.all] for a DELETE. A lost row has NULL outside its primary key.
func (c *change) allWithLost(w *writer, p *Prepared, args []any) ([]changing, error) {
	if c.byKey {
		w.session.deleting = c.table.Number
		defer func() { w.session.deleting = 0 }()
	}
	return c.all(w, p, args)
}

// readKey sets the columns of a row that the key of the row, or of an index entry, begins with.
func readKey(t *tables.Table, columns []int, key []byte, row []any) (err error) {
	words := strings.Split(string(key), " ") // the first two are the numbers of the table and the index
	if len(words) <= len(columns)+2 {
		return sqlstate.New(sqlstate.DataCorrupted, "the key %q of table %q has too few values", key, t.Name)
	}
	for i := 0; i < len(columns) && err == nil; i++ {
		row[t.Place(columns[i])], err = proven.KeyValue(t.ByNumber(columns[i]).Typ, words[i+2])
	}
	return err
}

func keyMembers(t *tables.Table, key []byte) ([]tables.Member, error) {
	row, members := make([]any, len(t.Columns)), make([]tables.Member, len(t.Columns))
	if err := readKey(t, t.Primary, key, row); err != nil {
		return nil, err
	}
	for i, v := range row {
		if v != nil {
			members[i] = tables.Member{Text: tables.StoredText(t.Columns[i].Typ, v), There: true}
		}
	}
	return members, nil
}

// lostEntry is an index entry of a lost row.
type lostEntry struct {
	index *tables.Index
	key   []byte
}

// lostEntries reads all indexes of a table once for a statement, because a lost row does not say where its entries are.
func (w *writer) lostEntries(t *tables.Table) (map[string][]lostEntry, error) {
	if found := w.entriesOfLost[t.Number]; found != nil {
		return found, nil
	}
	found, committed := map[string][]lostEntry{}, &writer{reader: tables.NewReader(w.reader.View, false)}
	for i := range t.Indexes {
		x, prefix := &t.Indexes[i], t.RowPrefix(t.Indexes[i].Number)
		c := &cursor{source: &source{table: t}, reader: committed.reader, index: x.Number, skip: max(len(x.Columns), len(x.Keys))}
		for it, err := range committed.reader.Scan(prefix, tables.After(prefix), false) {
			var row []byte
			if err == nil {
				row, err = c.rowKey(it)
			}
			if err = errors.Join(err, w.ctx.Err()); err != nil {
				return nil, err
			}
			if committed.lostAt(t, row) != nil {
				found[string(row)] = append(found[string(row)], lostEntry{x, slices.Clone(it.Key)})
			}
		}
	}
	if w.entriesOfLost == nil {
		w.entriesOfLost = map[int64]map[string][]lostEntry{}
	}
	w.entriesOfLost[t.Number] = found
	return found, nil
}

// removeLost is [writer.remove] for a lost row. before has its primary key, and gets the columns that its entries show.
func (w *writer) removeLost(t *tables.Table, key []byte, before, now []any) error {
	if err := onlyGrows(t, "change or delete a row of"); err != nil {
		return err
	}
	if _, err := w.lock(t, key, locks.ForUpdate|locks.Write); err != nil {
		return err
	}
	entries, err := w.lostEntries(t)
	if err != nil {
		return err
	}
	if w.lostAt(t, key) == nil { // it was changed, or its key was restored, so entries may be missing
		return stale()
	}
	for _, e := range entries[string(key)] {
		if e.index.Unique {
			_, err = w.lock(t, e.key, locks.Write)
		}
		if err == nil && !e.index.Computed() {
			err = readKey(t, e.index.Columns, e.key, before)
		}
		if err == nil {
			err = w.reader.Put(e.key, nil, true)
		}
		if err != nil {
			return err
		}
	}
	w.gone = append(w.gone, touched{t, key, before, now})
	return w.reader.Put(key, nil, true)
}

// replaceLost makes way for the proposed row of ON CONFLICT DO UPDATE, which has no old values to update.
func (w *writer) replaceLost(t *tables.Table, key []byte, row []any, by *retention.ErasedError) error {
	before := make([]any, len(t.Columns))
	if err := readKey(t, t.Primary, key, before); err != nil {
		return err
	}
	if _, _, err := w.reader.Note(key); err != nil {
		return err
	}
	w.session.tell("NOTICE", sqlstate.New(sqlstate.Success, "the proposed row replaces a row of table %q that %s", t.Name, goneBy(by)))
	return w.removeLost(t, key, before, row)
}

// unindexed is the [tables.LeaveOut] of a new index, which would lack a lost row once its key is restored.
func (d *definer) unindexed(t *tables.Table, row *ledger.Entry, by *retention.ErasedError) error {
	if by.Lost != retention.LostKey {
		return d.session.leaveOut(t, row, by)
	}
	e := sqlstate.New(sqlstate.NotInState, "cannot index table %q, because it has a lost row that %s", t.Name, goneBy(by))
	e.Hint = deleteLost
	return e
}

// firstLost returns the write-off of some row whose key may be restored, or nil.
func (w *writer) firstLost(t *tables.Table) (*retention.ErasedError, error) {
	if !t.Encrypted() {
		return nil, nil
	}
	if _, err := w.session.db.view().In(record.SpaceSystem).Get([]byte(retain.WriteOffKey)); errors.Is(err, base.ErrNotFound) {
		return nil, nil
	}
	for e, err := range w.reader.View.List(ledger.Query{Prefix: t.RowPrefix(0)}) {
		if err = errors.Join(err, w.ctx.Err()); err != nil {
			return nil, tables.LedgerError(err)
		}
		if by := w.lostAt(t, e.Key); by != nil && by.Lost == retention.LostKey {
			return by, nil
		}
	}
	return nil, nil
}

// DumpComment adds to a table's comment that it has lost rows, because pg_dump hides notices.
func (h catalogSession) DumpComment(t *tables.Table) string {
	s := h.session
	if !t.Encrypted() || s.mayTable(h.catalog, t, ActionSelect) != nil {
		return t.Comment
	}
	// The catalogue's rows are made during planning, when there may be neither a transaction nor a statement's context.
	w := &writer{ctx: context.Background(), session: s, reader: tables.NewReader(s.db.view(), false)}
	switch by, err := w.firstLost(t); {
	case err != nil:
		return strings.TrimSpace(fmt.Sprintf("%s\nThe dump from Graven may leave out lost rows of this table: %v", t.Comment, err))
	case by != nil:
		return strings.TrimSpace(fmt.Sprintf("%s\nINCOMPLETE: the dump from Graven leaves out lost rows of this table; the first %s.", t.Comment, goneBy(by)))
	}
	return t.Comment
}

// leaveInvalid records an index over lost rows as an interrupted build leaves it. A unique one would not be enforced.
func (d *definer) leaveInvalid(t *tables.Table, x *tables.Index, by *retention.ErasedError, concurrent bool) error {
	if x.Unique || concurrent {
		return d.unindexed(t, nil, by)
	}
	x.Building = true
	n := sqlstate.New(sqlstate.Warning, "queries do not use index %q, because table %q has a lost row that %s", x.Name, t.Name, goneBy(by))
	n.Hint = deleteLost + " Then drop the index and create it again."
	d.session.tell("WARNING", n)
	return nil
}
