package hashjoin

import (
	"database/sql/driver"
	"errors"

	"graven/internal/sql/engine"
)

// Gathered is a table with the rows of a subquery that gives the same rows throughout a statement.
//
// The statement calls [Gathered.Add] for each row and then [Gathered.End], in an argument of the table, which the engine
// evaluates before it reads the table. The column for that argument follows those of the rows.
type Gathered struct {
	Space   *Space
	Columns int
}

// gathering is the state of a Gathered in one run of its statement.
type gathering struct {
	*buckets
	complete bool
}

func (g *Gathered) state() *gathering {
	return engine.Local(g.Space.Conn, g, func() *gathering { return &gathering{buckets: newBuckets(g.Space)} })
}

// Add is an [engine.Func] that stores a row. If the engine has a copy of the subquery, that adds nothing.
func (g *Gathered) Add(row []driver.Value) (driver.Value, error) {
	if s := g.state(); !s.complete {
		return nil, s.add(0, row)
	}
	return nil, nil
}

// End is an [engine.Func] that completes the table.
func (g *Gathered) End([]driver.Value) (driver.Value, error) {
	if s := g.state(); !s.complete {
		s.complete = true
		g.Space.Completed++
	}
	return int64(1), nil
}

// Choose implements [engine.Table]. The number of rows is not known. A high estimate keeps the table out of cross joins.
func (g *Gathered) Choose(q engine.Question) engine.Choice {
	for i, l := range q.Limits {
		if l == (engine.Limit{Column: g.Columns, Op: "="}) {
			return engine.Choice{Plan: "gathered", Uses: []int{i}, Exact: true, Rows: 1 << 20, Cost: 1 << 21}
		}
	}
	return engine.Impossible("")
}

// ScanWhole implements [engine.Whole].
func (g *Gathered) ScanWhole() bool { return true }

// Scan implements [engine.Table].
func (g *Gathered) Scan(string, []driver.Value) (engine.Cursor, error) {
	s := g.state()
	if !s.complete {
		return nil, errNotGathered
	}
	return &gatheredCursor{bucketReader: s.read(0), tick: g.Space.Tick}, nil
}

var errNotGathered = errors.New("the rows of a subquery are read before they are computed")

type gatheredCursor struct {
	bucketReader
	tick func() error
	n    int64
}

// Next implements [engine.Cursor].
func (c *gatheredCursor) Next() (bool, error) {
	there, err := c.next()
	if c.n++; there {
		err = c.tick()
	}
	return there, err
}

// Column implements [engine.Cursor].
func (c *gatheredCursor) Column(i int) (driver.Value, error) {
	if i == len(c.row) {
		return int64(1), nil
	}
	return c.row[i], nil
}

// ID implements [engine.Cursor].
func (c *gatheredCursor) ID() (int64, error) { return c.n, nil }

// Close implements [engine.Cursor].
func (c *gatheredCursor) Close() {}
