package sql

import (
	"database/sql/driver"
	"strconv"

	"graven/sql/engine"
	"graven/sql/internal/bind"
	"graven/sql/internal/fastpath"
	"graven/sql/internal/pgcatalog"
	"graven/sql/internal/tables"
	"graven/sql/types"
)

// systemRows is a table of the system as the engine reads it. Programs join ten of these, so rows are found by any
// column that is a number or a text, once for each time that the table is looked at.
type systemRows struct {
	session *Session
	table   *pgcatalog.Table
	catalog *pgcatalog.Catalog
	slot    int          // of the position that it shows
	types   []types.Type // of the columns, and last of tableoid

	rows [][]any
	by   map[int]map[driver.Value][]int // column → its value → numbers of the rows

	statement    int                    // that loaded the rows
	listsHistory bool                   // as the session said then
	histories    map[*tables.Table]bool // whose columns are among the rows
	complete     bool                   // those of all histories are
}

func (t *systemRows) load() (err error) {
	s := t.session
	now := s.observed.statement
	if t.by == nil || t.statement != now && (t.table.Live || t.listsHistory != s.listsHistory()) {
		if t.rows, err = t.table.Rows(t.catalog); err != nil {
			t.by = nil
			return err
		}
		t.by, t.histories = map[int]map[driver.Value][]int{}, map[*tables.Table]bool{}
		t.listsHistory, t.complete = s.listsHistory(), !t.table.DescribesColumns()
	}
	t.statement = now
	return nil
}

// addHistories adds the rows about the columns of histories that can have a value in a column; "": all such rows.
func (t *systemRows) addHistories(column string, value any) error {
	if t.complete {
		return nil
	}
	list, all := t.catalog.HistoriesWith(column, value)
	for _, of := range list {
		if t.histories[of] {
			continue
		}
		rows, err := t.session.historyRows(t.table, t.catalog, of, t.slot)
		if err != nil {
			return err
		}
		for _, row := range rows {
			for i, x := range t.by {
				v := bind.ToEngine(t.types[i], row[i])
				x[v] = append(x[v], len(t.rows))
			}
			t.rows = append(t.rows, row)
		}
		t.histories[of] = true
	}
	t.complete = all
	return nil
}

func (t *systemRows) indexable(column int) bool {
	return column < len(t.table.Columns) && (t.types[column].IsText() || t.types[column].IsInteger())
}

// index is that of a column; nil: it can have none.
func (t *systemRows) index(column int) map[driver.Value][]int {
	if !t.indexable(column) {
		return nil
	}
	if t.by[column] == nil {
		x := map[driver.Value][]int{}
		for i, row := range t.rows {
			if _, lazy := row[column].(pgcatalog.Lazy); lazy {
				return nil
			}
			v := bind.ToEngine(t.types[column], row[column])
			x[v] = append(x[v], i)
		}
		t.by[column] = x
	}
	return t.by[column]
}

// Choose implements [engine.Table]. The plan is the column.
func (t *systemRows) Choose(q engine.Question) engine.Choice {
	if t.table.Live || t.load() != nil { // its rows are known only when the statement runs
		for i, l := range q.Limits {
			if l.Op == "=" && t.indexable(l.Column) {
				return engine.Choice{Plan: strconv.Itoa(l.Column), Uses: []int{i}, Rows: 2, Cost: 2}
			}
		}
		return engine.Choice{Rows: 100, Cost: 100}
	}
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
	if err := t.load(); err != nil {
		return nil, err
	}
	if column, err := strconv.Atoi(plan); err == nil && t.index(column) != nil && t.session.db.fast.Take(fastpath.CatalogSearch) {
		_, text := args[0].(string)
		_, whole := args[0].(int64)
		if args[0] == nil {
			return &systemCursor{some: true, at: -1}, nil
		}
		if text && t.types[column].IsText() || whole && t.types[column].IsInteger() { // others are compared by the engine: 5 is 5.0
			err := t.addHistories(t.table.Columns[column].Name, args[0])
			return &systemCursor{table: t, rows: t.rows, at: -1, some: true, found: t.index(column)[args[0]]}, err
		}
	}
	err := t.addHistories("", nil)
	return &systemCursor{table: t, rows: t.rows, at: -1}, err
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
	row := c.rows[c.row()]
	if i == len(row) {
		return c.table.table.OID, nil
	}
	v := row[i]
	if compute, lazy := v.(pgcatalog.Lazy); lazy {
		var err error
		if v, err = compute(); err != nil {
			return nil, err
		}
	}
	return bind.ToEngine(c.table.types[i], v), nil
}

// ID implements [engine.Cursor].
func (c *systemCursor) ID() (int64, error) { return int64(c.row()), nil }

// Close implements [engine.Cursor].
func (c *systemCursor) Close() {}
