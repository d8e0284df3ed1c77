package bind

import (
	"strings"

	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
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
	q, err := b.Subquery(x.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.Text, q.Columns
	if len(columns) != len(nodes) {
		return nil, b.Wrong(x.At, sqlstate.Syntax, "subquery has %d columns, expected %d", len(columns), len(nodes))
	}
	var lefts, rights []string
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
		lefts, rights = append(lefts, b.Ordered(l)), append(rights, b.Ordered(r))
	}
	l := strings.Join(lefts, ",")
	if len(lefts) > 1 {
		l = "(" + l + ")"
	}
	n := q.in(types.Of(types.Bool), "("+l+" "+not+"IN (SELECT "+strings.Join(rights, ",")+" FROM ("+text+") AS "+name+"))", nodes...)
	n.lookup = q.constant && len(nodes) == 1 && nodes[0].isColumn()
	return n, nil
}

// rowIn is (a, b) IN ((1, 2), (3, 4)).
func (b *Binder) rowIn(x *syntax.In, l *syntax.Row, s *Scope) (*Node, error) {
	var parts []*Node
	for _, e := range x.List {
		r, ok := e.(*syntax.Row)
		if !ok {
			return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "IN between a row and a value that is not a row is not supported")
		}
		one, err := b.rows("=", l.List, r.List, s, x.At)
		if err != nil {
			return nil, err
		}
		parts = append(parts, one)
	}
	return b.anyOf(parts, x, s)
}
