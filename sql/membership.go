package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/layers"
	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

func (b *binder) in(x *syntax.In, s *scope) (*node, error) {
	not := map[bool]string{true: "NOT "}[x.Not]
	if x.Query != nil {
		return b.inQuery(x, s, not)
	}
	if l, ok := x.X.(*syntax.Row); ok {
		return b.rowIn(x, l, s)
	}
	n, err := b.expr(x.X, s)
	if err != nil {
		return nil, err
	}
	if long, err := b.inLiterals(n, x, not); long != nil || err != nil {
		return long, err
	}
	list, err := b.exprs(x.List, s)
	if err != nil {
		return nil, err
	}
	t, err := b.common("IN", append([]*node{n}, list...)...)
	volatile := slices.ContainsFunc(list, func(e *node) bool { return e.volatile || n.volatile && b.varies(e, s) })
	if err != nil || volatile || t.Kind == types.Float4 {
		return b.inByParts(n, list, x, s)
	}
	if n, err = b.comparableAs(n, t, x.At); err != nil {
		return nil, err
	}
	var texts []string
	for i := range list {
		if list[i], err = b.cast(list[i], t.Plain(), builtin.Implicitly); err != nil {
			return nil, err
		}
		texts = append(texts, b.emit(list[i]))
	}
	return native(types.Of(types.Bool), "("+b.ordered(n)+" "+not+"IN ("+strings.Join(texts, ",")+"))", append(list, n)...), nil
}

// comparableAs converts the left operand of IN to the type of the list.
func (b *binder) comparableAs(n *node, t types.Type, at int) (*node, error) {
	if err := pgfmt.Comparable(t); err != nil {
		return nil, b.at(err, at)
	}
	return b.cast(n, t.Plain(), builtin.Implicitly)
}

// inByParts is IN as PostgreSQL rewrites it: the items without columns become one array if they have a common type,
// and each other item a comparison of its own. That shows in the types, and in how often operands are evaluated.
func (b *binder) inByParts(n *node, list []*node, x *syntax.In, s *scope) (*node, error) {
	fixed := slices.DeleteFunc(slices.Clone(list), func(e *node) bool { return b.varies(e, s) })
	var parts []*node
	if t, err := b.common("IN", append([]*node{n}, fixed...)...); err == nil && len(fixed) > 1 && !t.Array {
		array := &syntax.Array{At: x.At}
		for _, e := range fixed {
			if e, err = b.cast(e, t.Plain(), builtin.Implicitly); err != nil {
				return nil, err
			}
			array.List = append(array.List, checked{e})
		}
		one, err := b.quantified(&syntax.Quantified{Op: "=", L: checked{n}, R: array, At: x.At}, s)
		if err != nil {
			return nil, err
		}
		parts, list = append(parts, one), slices.DeleteFunc(list, func(e *node) bool { return !b.varies(e, s) })
	}
	for _, e := range list {
		one, err := b.leftToRight("=", n, e, x.At)
		if err != nil {
			return nil, err
		}
		parts = append(parts, one)
	}
	return b.anyOf(parts, x, s)
}

// varies reports whether an expression uses a column of its own query, possibly in a subquery.
func (b *binder) varies(n *node, s *scope) bool {
	return n.cols != nil || s.steps != nil && layers.Uses(b.emit(n), s.steps.first, s.steps.last)
}

// anyOf joins the comparisons of an IN list with OR, as a balanced tree since the engine limits the depth.
func (b *binder) anyOf(parts []*node, x *syntax.In, s *scope) (n *node, err error) {
	for len(parts) > 1 {
		var pairs []*node
		for two := range slices.Chunk(parts, 2) {
			if n = two[0]; len(two) == 2 {
				if n, err = b.logical("or", n, two[1], s, x.At); err != nil {
					return nil, err
				}
			}
			pairs = append(pairs, n)
		}
		parts = pairs
	}
	if x.Not {
		return b.unary("not", parts[0], x.At)
	}
	return parts[0], nil
}

// exists is EXISTS. The engine simplifies a query directly inside it: it drops DISTINCT even before OFFSET, and may
// turn it into a join, which evaluates its conditions another number of times.
func (b *binder) exists(q *syntax.Query, s *scope) (*node, error) {
	calls := b.volatiles
	text, _, err := b.query(q, s)
	if err != nil {
		return nil, err
	}
	sub := subquery{volatile: b.volatiles != calls}
	if sub.volatile || unwrapped(q).Offset != nil {
		text = "SELECT 1 FROM (" + text + ")"
	}
	return sub.in(types.Of(types.Bool), "EXISTS ("+text+")"), nil
}

func (b *binder) inQuery(x *syntax.In, s *scope, not string) (*node, error) {
	left := []syntax.Expr{x.X}
	if r, ok := x.X.(*syntax.Row); ok {
		left = r.List
	}
	nodes, err := b.exprs(left, s)
	if err != nil {
		return nil, err
	}
	q, err := b.subquery(x.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.text, q.columns
	if len(columns) != len(nodes) {
		return nil, b.wrong(x.At, sqlstate.Syntax, "subquery has %d columns, expected %d", len(columns), len(nodes))
	}
	var lefts, rights []string
	name := b.relationName()
	for i, n := range nodes {
		c := native(columns[i].typ, name+"."+columns[i].text)
		l, r, err := b.match("=", n, c, x.At)
		if err != nil {
			return nil, err
		}
		if err := pgfmt.Comparable(l.typ); err != nil {
			return nil, b.at(err, x.At)
		}
		nodes[i] = l
		lefts, rights = append(lefts, b.ordered(l)), append(rights, b.ordered(r))
	}
	l := strings.Join(lefts, ",")
	if len(lefts) > 1 {
		l = "(" + l + ")"
	}
	n := q.in(types.Of(types.Bool), "("+l+" "+not+"IN (SELECT "+strings.Join(rights, ",")+" FROM ("+text+") AS "+name+"))", nodes...)
	n.lookup = q.constant && len(nodes) == 1 && nodes[0].isColumn()
	return n, nil
}

func (b *binder) quantified(x *syntax.Quantified, s *scope) (*node, error) {
	if x.Query != nil {
		if x.Op == "=" && !x.All || x.Op == "<>" && x.All {
			return b.in(&syntax.In{X: x.L, Query: x.Query, Not: x.All, At: x.At}, s)
		}
		return b.quantifiedQuery(x, s)
	}
	l, err := b.expr(x.L, s)
	if err != nil {
		return nil, err
	}
	r, err := b.expr(x.R, s)
	if err != nil {
		return nil, err
	}
	return b.quantify(x.Op, x.All, l, r, x.At)
}

// quantifiedQuery is x < ANY (query): true, false and unknown are the greatest, least and NULL among the answers.
func (b *binder) quantifiedQuery(x *syntax.Quantified, s *scope) (*node, error) {
	if _, ok := x.L.(*syntax.Row); ok {
		return nil, b.wrong(x.At, sqlstate.FeatureNotSupported, "this comparison of a row with a query is not supported")
	}
	l, err := b.expr(x.L, s)
	if err != nil {
		return nil, err
	}
	q, err := b.subquery(x.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.text, q.columns
	if len(columns) != 1 {
		return nil, b.wrong(x.At, sqlstate.Syntax, "subquery must return only one column")
	}
	name := b.relationName()
	one, err := b.binary(x.Op, l, native(columns[0].typ, name+"."+columns[0].text), x.At)
	if err != nil {
		return nil, err
	}
	if one, err = b.boolean(one, "ANY or ALL"); err != nil {
		return nil, err
	}
	if l.volatile {
		return nil, b.wrong(x.At, sqlstate.FeatureNotSupported, "%s ANY or ALL of a subquery is not supported for a volatile left operand; compute it in a subquery in FROM", x.Op)
	}
	if q.constant { // the comparison runs again for each outer row, and the query must not
		text = "WITH m AS MATERIALIZED (" + text + ") SELECT * FROM m"
	}
	function, empty, decided := "max", "0", "1"
	if x.All {
		function, empty, decided = "min", "1", "0"
	}
	c := b.emit(one)
	return q.in(types.Of(types.Bool), "(SELECT CASE WHEN count(*) = 0 THEN "+empty+" WHEN "+function+"("+c+") = "+decided+" THEN "+decided+
		" WHEN count(*) > count("+c+") THEN NULL ELSE "+function+"("+c+") END FROM ("+text+") AS "+name+")", l), nil
}

// scalar is a query whose one value is used. More rows than one are an error.
func (b *binder) scalar(query *syntax.Query, s *scope, at int) (*node, error) {
	q, err := b.subquery(query, s)
	if err != nil {
		return nil, err
	}
	if len(q.columns) != 1 {
		return nil, b.wrong(at, sqlstate.Syntax, "subquery must return only one column")
	}
	n := q.in(q.columns[0].typ, "(SELECT single("+q.columns[0].text+") FROM ("+q.text+"))")
	n.single, n.at = q.constant, at
	return n, nil
}
