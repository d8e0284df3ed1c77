package sql

import (
	"database/sql/driver"
	"strconv"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// systemRows is a table of the system as the engine reads it. Programs join ten of these, so rows are found by any
// column that is a number or a text. The rows of each [pgcatalog.Part] are computed when a scan first needs them.
type systemRows struct {
	session *Session
	table   *pgcatalog.Table
	catalog *pgcatalog.Catalog
	slot    int          // of the position that it shows
	types   []types.Type // of the columns, and last of tableoid

	statement    int  // that last read the rows
	listsHistory bool // as the session said then
	computedRows
}

// computedRows are the rows of a system table so far. Rows are only appended, so their numbers serve as ids.
type computedRows struct {
	rows           [][]any
	parts          map[pgcatalog.Part]bool // whose rows are among them
	hasDefinitions bool                    // all parts but the histories are
	hasHistories   bool
	indexes        map[int]*columnIndex
}

// columnIndex finds rows by the value of a column.
type columnIndex struct {
	numbers map[driver.Value][]int
	covered int // how many rows it has seen
}

// dropStale forgets the rows of an earlier statement if they may have changed.
func (t *systemRows) dropStale() {
	s := t.session
	now := s.observed.statement
	if t.parts == nil || t.statement != now && (t.table.Live || t.listsHistory != s.listsHistory()) {
		t.computedRows = computedRows{parts: map[pgcatalog.Part]bool{}, indexes: map[int]*columnIndex{}}
		t.listsHistory = s.listsHistory()
	}
	t.statement = now
}

// compute adds at least the rows that are within some limits.
func (t *systemRows) compute(limits []pgcatalog.Limit) error {
	if t.hasDefinitions && t.hasHistories {
		return nil
	}
	if parts, found := t.table.PartsWithin(t.catalog, limits); found && t.session.db.fast.Take(fastpath.CatalogParts) {
		return t.add(parts)
	}
	if !t.hasDefinitions {
		if err := t.add(t.table.DefinitionParts(t.catalog)); err != nil {
			return err
		}
		t.hasDefinitions = true
	}
	if t.table.ExcludesHistories(limits) {
		return nil
	}
	err := t.add(t.table.HistoryParts(t.catalog))
	t.hasHistories = err == nil
	return err
}

func (t *systemRows) add(parts []pgcatalog.Part) error {
	widen := func(of *tables.Table) (*tables.Table, error) { return t.session.widened(of, t.slot) }
	for _, part := range parts {
		if t.parts[part] {
			continue
		}
		rows, err := t.table.RowsOf(t.catalog, part, widen)
		if err != nil {
			return err
		}
		t.rows = append(t.rows, rows...)
		t.parts[part] = true
	}
	return nil
}

func (t *systemRows) indexable(column int) bool {
	return column < len(t.table.Columns) && (t.types[column].IsText() || t.types[column].IsInteger())
}

// index is that of an indexable column over the rows so far. It is nil if the column has values that can change.
func (t *systemRows) index(column int) map[driver.Value][]int {
	x := t.indexes[column]
	if x == nil {
		x = &columnIndex{numbers: map[driver.Value][]int{}}
		t.indexes[column] = x
	}
	for ; x.covered < len(t.rows); x.covered++ {
		value := t.rows[x.covered][column]
		if _, lazy := value.(pgcatalog.Lazy); lazy {
			return nil
		}
		v := bind.ToEngine(t.types[column], value)
		x.numbers[v] = append(x.numbers[v], x.covered)
	}
	return x.numbers
}

// Choose implements [engine.Table]. The plan has a column and an operator for each limit that it uses.
func (t *systemRows) Choose(q engine.Question) (choice engine.Choice) {
	var plan []string
	var limits []pgcatalog.Limit
	for i, l := range q.Limits {
		isBound := strings.ContainsAny(l.Op, "<>")
		if t.indexable(l.Column) && (l.Op == "=" || isBound && t.table.TakesRange(l.Column)) {
			choice.Uses = append(choice.Uses, i)
			plan = append(plan, strconv.Itoa(l.Column)+" "+l.Op)
			limits = append(limits, pgcatalog.Limit{Column: l.Column, Op: l.Op})
		}
	}
	choice.Plan = strings.Join(plan, ",")
	choice.Rows, choice.Cost = t.estimate(limits)
	return choice
}

// estimate returns about how many rows are within limits, and the cost of finding them.
func (t *systemRows) estimate(limits []pgcatalog.Limit) (rows int64, cost float64) {
	if t.table.IsDivided() {
		return t.table.Estimate(limits)
	}
	t.dropStale()
	if t.table.Live || t.compute(nil) != nil { // its rows are known only when the statement runs
		if len(limits) > 0 {
			return 2, 2
		}
		return 100, 100
	}
	all := int64(len(t.rows)) + 1
	rows = all
	for _, l := range limits {
		rows = min(rows, all/int64(len(t.index(l.Column))+1)+1)
	}
	return rows, float64(rows)
}

// limitsOf returns the limits of a plan with their values. It leaves to the engine those with a value of another type,
// because 5 is 5.0. satisfiable is false if a value is NULL.
func (t *systemRows) limitsOf(plan string, args []driver.Value) (limits []pgcatalog.Limit, satisfiable bool) {
	for i, step := range strings.Split(plan, ",")[:len(args)] {
		number, op, _ := strings.Cut(step, " ")
		column, _ := strconv.Atoi(number) // Choose has written it
		if args[i] == nil {
			return nil, false
		}
		_, text := args[i].(string)
		_, whole := args[i].(int64)
		if text && t.types[column].IsText() || whole && t.types[column].IsInteger() {
			limits = append(limits, pgcatalog.Limit{Column: column, Op: op, Value: args[i]})
		}
	}
	return limits, true
}

// Scan implements [engine.Table].
func (t *systemRows) Scan(plan string, args []driver.Value) (engine.Cursor, error) {
	t.dropStale()
	if len(args) > 0 && !t.session.db.fast.Take(fastpath.CatalogSearch) {
		args = nil
	}
	limits, satisfiable := t.limitsOf(plan, args)
	if !satisfiable {
		return &systemCursor{some: true, at: -1}, nil
	}
	if err := t.compute(limits); err != nil {
		return nil, err
	}
	c := &systemCursor{table: t, rows: t.rows, at: -1}
	for _, l := range limits {
		if l.Op != "=" {
			continue
		}
		if x := t.index(l.Column); x != nil && (!c.some || len(x[l.Value]) < len(c.found)) {
			c.some, c.found = true, x[l.Value]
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
