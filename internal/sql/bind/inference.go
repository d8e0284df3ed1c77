package bind

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// This file has the pass that only finds the types of parameters. It visits the clauses of a query in the order of
// PostgreSQL's parser/analyze.c, which is not the order in which the engine's query can be written. Expressions are
// checked as usual. The pass continues after most errors, since the binding that follows reports them.

// noText stands for the engine's text of a query in this pass.
const noText = "SELECT NULL"

// Inferring reports whether the binder only looks for the types of parameters. A view has none.
func (b *Binder) Inferring() bool { return b.Typing != nil && b.Typing.Inferring && !b.inView() }

// Open returns a scope for a query whose consumer gives types to the parameters that are whole output columns, as
// INSERT and UNION do. It must pass each column's [Attribute.Value] to [Binder.Cast].
func (b *Binder) Open(outer *Scope) *Scope {
	if !b.Inferring() {
		return outer
	}
	return &Scope{Outer: outer, open: true}
}

// Value returns an output column as an expression.
func (a *Attribute) Value() *Node {
	if a.untyped != nil {
		same := *a.untyped
		return &same
	}
	return Native(a.Typ, a.Text)
}

// inferQuery returns the columns of a query whose WITH is in s.
func (b *Binder) inferQuery(q *syntax.Query, s *Scope) (columns []*Attribute, err error) {
	switch body := q.Body.(type) {
	case *syntax.Select:
		columns, err = b.inferSelect(body, q.Order, s)
	case *syntax.Query:
		_, columns, err = b.Query(body, b.Open(s))
	case *syntax.Values:
		_, columns, err = b.values(body, s)
	case *syntax.SetOp:
		_, columns, err = b.combined(body, s)
	}
	if err != nil {
		return nil, err
	}
	for _, x := range []syntax.Expr{q.Offset, q.Limit} {
		b.inferAs(x, &Scope{Outer: s}, types.Of(types.Int8))
	}
	b.inferWindows(s)
	if s.Outer == nil || !s.Outer.open {
		for _, c := range columns {
			b.closeColumn(c)
		}
	}
	return columns, nil
}

// inferSelect visits FROM, the select list, WHERE, HAVING, ORDER BY, GROUP BY and DISTINCT.
func (b *Binder) inferSelect(sel *syntax.Select, order []syntax.Order, s *Scope) ([]*Attribute, error) {
	if err := b.fromClause(sel, order, s); err != nil {
		return nil, err
	}
	s.sets = true
	items, err := b.Expand(sel.Items, s)
	if err == nil {
		err = b.checkOutputs(sel, items, order)
	}
	if err != nil {
		return nil, err
	}
	columns := make([]*Attribute, len(items))
	for i, it := range items {
		n := it.Node
		if n == nil {
			n = b.infer(it.Expr, s)
		}
		c := &Attribute{Name: it.Name(), Typ: n.Typ, Text: "c" + itoa(i+1), fields: n.fields}
		if n.isUntyped() {
			c.untyped = n
		} else if n.Typ.Kind == types.Unknown {
			c.Typ, c.Loose = types.Of(types.Text), true
		}
		columns[i] = c
	}
	b.inferAs(sel.Where, s, types.Of(types.Bool))
	b.inferAs(sel.Having, s, types.Of(types.Bool))
	key := func(x syntax.Expr, item int) {
		if item < 0 {
			item = slices.IndexFunc(items, func(it Output) bool { return it.Node == nil && b.same(it.Expr, x) })
		}
		if item < 0 {
			b.inferAs(x, s, types.Of(types.Text))
		} else if c := columns[item]; c.untyped != nil && (!isParam(x) || b.current(c.untyped).isUntyped()) {
			b.closeColumn(c)
		}
	}
	sortKey := func(x syntax.Expr) {
		item, _ := b.output(x, columns, func(int, int) bool { return true })
		key(x, item)
	}
	for _, o := range order {
		sortKey(o.Expr)
	}
	for _, x := range groupingLeaves(sel.Group) {
		item, _ := b.groupItem(x, items, s)
		key(x, item)
	}
	for _, x := range sel.DistinctOn {
		sortKey(x)
	}
	if sel.Distinct {
		for _, c := range columns {
			b.closeColumn(c)
		}
	}
	return columns, nil
}

func isParam(x syntax.Expr) bool {
	_, is := x.(*syntax.Param)
	return is
}

// groupingLeaves returns the expressions of a GROUP BY, without its sets.
func groupingLeaves(list []syntax.Expr) (leaves []syntax.Expr) {
	for _, x := range list {
		if g, is := x.(*syntax.Grouping); is {
			leaves = append(leaves, groupingLeaves(g.List)...)
		} else {
			leaves = append(leaves, listed(x)...)
		}
	}
	return leaves
}

// closeColumn makes an output column text if it is an untyped parameter.
func (b *Binder) closeColumn(c *Attribute) {
	if c.untyped == nil {
		return
	}
	c.Typ, c.untyped = b.fix(c.untyped, types.Of(types.Text)).Typ, nil
}

// inferWindows visits the windows of a SELECT: those of its WINDOW clause, and then those of its calls.
func (b *Binder) inferWindows(s *Scope) {
	if s.steps == nil {
		return
	}
	var all []*syntax.Window
	for i := range s.windows {
		w := s.windows[i]
		w.Name = w.Base
		all = append(all, &w)
	}
	for _, w := range append(all, s.steps.unvisited...) {
		for _, o := range w.Order {
			b.inferAs(o.Expr, s, types.Of(types.Text))
		}
		for _, x := range w.Partition {
			b.inferAs(x, s, types.Of(types.Text))
		}
		if w.Offsets != nil {
			_, _, _, _ = b.window(w, s, 0)
		}
	}
}

// infer checks an expression. A wrong one counts as NULL.
func (b *Binder) infer(x syntax.Expr, s *Scope) *Node {
	n, err := b.Expr(x, s)
	if err != nil {
		return Constant(types.Of(types.Unknown), nil)
	}
	return n
}

// inferAs checks an expression, which may be nil, and gives it a type if it is an untyped parameter.
func (b *Binder) inferAs(x syntax.Expr, s *Scope, t types.Type) {
	if x == nil {
		return
	}
	if n := b.infer(x, s); n.isUntyped() {
		_, _ = b.Cast(n, t, builtin.Implicitly)
	}
}

// ReadFirst returns a list with its expressions checked, if the binder is inferring. PostgreSQL reads all values of a
// row or of a SET before it converts any of them.
func (b *Binder) ReadFirst(list []syntax.Expr, s *Scope) []syntax.Expr {
	if !b.Inferring() {
		return list
	}
	read := slices.Clone(list)
	for i, x := range list {
		switch x := x.(type) {
		case nil, *syntax.Default:
		case *syntax.Row:
			row := *x
			row.List = b.ReadFirst(x.List, s)
			read[i] = &row
		default:
			read[i] = checked{b.infer(x, s)}
		}
	}
	return read
}

// inferSublink visits a comparison of a value or a row with the rows of a query. The query comes first.
func (b *Binder) inferSublink(op string, left syntax.Expr, q *syntax.Query, s *Scope, at int) (*Node, error) {
	_, columns, err := b.Query(q, s)
	if err != nil {
		return nil, err
	}
	list := []syntax.Expr{left}
	if row, is := left.(*syntax.Row); is {
		list = row.List
	}
	nodes, err := b.Exprs(list, s)
	if err != nil {
		return nil, err
	}
	for i := range min(len(nodes), len(columns)) {
		if _, err := b.binary(op, nodes[i], columns[i].Value(), at); err != nil {
			return nil, err
		}
	}
	return Native(types.Of(types.Bool), "("+noText+")", nodes...), nil
}
