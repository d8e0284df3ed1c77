package sql

import (
	"context"
	"database/sql/driver"
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// direct is the query that applications ask most: columns of one table, with conditions that compare them with values,
// in the order of an index. There is nothing in it to join, group or compute, so it needs no engine, and takes half the
// time.
type direct struct {
	source *source
	plan   string
	uses   []int // numbers of the tests whose values the plan wants
	tests  []test
	items  []int      // places of the columns
	limit  *bind.Node // nil: all
	offset *bind.Node
	totals []total // in place of items: the query gives one row, see directtotals.go

	partial *partialSearch // in place of the plan, for totals; may be nil
	narrow  int            // how many of the last runs of the totals have read few rows, up to narrowRuns
}

// test compares a column with a value that is known before the first row.
type test struct {
	column int // its place
	op     string
	value  *bind.Node
}

// direct plans a query that was checked; nil: the engine has to run it.
func (b *planner) direct(q *syntax.Query) *direct {
	sel, ok := q.Body.(*syntax.Select)
	if !ok || q.With != nil || q.Ties || len(sel.From) != 1 || sel.Distinct || sel.DistinctOn != nil || sel.Group != nil || sel.Having != nil || sel.Windows != nil {
		return nil
	}
	ref, ok := sel.From[0].(*syntax.TableRef)
	if !ok || ref.AsOf != nil || ref.Columns != nil || pgcatalog.Tables()[ref.Name.Name] != nil {
		return nil
	}
	t := b.Catalog.Tables.Get(b.session.relationName(b.Catalog, ref.Name))
	if t == nil {
		return nil
	}
	d := &direct{source: &source{session: b.session, table: t}}
	s := &bind.Scope{}
	if _, err := b.From(sel.From, s); err != nil {
		return nil
	}
	if !b.tests(d, sel.Where, s) {
		return nil
	}
	fast := b.session.db.fast
	if b.totals(d, q, sel.Items, s) {
		if !fast.Take(fastpath.Direct) || !fast.Take(fastpath.DirectTotals) {
			return nil
		}
		return d
	}
	names := map[string]int{}
	for _, it := range sel.Items {
		if it.Star && it.Table == "" {
			for i := range t.Columns {
				d.items = append(d.items, i)
			}
			continue
		}
		i := b.place(it.Expr, s)
		if it.Star || i < 0 {
			return nil
		}
		if d.items = append(d.items, i); it.Alias != "" {
			names[it.Alias] = i
		}
	}
	for _, x := range []struct {
		expr syntax.Expr
		to   **bind.Node
	}{{q.Limit, &d.limit}, {q.Offset, &d.offset}} {
		if x.expr == nil {
			continue
		}
		n, err := b.Expr(x.expr, &bind.Scope{})
		if err == nil {
			n, err = b.Cast(n, types.Of(types.Int8), builtin.Implicitly)
		}
		if err != nil || !n.Settled() {
			return nil
		}
		*x.to = n
	}
	var order []engine.Order
	for _, o := range q.Order {
		i := b.place(o.Expr, s)
		if c, is := o.Expr.(*syntax.Column); is && c.Name.Schema == "" { // names of the result come first
			if at, named := names[c.Name.Name]; named {
				i = at
			}
		}
		if i < 0 || o.Nulls != "" && (o.Nulls == "first") != o.Desc {
			return nil
		}
		order = append(order, engine.Order{Column: i, Desc: o.Desc})
	}
	if !d.choose(order, slices.ContainsFunc(t.Indexes, bind.UsableComputed)) || !fast.Take(fastpath.Direct) {
		return nil
	}
	return d
}

// place is that of a column of the table; -1: the expression is another one.
func (b *planner) place(x syntax.Expr, s *bind.Scope) int {
	if _, is := x.(*syntax.Column); !is {
		return -1
	}
	n, err := b.Expr(x, s)
	if err != nil {
		return -1
	}
	return placeOf(n)
}

func placeOf(n *bind.Node) int {
	if len(n.Cols) != 1 || n.Do != nil || n.Text != n.Cols[0].Text {
		return -1
	}
	if a, b := n.Typ, n.Cols[0].Typ; a.Plain() != b.Plain() && !(a.IsText() && b.IsText()) && !(a.IsInteger() && b.IsInteger()) {
		return -1
	}
	return n.Cols[0].Place - 1
}

// tests takes a condition apart; false: there is more in it than comparisons.
func (b *planner) tests(d *direct, x syntax.Expr, s *bind.Scope) bool {
	switch x := x.(type) {
	case nil:
		return true
	case *syntax.Binary:
		if x.Op == "and" {
			return b.tests(d, x.L, s) && b.tests(d, x.R, s)
		}
		return bind.Turned[x.Op] != "" && b.test(d, x.Op, x.L, x.R, s)
	case *syntax.Between:
		return !x.Not && !x.Symmetric && b.test(d, ">=", x.X, x.Low, s) && b.test(d, "<=", x.X, x.High, s)
	}
	return false
}

func (b *planner) test(d *direct, op string, x, y syntax.Expr, s *bind.Scope) bool {
	l, err1 := b.Expr(x, s)
	r, err2 := b.Expr(y, s)
	if err1 != nil || err2 != nil {
		return false
	}
	l, r, err := b.Match(op, l, r, 0)
	if err != nil {
		return false
	}
	if placeOf(l) < 0 {
		l, r, op = r, l, bind.Turned[op]
	}
	i := placeOf(l)
	if i < 0 || !r.Settled() || r.Wild || d.source.table.Columns[i].Typ.Array || l.Typ.Kind >= types.IntervalKind {
		return false
	}
	d.tests = append(d.tests, test{i, op, r})
	return true
}

// choose finds the way to the rows; false: in the order that is wanted there is none worth going.
func (d *direct) choose(order []engine.Order, mayUsePartial bool) bool {
	if !d.source.maySearch() {
		d.plan = access{}.String()
		return order == nil
	}
	q := engine.Question{}
	for _, x := range d.tests {
		q.Limits = append(q.Limits, engine.Limit{Column: x.column, Op: x.op})
	}
	t := d.source.table
	best := engine.Choice{Cost: 1e18}
	ordered := engine.Choice{Cost: 1e18}
	for _, x := range append([]tables.Index{{Columns: t.Primary, Unique: true}}, t.Indexes...) {
		if x.Building || x.Computed() {
			continue
		}
		c := d.source.choose(x.Number, x.Columns, x.Unique, q)
		if c.Cost < best.Cost {
			best = c
		}
		a := parseAccess(c.Plan)
		ok, reverse := indexOrder(t, x.Columns, a.equal, order)
		if a.reverse, a.ordered = reverse, order != nil; ok && c.Cost < ordered.Cost {
			c.Plan = a.String()
			ordered = c
		}
	}
	if parseAccess(best.Plan).equal == 0 && len(d.tests) > 0 && mayUsePartial {
		return false // the engine's plan may use a partial index
	}
	d.plan, d.uses = ordered.Plan, ordered.Uses
	return ordered.Cost <= best.Cost || ordered.Cost < 1e18 && d.limit != nil && len(d.tests) == 0
}

// indexOrder reports whether an index gives rows in an order, as PostgreSQL has it: NULL is the greatest value in both.
func indexOrder(t *tables.Table, columns []int, equal int, order []engine.Order) (ok, reverse bool) {
	at := 0
	for _, o := range order {
		if slices.Contains(columns[:equal], t.Columns[o.Column].Number) {
			continue // it has one value
		}
		if equal+at >= len(columns) || t.Place(columns[equal+at]) != o.Column || t.Columns[o.Column].Typ.Kind == types.Enum || at > 0 && o.Desc != reverse {
			return false, false
		}
		at, reverse = at+1, o.Desc
	}
	return true, reverse
}

// bound is how many rows a LIMIT or OFFSET says; -1: nothing.
func bound(n *bind.Node, e *builtin.Env, args []any, word, code string) (int64, error) {
	if n == nil {
		return -1, nil
	}
	v, err := n.Eval(e, args)
	if err != nil || v == nil {
		return -1, err
	}
	if v.(int64) < 0 {
		return 0, sqlstate.New(code, "%s must not be negative", word)
	}
	return v.(int64), nil
}

func (d *direct) run(ctx context.Context, s *Session, r *tables.Reader, args []any, give func(row []any) error) error {
	s.readers = append(s.readers[:0], r)
	e := s.env()
	limit, err := bound(d.limit, e, args, "LIMIT", sqlstate.BadLimit)
	if err != nil {
		return err
	}
	offset, err := bound(d.offset, e, args, "OFFSET", sqlstate.BadOffset)
	if err != nil {
		return err
	}
	values := make([]any, len(d.tests))
	for i, x := range d.tests {
		if values[i], err = x.value.Eval(e, args); err != nil {
			return err
		}
	}
	t := d.source.table
	known := make([]driver.Value, len(d.uses))
	for i, n := range d.uses {
		known[i] = bind.ToEngine(t.Columns[d.tests[n].column].Typ, values[n])
	}
	if d.totals != nil {
		return d.runTotals(r, args, values, known, give)
	}
	if slices.Contains(values, nil) || limit == 0 {
		return nil // nothing compares with NULL
	}
	found, err := d.source.Scan(d.plan, known)
	if err != nil {
		return err
	}
	defer found.Close()
	c := found.(*cursor)
	row := make([]any, len(d.items))
next:
	for limit != 0 {
		there, err := c.Next()
		if err != nil || !there {
			return err
		}
		if err := c.load(); err != nil {
			return err
		}
		for i, x := range d.tests {
			v, err := c.value(x.column)
			if err != nil {
				return err
			}
			if v == nil || !bind.Holds(x.op, types.Cmp(x.value.Typ, v, values[i])) {
				continue next
			}
		}
		if offset > 0 {
			offset--
			continue
		}
		for i, at := range d.items {
			if row[i], err = c.value(at); err != nil {
				return err
			}
		}
		if err := give(row); err != nil {
			return err
		}
		limit--
	}
	return nil
}

// value is that of a column in the row that the cursor has loaded.
func (c *cursor) value(i int) (any, error) {
	return memberValue(c.source.table.Columns[i].Typ, c.members[i])
}

// memberValue is the value of a member of a row.
func memberValue(t types.Type, m tables.Member) (any, error) {
	if !m.There {
		return nil, nil
	}
	if t.IsText() || !t.Array && (t.Kind == types.JSON || t.Kind == types.JSONB) {
		return m.Text, nil
	}
	return types.Parse(t, m.Text)
}
