package sql

import (
	"database/sql/driver"
	"strconv"

	"graven/sql/engine"
	"graven/sql/internal/bind"
	"graven/sql/types"
)

// systemRows is a table of the system as the engine reads it. Programs join ten of these, so rows are found by any
// column that is a number or a text, once for each time that the table is looked at.
type systemRows struct {
	types []types.Type
	make  func() [][]any
	live  bool // the rows may be other ones the next time: they are made for each look

	rows [][]any
	by   map[int]map[driver.Value][]int // column → its value → numbers of the rows
}

func (t *systemRows) load() {
	if t.by == nil || t.live {
		t.rows, t.by = t.make(), map[int]map[driver.Value][]int{}
	}
}

// index is that of a column; nil: it can have none.
func (t *systemRows) index(column int) map[driver.Value][]int {
	if typ := t.types[column]; !typ.IsText() && !typ.IsInteger() {
		return nil
	}
	if t.by[column] == nil {
		x := map[driver.Value][]int{}
		for i, row := range t.rows {
			v := bind.ToEngine(t.types[column], row[column])
			x[v] = append(x[v], i)
		}
		t.by[column] = x
	}
	return t.by[column]
}

// Choose implements [engine.Table]. The plan is the column.
func (t *systemRows) Choose(q engine.Question) engine.Choice {
	t.load()
	n := int64(len(t.rows)) + 1
	best := engine.Choice{Rows: n, Cost: float64(n)}
	for i, l := range q.Limits {
		if l.Op != "=" {
			continue
		}
		if x := t.index(l.Column); x != nil {
			if rows := n/int64(len(x)+1) + 1; rows < best.Rows {
				best = engine.Choice{Plan: strconv.Itoa(l.Column), Uses: []int{i}, Rows: rows, Cost: float64(rows)}
			}
		}
	}
	return best
}

// Scan implements [engine.Table].
func (t *systemRows) Scan(plan string, args []driver.Value) (engine.Cursor, error) {
	t.load()
	c := &systemCursor{table: t, rows: t.rows, at: -1}
	if plan == "" {
		return c, nil
	}
	column, err := strconv.Atoi(plan)
	if err != nil {
		return nil, err
	}
	_, text := args[0].(string)
	_, whole := args[0].(int64)
	if args[0] == nil || text && t.types[column].IsText() || whole && t.types[column].IsInteger() { // others are compared by the engine: 5 is 5.0
		c.some, c.found = true, t.index(column)[args[0]]
		if args[0] == nil {
			c.found = nil
		}
	}
	return c, nil
}

type systemCursor struct {
	table *systemRows
	rows  [][]any
	some  bool // only those that were found
	found []int
	at    int
}

func (c *systemCursor) row() int {
	if c.some {
		return c.found[c.at]
	}
	return c.at
}

// Next implements [engine.Cursor].
func (c *systemCursor) Next() (bool, error) {
	c.at++
	if c.some {
		return c.at < len(c.found), nil
	}
	return c.at < len(c.rows), nil
}

// Column implements [engine.Cursor].
func (c *systemCursor) Column(i int) (driver.Value, error) {
	return bind.ToEngine(c.table.types[i], c.rows[c.row()][i]), nil
}

// ID implements [engine.Cursor].
func (c *systemCursor) ID() (int64, error) { return int64(c.row()), nil }

// Close implements [engine.Cursor].
func (c *systemCursor) Close() {}
