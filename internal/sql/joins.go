package sql

import (
	"math"

	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// hashed makes rows of the ledger searchable by equal values. slot is that of their reader.
func (s *Session) hashed(t engine.Table, slot int, columns string, kinds []types.Type) *hashjoin.Table {
	h := bind.Hashed(&s.joinSpace, t, columns, kinds)
	// A transaction that reads all rows conflicts with every writer of the table, and each row counts against a limit.
	h.MayReadAll = func() bool { return !s.readers[slot].Watched && s.db.opts.Rows == 0 }
	_, h.Costly = t.(*pastRows)
	return h
}

// readAt registers such a table for one statement, and returns its name in the engine.
func (b *planner) readAt(t engine.Table, slot int, columns string, kinds []types.Type) (string, error) {
	name, number, err := b.session.conn.Table(columns, b.session.hashed(t, slot, columns, kinds))
	b.Numbers = append(b.Numbers, number)
	return name, err
}

func typesOf(t *tables.Table) (kinds []types.Type) {
	for _, c := range t.Columns {
		kinds = append(kinds, c.Typ)
	}
	return kinds
}

// rowCount remembers the size of a table at one position.
type rowCount struct {
	rows int64
	seq  uint64
}

// leastRows is the least size that a plan assumes, because a prepared statement keeps its plan while tables grow.
const leastRows = 256

// of returns about how many rows a table has now.
func (c *rowCount) of(s *Session, t *tables.Table) int64 {
	if w := s.db.view(); c.rows == 0 || c.seq != w.Seq() {
		rows, known := tables.CountRows(w.In(record.SpaceSQL), t)
		if !known {
			rows = guess
		}
		c.rows, c.seq = max(rows, leastRows), w.Seq()
	}
	if s.txn != nil {
		return c.rows + int64(len(s.txn.reader.Writes))
	}
	return c.rows
}

// scaled converts an estimate for a table of [guess] rows to one for a table of another size. The rows with one value,
// or between two, are taken to grow with the square root of the size.
func scaled(estimate, size int64) int64 {
	rows := float64(estimate) * float64(size) / guess
	if estimate <= guess/64 {
		rows *= min(64/math.Sqrt(float64(size)), 1)
	}
	return max(int64(rows), 1)
}
