package engine

import (
	"database/sql/driver"
	"fmt"
	"math"
	"slices"
	"strconv"

	"modernc.org/sqlite/vtab"

	"graven/internal/sql/kept"
)

// Table is where rows come from. SQLite's contract for virtual tables (https://sqlite.org/vtab.html) requires:
//
//   - Each column has its value, also a hidden one that stands for an argument. SQLite may test even an exact limit
//     again, and always does so after the first 16.
//   - No two rows have the same id, and the id of a row does not depend on the plan or on which columns were read. An OR
//     and a RIGHT JOIN find rows again by it.
//   - A plan returns at least the rows within its limits, in the order that it has promised.
type Table interface {
	// Choose says how the rows that fit would be found. It is called several times for a statement, with
	// other limits each time.
	Choose(q Question) Choice
	// Scan finds them by a plan of Choose; args are the values of the limits that it uses, in that order.
	Scan(plan string, args []driver.Value) (Cursor, error)
}

// Question is what a statement wants of a table.
type Question struct {
	Limits []Limit
	Order  []Order
	// Columns has a bit for each column that the statement uses. The highest bit stands for all further columns too.
	Columns uint64
}

// Limit compares a column with a value that will be known.
type Limit struct {
	Column int
	Op     string // =, <, <=, >, >=, is null, is not null; is: = that also finds NULL
}

// Order is a column to order by. NULL is the least value of all here.
type Order struct {
	Column int
	Desc   bool
}

// Choice is a way to find rows. They may be more than fit: SQLite looks at them again, unless it is exact.
type Choice struct {
	Plan    string
	Uses    []int // numbers of the limits whose values it wants
	Exact   bool
	Ordered bool  // they come in the order that was asked for
	Unique  bool  // it is one at most
	Rows    int64 // how many, about
	Cost    float64
	Inexact int // so many of Uses, the last ones, are tested again even if it is exact
}

// Cursor goes over rows.
type Cursor interface {
	// Next goes to the next row, also to the first; false: there is none.
	Next() (bool, error)
	Column(i int) (driver.Value, error)
	// ID is the same whenever the cursor comes to the same row, whichever way.
	ID() (int64, error)
	Close()
}

// table is a Table as SQLite wants it.
type table struct {
	conn    *Conn
	is      Table
	columns string
	asked   []vtab.Constraint // by the last question that was not about an alternative
}

type module struct{ engine *Engine }

func (m module) Create(ctx vtab.Context, args []string) (vtab.Table, error) {
	n, err := strconv.ParseInt(args[len(args)-1], 10, 64)
	if err != nil {
		return nil, err
	}
	t, ok := m.engine.item(n).(*table)
	if !ok {
		return nil, fmt.Errorf("there is no table %d", n)
	}
	return t, ctx.Declare("CREATE TABLE t(" + t.columns + ")")
}

func (m module) Connect(ctx vtab.Context, args []string) (vtab.Table, error) {
	return m.Create(ctx, args)
}

func (t *table) Disconnect() error { return nil }
func (t *table) Destroy() error    { return nil }

// MaxExact is the number of limits of a plan that SQLite can do without testing.
const MaxExact = 16

// Whole is a table that takes arguments, such as a function in FROM. If ScanWhole returns true, the table is not scanned
// once for each alternative of an OR. For such scans SQLite computes the arguments again, compares them with =, and leaves
// out those that have a subquery.
type Whole interface{ ScanWhole() bool }

// Impossible is the choice of a table whose arguments are not known yet. The driver cannot tell SQLite so. Its rows make
// such a join order lose, because the table with the arguments must follow. A higher cost would not: in a join around
// this table, SQLite raises the cost of scanning the others to it.
func Impossible(plan string) Choice {
	return Choice{Plan: plan, Rows: math.MaxInt64, Cost: 1 << 40}
}

// Possible reports whether a choice is not [Impossible].
func Possible(c Choice) bool { return c.Rows != math.MaxInt64 }

var ops = map[vtab.ConstraintOp]string{
	vtab.OpEQ: "=", vtab.OpLT: "<", vtab.OpLE: "<=", vtab.OpGT: ">", vtab.OpGE: ">=", vtab.OpISNULL: "is null", vtab.OpIS: "is",
	vtab.OpISNOTNULL: "is not null",
}

func (t *table) BestIndex(info *vtab.IndexInfo) (err error) {
	defer t.conn.guard(&err)
	q := Question{Columns: info.ColUsed}
	var at []int // of each limit, where it stands
	first := 0
	if w, is := t.is.(Whole); is && w.ScanWhole() {
		first = t.ofAlternative(info.Constraints) // without them, several scans cost more than one
	}
	for i, c := range info.Constraints {
		if op := ops[c.Op]; op != "" && c.Usable && c.Column >= 0 && i >= first {
			q.Limits, at = append(q.Limits, Limit{c.Column, op}), append(at, i)
		}
	}
	for _, o := range info.OrderBy {
		q.Order = append(q.Order, Order{o.Column, o.Desc})
	}
	c := t.is.Choose(q)
	info.IdxStr, info.OrderByConsumed = c.Plan, c.Ordered && len(q.Order) > 0
	info.EstimatedRows, info.EstimatedCost = max(c.Rows, 1), max(c.Cost, 1)
	if c.Unique {
		info.IdxFlags = vtab.IndexScanUnique
	}
	for n, i := range c.Uses {
		info.Constraints[at[i]].ArgIndex, info.Constraints[at[i]].Omit = n, c.Exact && n < len(c.Uses)-c.Inexact
	}
	return nil
}

// ofAlternative returns how many constraints, the first ones, come from one alternative of an OR. SQLite does not say so.
// It asks about the whole condition first, and then puts the constraints of each alternative before those.
func (t *table) ofAlternative(all []vtab.Constraint) int {
	more := len(all) - len(t.asked)
	same := func(a, b vtab.Constraint) bool { return a.Column == b.Column && a.Op == b.Op }
	if len(t.asked) > 0 && more > 0 && slices.EqualFunc(all[more:], t.asked, same) {
		return more
	}
	t.asked = all
	return 0
}

func (t *table) Open() (vtab.Cursor, error) { return &cursor{table: t}, nil }

// cursor is a Cursor as SQLite wants it: it begins on the first row.
type cursor struct {
	table *table
	is    Cursor
	end   bool
	moved int // how often

	long map[int]vtab.Value // the long texts of this row: SQLite asks again for each row of an inner loop
}

func (c *cursor) Filter(_ int, plan string, args []vtab.Value) (err error) {
	defer c.table.conn.guard(&err)
	_ = c.Close()
	if c.is, err = c.table.is.Scan(plan, args); err != nil {
		return err
	}
	return c.Next()
}

func (c *cursor) Next() (err error) {
	defer c.table.conn.guard(&err)
	c.table.conn.made = 0
	clear(c.long)
	if c.moved++; c.moved&1023 == 0 {
		if err := c.table.conn.ctx.Err(); err != nil {
			return err
		}
	}
	there, err := c.is.Next()
	c.end = !there || err != nil
	return err
}

func (c *cursor) Eof() bool { return c.end }

func (c *cursor) Column(i int) (v vtab.Value, err error) {
	defer c.table.conn.guard(&err)
	if text, known := c.long[i]; known {
		return text, nil
	}
	v, err = c.is.Column(i)
	if text, _ := v.(string); len(text) >= kept.Worthwhile && err == nil {
		if c.long == nil {
			c.long = map[int]vtab.Value{}
		}
		c.long[i] = v
	}
	return v, err
}

func (c *cursor) Rowid() (n int64, err error) {
	defer c.table.conn.guard(&err)
	return c.is.ID()
}

func (c *cursor) Close() error {
	if c.is != nil {
		c.is.Close()
		c.is = nil
	}
	return nil
}
