package sql

import (
	"bytes"
	"database/sql/driver"
	"slices"

	"graven/sql/engine"
	"graven/sql/internal/bind"
	"graven/sql/internal/tables"
	"graven/sql/types"
)

// hashed are the rows of a range, put together by the values of some of their columns. Who joins tables asks for rows
// with one value after the other, and without an index each time all of them would be read. So the second time that a
// statement reads a range, its rows are hashed into these.
type hashed struct {
	reader   *tables.Reader
	changes  int // that the transaction had made
	plan     string
	from, to []byte
	rows     map[string][]tables.Item // by the values, as they stand in keys; nil: it was read once, and nothing is hashed yet
	tooMany  bool
}

// maxHashed is how many rows are kept in that way.
const maxHashed = 1 << 20

// hashable finds the limits that a way to the rows does not use, and that rows can be hashed by.
func (s *source) hashable(c *engine.Choice, q engine.Question) (columns []int) {
	for i, l := range q.Limits {
		if l.Op != "=" && l.Op != "is" || l.Column >= len(s.table.Columns) || slices.Contains(c.Uses, i) {
			continue
		}
		column := s.table.Columns[l.Column]
		if t := column.Typ; t.Array || t.Kind == types.JSON || t.Kind == types.JSONB || slices.Contains(columns, column.Number) {
			continue
		}
		columns, c.Uses, c.Rows = append(columns, column.Number), append(c.Uses, i), max(c.Rows/64, 1)
	}
	return columns
}

// hash finds the rows of a range that have known values in some columns; false: it is read for the first time, or has too
// many rows, and a cursor does it.
func (s *source) hash(want *hashed, columns []int, known []driver.Value, all func() *cursor) (rows []tables.Item, ok bool, err error) {
	now := s.hashed
	if now == nil || now.reader != want.reader || now.changes != want.changes || now.plan != want.plan || !bytes.Equal(now.from, want.from) || !bytes.Equal(now.to, want.to) {
		s.hashed = want
		s.session.hashing = append(s.session.hashing, s)
		return nil, false, nil
	}
	if now.rows == nil && !now.tooMany {
		if err := now.fill(s.table, columns, all()); err != nil {
			return nil, false, err
		}
	}
	key, err := hashKey(s.table, columns, func(i int) (driver.Value, error) { return known[i], nil })
	return now.rows[key], !now.tooMany, err
}

func hashKey(t *tables.Table, columns []int, value func(i int) (driver.Value, error)) (string, error) {
	var key []byte
	for i, n := range columns {
		v, err := value(i)
		if err != nil {
			return "", err
		}
		typ := t.ByNumber(n).Typ
		if key, err = types.AppendKey(key, typ, bind.FromEngine(typ, v)); err != nil {
			return "", err
		}
	}
	return string(key), nil
}

func (x *hashed) fill(t *tables.Table, columns []int, c *cursor) error {
	defer c.stop()
	rows := map[string][]tables.Item{}
	for n := range maxHashed + 1 {
		there, err := c.Next()
		if err != nil {
			return err
		}
		if !there {
			x.rows = rows
			return nil
		}
		x.tooMany = n == maxHashed
		key, err := hashKey(t, columns, func(i int) (driver.Value, error) { return c.Column(t.Place(columns[i])) })
		if err != nil {
			return err
		}
		rows[key] = append(rows[key], c.at)
	}
	return nil
}

func inTurn(rows []tables.Item) func() (tables.Item, error, bool) {
	return func() (tables.Item, error, bool) {
		if len(rows) == 0 {
			return tables.Item{}, nil, false
		}
		it := rows[0]
		rows = rows[1:]
		return it, nil, true
	}
}
