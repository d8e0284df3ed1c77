package bind

import (
	"bytes"
	"database/sql/driver"
	"slices"
	"strings"

	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/layers"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

func (b *Binder) inQuery(x *syntax.In, s *Scope, not string) (*Node, error) {
	left := []syntax.Expr{x.X}
	if r, ok := x.X.(*syntax.Row); ok {
		left = r.List
	}
	nodes, err := b.Exprs(left, s)
	if err != nil {
		return nil, err
	}
	relations, unstable := b.Relations, b.unstable
	q, err := b.Subquery(x.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.Text, q.Columns
	if len(columns) != len(nodes) {
		return nil, b.Wrong(x.At, sqlstate.Syntax, "subquery has %d columns, expected %d", len(columns), len(nodes))
	}
	var rights []string
	name := b.relationName()
	for i, n := range nodes {
		c := Native(columns[i].Typ, name+"."+columns[i].Text)
		l, r, err := b.Match("=", n, c, x.At)
		if err != nil {
			return nil, err
		}
		if err := pgfmt.Comparable(l.Typ); err != nil {
			return nil, b.At(err, x.At)
		}
		nodes[i] = l
		rights = append(rights, b.Ordered(r))
	}
	list, from := strings.Join(rights, ","), "("+text+") AS "+name
	repeats := b.unstable == unstable && !layers.Uses(text, 1, relations)
	if repeats && needsRowSet(x, len(nodes), s) && b.take(fastpath.RowMembership) {
		return q.in(types.Of(types.Bool), "("+not+b.inRowSet(nodes, list, from)+")", nodes...), nil
	}
	l := commaList(nodes, b.Ordered)
	if len(nodes) > 1 {
		l = "(" + l + ")"
	}
	n := q.in(types.Of(types.Bool), "("+l+" "+not+"IN (SELECT "+list+" FROM "+from+"))", nodes...)
	n.lookup = q.constant && len(nodes) == 1 && nodes[0].isColumn()
	return n, nil
}

// needsRowSet reports whether the engine would read all rows on the right of IN for each row that it does not find.
func needsRowSet(x *syntax.In, width int, s *Scope) bool {
	return width > 1 && width <= hashjoin.MaxRowWidth && !selects(s.condition, x)
}

// selects reports whether x is an IN that only AND and OR join to a condition. NULL is as good as false there, and
// the engine may search an index.
func selects(condition syntax.Expr, x *syntax.In) bool {
	switch c := condition.(type) {
	case *syntax.Binary:
		if c.Op == "and" || c.Op == "or" {
			return selects(c.R, x) || selects(c.L, x)
		}
	case *syntax.In:
		return c == x && !x.Not
	case *syntax.Quantified:
		return c.Query != nil && c.Query == x.Query && !x.Not
	}
	return false
}

// inRowSet writes row IN (SELECT columns FROM from) with a [hashjoin.RowSet].
func (b *Binder) inRowSet(row []*Node, columns, from string) string {
	set := &hashjoin.RowSet{Space: b.host.JoinSpace()}
	for _, n := range row {
		set.Hashes, set.Equal = append(set.Hashes, hashFor(n.Typ)), append(set.Equal, equalityFor(n.Typ))
	}
	number := func(name string, f engine.Func) string { // equal lists must have equal texts, as for GROUP BY
		key := name + " " + columns + " " + from + commaList(row, func(n *Node) string { return n.Typ.String() })
		if b.calls[key] == 0 {
			b.calls[key] = b.conn.Func(f)
			b.Numbers = append(b.Numbers, b.calls[key])
		}
		return itoa(int(b.calls[key]))
	}
	fill := "(SELECT v(" + number("end", set.End) + ",count(v(" + number("add", set.Add) + "," + columns + "))) FROM " + from + ")"
	return "x(" + number("has", set.Has) + "," + fill + "," + commaList(row, b.Emit) + ")"
}

func commaList(nodes []*Node, write func(*Node) string) string {
	return strings.Join(slicex.Map(nodes, write), ",")
}

// equalityFor returns the engine's equality for its values of a type.
func equalityFor(t types.Type) func(a, b driver.Value) bool {
	var compare func(a, b string) int
	if name, has := strings.CutPrefix(pgfmt.Collate(t), " COLLATE "); has {
		compare = pgfmt.Collations()[name]
	}
	return func(a, b driver.Value) bool {
		switch x := a.(type) {
		case []byte:
			y, is := b.([]byte)
			return is && bytes.Equal(x, y)
		case string:
			if y, is := b.(string); is && x != y && compare != nil {
				return compare(x, y) == 0
			}
			return a == b
		}
		return a == b || FromEngine(t, a) == FromEngine(t, b) // the engine may have a float as an integer
	}
}

// rowGroup is the rows of an IN list that are compared in the same types.
type rowGroup struct {
	left   []*Node // converted to those types; nil: the rows cannot be looked up
	rows   []*syntax.Row
	values [][]*Node
}

// rowIn is (a, b) IN ((1, 2), (3, 4)). Many rows of constants or parameters become a query.
func (b *Binder) rowIn(x *syntax.In, l *syntax.Row, s *Scope) (*Node, error) {
	many := b.host.Switches().Threshold(32)
	if b.Inferring() {
		in := *x
		l, in.List = &syntax.Row{List: b.ReadFirst(l.List, s)}, b.ReadFirst(x.List, s)
		x = &in
	}
	var groups []*rowGroup
	byKey := map[string]*rowGroup{}
	for _, e := range x.List {
		r, ok := e.(*syntax.Row)
		if !ok {
			return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "IN between a row and a value that is not a row is not supported")
		}
		var left, values []*Node
		if len(x.List) >= many {
			left, values = b.listedRow(x, l, r, s)
		}
		key := commaList(left, func(n *Node) string { return n.Typ.String() + " " + n.Key })
		g := byKey[key]
		if g == nil {
			g = &rowGroup{left: left}
			byKey[key], groups = g, append(groups, g)
		}
		g.rows, g.values = append(g.rows, r), append(g.values, values)
	}
	var parts []*Node
	for _, g := range groups {
		if g.left != nil && len(g.rows) >= many && b.take(fastpath.RowMembership) {
			parts = append(parts, b.inGroup(x, g, s))
			continue
		}
		for _, r := range g.rows {
			one, err := b.rows("=", l.List, r.List, s, x.At)
			if err != nil {
				return nil, err
			}
			parts = append(parts, one)
		}
	}
	return b.anyOf(parts, x, s)
}

// listedRow returns the operands of l = r, column by column, or nil if r must be compared on its own. That comparison
// also reports errors.
func (b *Binder) listedRow(x *syntax.In, l, r *syntax.Row, s *Scope) (left, values []*Node) {
	// A later expression may fail where an earlier column decides, as in (n, 1 / n).
	computed := func(e syntax.Expr) bool { _, is := e.(*syntax.Column); return !is }
	if len(l.List) < 2 || len(r.List) != len(l.List) || slices.ContainsFunc(l.List[1:], computed) {
		return nil, nil
	}
	plain := *s
	plain.filter = false
	for i := range l.List {
		n, err := b.binaryExpr(&syntax.Binary{Op: "=", L: l.List[i], R: r.List[i], At: x.At}, &plain)
		if err != nil || n.op != "=" || len(n.operands) != 2 || n.Volatile {
			return nil, nil
		}
		column, value := n.operands[0], n.operands[1]
		needsBounds := column.op == "cast" && s.joins != nil && s.joins.indexed(column.args[0]) && selects(s.condition, x)
		if needsBounds || !value.Settled() || value.Wild {
			return nil, nil
		}
		left, values = append(left, column), append(values, value)
	}
	return left, values
}

// inGroup is IN, without NOT, for the rows of a group.
func (b *Binder) inGroup(x *syntax.In, g *rowGroup, s *Scope) *Node {
	var columns, rows []string
	for i, n := range g.left {
		columns = append(columns, "column"+itoa(i+1)+collated(n.Typ))
	}
	for _, values := range g.values {
		rows = append(rows, "("+commaList(values, b.Emit)+")")
	}
	list, from := strings.Join(columns, ","), "(VALUES "+strings.Join(rows, ",")+")"
	if needsRowSet(x, len(g.left), s) {
		return Native(types.Of(types.Bool), b.inRowSet(g.left, list, from), g.left...)
	}
	left := commaList(g.left, func(n *Node) string {
		if s.joins != nil && s.joins.collates(n) { // the engine searches no index for a part of a row that has COLLATE
			return b.Emit(n)
		}
		return b.Ordered(n)
	})
	return Native(types.Of(types.Bool), "(("+left+") IN (SELECT "+list+" FROM "+from+"))", g.left...)
}
