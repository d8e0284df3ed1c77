package hashjoin

import (
	"database/sql/driver"
	"strings"

	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
)

// Hash returns the same number for values that compare as equal. It is not called for NULL.
type Hash func(v driver.Value) int64

// Expression computes a value from the columns of a row.
type Expression func(row engine.Cursor) (driver.Value, error)

// Key is a column that holds the hash of an expression, or NULL if the expression is NULL.
type Key struct {
	Value Expression
	Hash  Hash
	// Filter is a condition of the query on this table alone, or nil. A row for which it is not true needs no key, so
	// the expression may fail for that row.
	Filter Expression
	// Columns are those that Value and Filter read, as in [engine.Question]. SQLite may not announce them, because it
	// drops the parts of a condition that it can decide in advance.
	Columns uint64
	// Strict makes an error of Value end the statement. Otherwise the column is [unknown] then.
	Strict bool
}

// unknown is the value of a key that cannot be computed. A search for it finds all rows. The engine then evaluates the
// join's own condition, and reports the error if the other conditions do not exclude the row.
const unknown = "unknown"

// recurs reports whether the join's own condition would meet an error too. Otherwise an unknown key would lose its row.
func recurs(err error) bool {
	switch code := sqlstate.Of(err); code[:2] {
	case "08", "40", "53", "57", "58": // a connection, a conflict, resources, a cancellation or the system
		return false
	default:
		return code != sqlstate.Internal
	}
}

// Table is a source of rows that can be searched by equal values.
type Table struct {
	Source engine.Table
	Width  int    // the number of the source's columns, including hidden ones
	Hashes []Hash // of its first columns; nil for one that cannot be compared
	Keys   []Key  // the columns after the source's
	Space  *Space
	// MayReadAll reports whether all rows may be read in place of many searches that each use an index. Nil: they may.
	MayReadAll func() bool
	// Costly is true if reading a row costs much more than storing it, so that no row should be read twice.
	Costly bool

	Estimates Estimates
}

// ScanWhole implements [engine.Whole].
func (t *Table) ScanWhole() bool {
	source, is := t.Source.(engine.Whole)
	return is && source.ScanWhole()
}

// Scan implements [engine.Table].
func (t *Table) Scan(text string, args []driver.Value) (engine.Cursor, error) {
	if !strings.Contains(text, bar) {
		return t.direct(text, args, nil)
	}
	return engine.Local(t.Space.Conn, t, func() *searches { return new(searches) }).of(t, text).find(args)
}

// direct asks the source. The cursor counts its rows in read, which may be nil.
func (t *Table) direct(plan string, args []driver.Value, read *int64) (engine.Cursor, error) {
	c, err := t.Source.Scan(plan, args)
	if err != nil || t.Keys == nil && read == nil {
		return c, err
	}
	return &sourceCursor{Cursor: c, table: t, read: read, keys: make([]driver.Value, len(t.Keys))}, nil
}

// sourceCursor adds the keys to the rows of the source.
type sourceCursor struct {
	engine.Cursor
	table *Table
	read  *int64
	keys  []driver.Value // of the present row, as far as they were computed
}

// Next implements [engine.Cursor].
func (c *sourceCursor) Next() (bool, error) {
	clear(c.keys)
	there, err := c.Cursor.Next()
	if there && c.read != nil {
		*c.read++
	}
	return there, err
}

// Column implements [engine.Cursor].
func (c *sourceCursor) Column(i int) (driver.Value, error) {
	if i < c.table.Width {
		return c.Cursor.Column(i)
	}
	i -= c.table.Width
	if c.keys[i] != nil {
		return c.keys[i], nil
	}
	key := &c.table.Keys[i]
	switch v, err := key.Value(c.Cursor); {
	case err != nil && !key.Strict && recurs(err):
		c.keys[i] = unknown
	case err != nil:
		return nil, err
	case v != nil:
		c.keys[i] = key.Hash(v)
	}
	return c.keys[i], nil
}

// hashedCursor reads rows from a hash table. Each has the columns that the statement uses, and then its id.
type hashedCursor struct {
	bucketReader
	search *search
	args   []driver.Value // of the question
}

// Next implements [engine.Cursor].
func (c *hashedCursor) Next() (bool, error) {
	there, err := c.next()
	if there {
		err = c.search.table.Space.Tick()
	}
	return there, err
}

// Column implements [engine.Cursor].
func (c *hashedCursor) Column(i int) (driver.Value, error) {
	if place := c.search.places[i]; place >= 0 {
		return c.row[place], nil
	}
	return c.args[c.search.argument(i)], nil
}

// ID implements [engine.Cursor].
func (c *hashedCursor) ID() (int64, error) { return c.row[len(c.row)-1].(int64), nil }

// Close implements [engine.Cursor].
func (c *hashedCursor) Close() { c.search.spare = c }
