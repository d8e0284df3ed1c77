package sql

import (
	"database/sql/driver"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// total is count, sum, avg, min or max of a column, in a direct query without GROUP BY. Sums and
// averages use the engine's own aggregate functions, and get the same values in the same order.
type total struct {
	column int // its place; -1 for count(*)
	typ    types.Type
	begin  func() accumulator
}

// needsOrder reports whether the order of the rows may change how the total is rounded, or whether it overflows.
func (t total) needsOrder() bool {
	return t.typ.Kind == types.Float4 || t.typ.Kind == types.Float8 || t.typ.Kind == types.IntervalKind
}

// accumulator is the part of [engine.Aggregate] that a query without windows needs.
type accumulator interface {
	Add(args []driver.Value) error
	Value() (driver.Value, error)
}

// totals plans a query whose items are all totals. It reports false if the query is of another
// kind, or if the engine can make better use of an index.
func (b *planner) totals(d *direct, q *syntax.Query, items []syntax.Item, s *bind.Scope) bool {
	if len(items) == 0 || q.Order != nil || q.Limit != nil || q.Offset != nil {
		return false
	}
	var list []total
	ends := true // all are min or max of an indexed column, for which the engine reads the ends of indexes
	for _, it := range items {
		call, is := it.Expr.(*syntax.Call)
		if !is {
			return false
		}
		t, ok := b.total(d.source.table, call, s)
		if !ok {
			return false
		}
		list = append(list, t)
		ends = ends && (call.Name.Name == "min" || call.Name.Name == "max") && s.Relations[0].Columns[t.column].Sorted != ""
	}
	if ends || !d.choose(nil, false) {
		return false
	}
	if a := parseAccess(d.plan); a.index != 0 || a.equal == 0 {
		if b.partial != nil && a.bounded() { // the engine chooses between two indexes
			return false
		}
		d.partial = b.partial
	}
	d.totals = list
	return true
}

// total plans one call. The binder chooses the aggregate function, as it does for the engine.
func (b *planner) total(t *tables.Table, call *syntax.Call, s *bind.Scope) (total, bool) {
	name, count := call.Name.Name, func() accumulator { return new(valueCount) }
	if !slices.Contains([]string{"count", "sum", "avg", "min", "max"}, name) || call.Distinct || call.Over != nil || call.Filter != nil || call.Order != nil {
		return total{}, false
	}
	if call.Star || len(call.Args) != 1 {
		return total{-1, types.Of(types.Int8), count}, call.Star && name == "count"
	}
	place := b.place(call.Args[0], s)
	if place < 0 {
		return total{}, false
	}
	arg, err := b.Expr(call.Args[0], s)
	if err != nil {
		return total{}, false
	}
	text, typ, err := b.AggregateText(call, name, []*bind.Node{arg})
	function, _, _ := strings.Cut(text, "(")
	if err != nil || text != function+"("+b.Ordered(arg)+")" { // it converts the argument first
		return total{}, false
	}
	switch column, begin := &t.Columns[place], builtin.Aggregates[function]; {
	case function == "count":
		return total{place, typ, count}, true
	case function == "min" || function == "max":
		return total{place, typ, func() accumulator { return &extreme{greatest: function == "max"} }}, ordersPlainly(column)
	case begin != nil:
		_, keeps := begin().(engine.Keeper) // then the engine must count its memory
		return total{place, typ, func() accumulator { return begin() }}, !keeps
	}
	return total{}, false
}

// ordersPlainly reports whether the engine has the values of a column as integers or as text
// that is compared byte by byte.
func ordersPlainly(c *tables.Column) bool {
	plain := []types.Kind{types.Date, types.Timestamp, types.TimestampTZ, types.Text, types.Varchar}
	return !c.Typ.Array && c.Enum == "" && (c.Typ.IsInteger() || slices.Contains(plain, c.Typ.Kind))
}

// valueCount counts the values that are not NULL.
type valueCount int64

func (c *valueCount) Add(args []driver.Value) error {
	if args[0] != nil {
		*c++
	}
	return nil
}

func (c *valueCount) Value() (driver.Value, error) { return int64(*c), nil }

// extreme is the least or the greatest value of a column that ordersPlainly accepts.
type extreme struct {
	greatest bool
	value    driver.Value
}

func (e *extreme) Add(args []driver.Value) error {
	better := e.value == nil
	switch v := args[0].(type) {
	case int64:
		better = better || (v > e.value.(int64)) == e.greatest
	case string:
		better = better || (v > e.value.(string)) == e.greatest
	}
	if better {
		e.value = args[0]
	}
	return nil
}

func (e *extreme) Value() (driver.Value, error) { return e.value, nil }

// narrowRuns is the number of narrow runs after which a prepared total stops counting a range of the primary key in
// advance, which costs as much as reading a few rows.
const narrowRuns = 16

// totalling is one run of a query of totals.
type totalling struct {
	*direct
	values []any // of the tests
	sums   []accumulator
	arg    []driver.Value
}

// runTotals gives the one row of a query of totals. known are the values that its plan uses.
func (d *direct) runTotals(r *tables.Reader, args, values []any, known []driver.Value, give func(row []any) error) error {
	run := &totalling{direct: d, values: values, arg: make([]driver.Value, 1)}
	run.reset()
	if !slices.Contains(values, nil) { // nothing compares with NULL
		if err := run.scan(r, args, known); err != nil {
			return err
		}
	}
	d.narrow = min(d.narrow+1, narrowRuns)
	if d.source.session.rows > rowsBeforeKeptChunks {
		d.narrow = 0
	}
	row := make([]any, len(d.totals))
	for i, t := range d.totals {
		v, err := run.sums[i].Value()
		if err != nil {
			return err
		}
		row[i] = bind.FromEngine(t.typ, v)
	}
	return give(row)
}

func (t *totalling) reset() {
	t.sums = nil
	for _, x := range t.totals {
		t.sums = append(t.sums, x.begin())
	}
}

// scan adds all rows: column by column where the ledger alone has them, otherwise through a cursor.
func (t *totalling) scan(r *tables.Reader, args []any, known []driver.Value) error {
	if t.partial != nil {
		return t.scanPartial(r, args)
	}
	table, s, a := t.source.table, t.source.session, parseAccess(t.plan)
	_, keys, err := keySpan(table, a, known)
	if err != nil {
		return err
	}
	if a.single(table, known) || string(keys.From) >= string(keys.To) {
		return t.scanRows(t.plan, known)
	}
	if r.Watched {
		r.Read(keys.From, keys.To) // which may wait for a lock, and then move the reader
	}
	staysNarrow := a.index == 0 && t.narrow == narrowRuns
	if a.bounded() && !staysNarrow {
		if done, err := t.scanWide(r, a, keys); done {
			return err
		}
	}
	w, local := r.Local(keys)
	if a.index != 0 || !local || table.Encrypted() || !s.db.fast.Take(fastpath.Chunks) { // kept columns would outlive an erasure
		return t.scanRows(t.plan, known)
	}
	t.source.countSearch(a)
	for chunk, err := range s.db.memo.Columns.Chunks(w, table, keys, t.places()) {
		if err != nil {
			return err
		}
		at := 0
		column := func(place int) (any, tables.Member) { return chunk.Vectors[place].At(at) }
		for ; at < chunk.Rows; at++ {
			if err := s.tick(); err != nil {
				return err
			}
			if err := t.add(column); err != nil {
				return err
			}
		}
	}
	return nil
}

// scanWide adds the rows of a range from the chunks of the whole table. If done is false, it has added none.
func (t *totalling) scanWide(r *tables.Reader, a access, keys tables.Span) (done bool, err error) {
	s := t.source.session
	w := t.source.wide(r, a, keys, t.places(), !slices.ContainsFunc(t.totals, total.needsOrder))
	if w == nil {
		return false, nil
	}
	if !w.pays || !w.take() {
		s.db.memo.Columns.Missed(&w.Range, w.rows)
		return false, nil
	}
	t.source.countSearch(a)
	var row tables.ChunkRow
	column := func(place int) (any, tables.Member) { return row.Chunk.Vectors[place].At(row.At) }
	before := s.rows
	for batch, err := range w.batches() {
		if err != nil {
			s.rows = before
			t.reset()
			return false, nil
		}
		for _, row = range batch {
			if w.notes {
				w.note(row)
			}
			passes, err := t.passes(column)
			inRange := passes || t.partial == nil // only such rows count against the limit
			if err == nil && inRange {
				err = s.tick()
			}
			if err == nil && passes {
				err = t.accumulate(column)
			}
			if err != nil {
				return true, err
			}
		}
	}
	return true, nil
}

func (t *totalling) scanRows(plan string, known []driver.Value) error {
	found, err := t.source.Scan(plan, known)
	if err != nil {
		return err
	}
	defer found.Close()
	c, reads := found.(*cursor), len(t.places()) > 0
	column := func(place int) (any, tables.Member) { return nil, c.members[place] }
	for {
		there, err := c.Next()
		if err == nil && there && reads {
			err = c.load()
		}
		if err != nil || !there {
			return err
		}
		if err := t.add(column); err != nil {
			return err
		}
	}
}

// places are those of the columns that the query reads.
func (t *totalling) places() (list []int) {
	for _, x := range t.tests {
		list = append(list, x.column)
	}
	for _, x := range t.totals {
		if x.column >= 0 {
			list = append(list, x.column)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// add adds a row if it passes the tests. column gives its values as [tables.Vector.At] does.
func (t *totalling) add(column func(place int) (any, tables.Member)) error {
	passes, err := t.passes(column)
	if err != nil || !passes {
		return err
	}
	return t.accumulate(column)
}

func (t *totalling) passes(column func(place int) (any, tables.Member)) (_ bool, err error) {
	columns := t.source.table.Columns
	for i, x := range t.tests {
		v, m := column(x.column)
		if v == nil {
			if v, err = memberValue(columns[x.column].Typ, m); err != nil {
				return false, err
			}
		}
		if v == nil || !bind.Holds(x.op, types.Cmp(x.value.Typ, v, t.values[i])) {
			return false, nil
		}
	}
	return true, nil
}

func (t *totalling) accumulate(column func(place int) (any, tables.Member)) (err error) {
	columns := t.source.table.Columns
	for i := range t.totals {
		if place := t.totals[i].column; place < 0 {
			t.arg[0] = true
		} else if v, m := column(place); v != nil {
			t.arg[0] = bind.ToEngine(columns[place].Typ, v)
		} else if t.arg[0], err = engineValue(columns[place].Typ, m); err != nil {
			return err
		}
		if err := t.sums[i].Add(t.arg); err != nil {
			return err
		}
	}
	return nil
}
