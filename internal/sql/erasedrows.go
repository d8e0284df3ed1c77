package sql

import (
	"context"
	"math"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/sql/lineage"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// ErasedRows tells a program that copies a table from elsewhere which of the missing rows were erased. It stays at one
// position, and is for the goroutine of its session.
//
// A row does not count if it was removed before its erasure: by TRUNCATE, or by a transaction that also wrote other
// rows, as one that moves a cursor does.
type ErasedRows struct {
	// Removed makes those rows count too. They come back if the other database is restored from a backup.
	Removed bool

	session *Session
	key     []int // the numbers of the columns that identify a row
	subject string
	stages  []lineage.Stage
	writes  map[uint64]bool // by record: it puts rows
}

// RowFate says what became of the last row with a key.
type RowFate struct {
	Seq      uint64 // the record that wrote its last version; 0 if there was no such row
	ErasedBy uint64 // the record that erased it, or 0
	Taken    bool   // it is erased or lost, and still in its table, so its key cannot be used
}

// ErasedRows examines a table, whose name is written as in SQL. key has the exact names of the columns that identify a
// row, and may be empty. The result is nil if the table does not exist or is not encrypted.
func (s *Session) ErasedRows(table string, key []string) (*ErasedRows, error) {
	r, err := s.reader(false)
	if err != nil {
		return nil, err
	}
	c, err := s.catalogAt(r.View)
	if err != nil {
		return nil, err
	}
	t := c.Tables.Get(s.relationNamed(c, table))
	if t == nil || !t.Encrypted() {
		return nil, nil
	}
	if err := s.mayTable(c, t, ActionSelect); err != nil {
		return nil, err
	}
	l, err := lineage.Read(r.View, t, s.catalogAt)
	if err != nil {
		return nil, err
	}
	e := &ErasedRows{session: s, writes: map[uint64]bool{}}
	e.stages = slices.DeleteFunc(l.Stages(), func(s lineage.Stage) bool { return !s.Table.Encrypted() })
	if t.Subject != 0 {
		e.subject = t.ByNumber(t.Subject).Name
	}
	e.key, err = t.NumbersOf(key)
	return e, err
}

// Subject returns the name of the column with the data subject, or "".
func (e *ErasedRows) Subject() string { return e.subject }

func (e *ErasedRows) identifies(s lineage.Stage) bool {
	return len(e.key) > 0 && tables.SameSet(s.Table.Primary, e.key)
}

// Find looks up the row whose key columns have these texts, also before rewrites of the table.
func (e *ErasedRows) Find(key []*string) (RowFate, error) {
	if len(key) != len(e.key) {
		return RowFate{}, sqlstate.New(sqlstate.InvalidParameter, "expected one value for each column of the key: %d, not %d", len(e.key), len(key))
	}
	for _, s := range slices.Backward(e.stages) {
		if stored := e.storedKey(s, key); stored != nil {
			if fate, err := e.fate(s, stored); err != nil || fate.Seq != 0 {
				return fate, err
			}
		}
	}
	return RowFate{}, nil
}

// storedKey returns nil if no row of a stage can have the key.
func (e *ErasedRows) storedKey(s lineage.Stage, key []*string) []byte {
	if !e.identifies(s) || slices.Contains(key, nil) {
		return nil
	}
	row := make([]any, len(s.Table.Columns))
	for i, number := range e.key {
		v, err := e.session.ParseValue(s.Table.ByNumber(number).Typ, *key[i])
		if row[s.Table.Place(number)] = v; err != nil {
			return nil
		}
	}
	if stored, err := s.Table.RowKey(row, nil); err == nil {
		return stored
	}
	return nil
}

// Unidentified counts the erased rows that [ErasedRows.Find] cannot find, because the table had no primary key or
// another one. Only rows that were written after a record count. It reads all rows of those times.
func (e *ErasedRows) Unidentified(ctx context.Context, after uint64) (n int, err error) {
	for _, s := range e.stages {
		if e.identifies(s) {
			continue
		}
		for entry, err := range s.Keys() {
			if err != nil {
				return 0, tables.LedgerError(err)
			}
			switch fate, err := e.fate(s, entry.Key); {
			case err != nil:
				return 0, err
			case ctx.Err() != nil:
				return 0, ctx.Err()
			case fate.ErasedBy != 0 && fate.Seq > after:
				n++
			}
		}
	}
	return n, nil
}

func (e *ErasedRows) fate(s lineage.Stage, key []byte) (RowFate, error) {
	var deleted uint64
	for v, err := range s.Versions(key) {
		if err != nil {
			return RowFate{}, err
		}
		if !v.Entry.Live {
			deleted = v.Seq
			continue
		}
		_, err := v.KeyText()
		by := tables.Erasure(err)
		if by != nil && by.Lost == retention.LostKey { // the other database can supply the row again
			return RowFate{Seq: v.Seq, Taken: deleted == 0 && s.Until == math.MaxUint64}, nil
		}
		if by == nil {
			return RowFate{Seq: v.Seq}, err
		}
		if !e.Removed && deleted == 0 && by.Seq > s.Until {
			return RowFate{Seq: v.Seq}, nil
		}
		if !e.Removed && deleted != 0 && deleted != by.Seq { // a large shred deletes in records of their own
			if writes, err := e.putsRows(deleted); writes || err != nil {
				return RowFate{Seq: v.Seq}, err
			}
		}
		return RowFate{v.Seq, by.Seq, deleted == 0 && s.Until == math.MaxUint64}, nil
	}
	return RowFate{}, nil
}

func (e *ErasedRows) putsRows(seq uint64) (bool, error) {
	if writes, known := e.writes[seq]; known {
		return writes, nil
	}
	log := e.session.db.ledger.View()
	ops, err := log.Ops(seq)
	if err != nil {
		return false, tables.LedgerError(err)
	}
	e.writes[seq] = slices.ContainsFunc(ops, func(op record.Op) bool { return op.Kind == record.OpPut && op.Space == record.SpaceSQL })
	return e.writes[seq], nil
}
