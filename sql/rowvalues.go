package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// rowValue makes one value of several, as ROW(…) and the name of a table do. Where here is NULL, so is the row.
func (b *binder) rowValue(columns []*node, names []string, here *node) (*node, error) {
	var kinds []types.Type
	var fields []*attribute
	for i, c := range columns {
		loose := c.typ.Kind == types.Unknown
		if loose {
			var err error
			if c, err = b.cast(c, types.Of(types.Text), builtin.Implicitly); err != nil {
				return nil, err
			}
			columns[i] = c
		}
		kinds = append(kinds, c.typ)
		fields = append(fields, &attribute{name: names[i], typ: c.typ, text: b.emit(c), fields: c.fields, loose: loose})
	}
	if fields == nil {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a row without columns is not supported")
	}
	if here == nil {
		here = constant(types.Of(types.Bool), true)
	}
	row := apply("row", types.Of(types.Record), func(e *builtin.Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		return e.FormatRow(kinds, a[1:]), nil
	}, append([]*node{here}, columns...)...)
	if row.lenient = true; !row.volatile { // each use of a field would evaluate it again
		row.fields = fields
	}
	return row, nil
}

// wholeRow is a table's name where a value stands; nil: there is no such table.
func (b *binder) wholeRow(name syntax.Name, s *scope) (*node, error) {
	r, of, findErr := b.find(qualifier{table: name.Name}, s, name.At)
	if r == nil {
		return nil, findErr
	}
	var columns []*node
	var names []string
	for _, c := range r.columns {
		if !c.hidden {
			columns, names = append(columns, c.node(name.At)), append(names, c.name)
		}
	}
	if r.rowNames != nil {
		names = r.rowNames
	}
	if r.scalar {
		return b.seen(columns[0], of, s)
	}
	var here *node
	if r.outer {
		if r.here == "" {
			return nil, b.wrong(name.At, sqlstate.FeatureNotSupported, "rows of %q as values are not supported here", name.Name)
		}
		here = native(types.Of(types.Text), r.here)
	}
	n, err := b.rowValue(columns, names, here)
	if err != nil {
		return nil, err
	}
	n.at = name.At
	return b.seen(n, of, s)
}

// node is a column as an expression.
func (a *attribute) node(at int) *node {
	n := native(a.typ, a.text)
	n.cols, n.at, n.fields = []*attribute{a}, at, a.fields
	return n
}

// copied copies fields, and those in them, with other names in the engine.
func copied(fields []*attribute, text func(f *attribute) string) (out []*attribute) {
	for _, f := range fields {
		same := *f
		same.text = text(f)
		same.fields = copied(f.fields, text)
		out = append(out, &same)
	}
	return out
}

// part is a field of a row as an expression.
func (n *node) part(f *attribute) *node {
	out := native(f.typ, f.text)
	out.at, out.fields, out.cols, out.far = n.at, f.fields, n.cols, n.far
	if i := slices.IndexFunc(n.cols, func(c *attribute) bool { return c.text == f.text }); i >= 0 {
		out.cols = n.cols[i : i+1]
	}
	return out
}

// field is a column of a row.
func (b *binder) field(x *syntax.Field, s *scope) (*node, error) {
	n, err := b.expr(x.X, s)
	if c, ok := x.X.(*syntax.Column); ok && x.Name == "*" && c.Schema == "" && (err != nil || n.fields == nil) {
		if row, rowErr := b.wholeRow(c.Name, s); row != nil || rowErr != nil { // a column has the name of its table
			n, err = row, rowErr
		}
	}
	if err != nil {
		return nil, err
	}
	if x.Name == "*" && n.fields != nil {
		return n, nil
	}
	for _, f := range n.fields {
		if f.name == x.Name {
			out := n.part(f)
			out.at = x.At
			return s.shown(out), nil
		}
	}
	if n.fields == nil && n.typ.Kind == types.Record {
		return nil, b.wrong(x.At, sqlstate.FeatureNotSupported, "the columns of this row are not known")
	}
	if n.fields == nil {
		return nil, b.wrong(x.At, sqlstate.WrongObjectType, "column notation .%s applied to type %s, which is not a composite type", x.Name, n.typ.Plain())
	}
	return nil, b.wrong(x.At, sqlstate.UndefinedColumn, "column %q not found in the row", x.Name)
}

// row is ROW(…), or (a, b).
func (b *binder) row(x *syntax.Row, s *scope) (*node, error) {
	var list []*node
	for _, e := range x.List {
		n, err := b.expr(e, s)
		if err != nil {
			return nil, err
		}
		if all, ok := e.(*syntax.Field); ok && all.Name == "*" {
			for _, f := range n.fields {
				list = append(list, n.part(f))
			}
			continue
		}
		list = append(list, n)
	}
	return b.rowValue(list, numbered("f", len(list)), nil)
}

// nullRow is IS [NOT] NULL of a row: all its fields are NULL, or none is.
func (b *binder) nullRow(n *node, not string) (*node, error) {
	if n.fields == nil {
		return nil, b.wrong(n.at, sqlstate.FeatureNotSupported, "IS NULL of this row is not supported")
	}
	var texts []string
	for _, f := range n.fields {
		texts = append(texts, f.text+" IS "+not+"NULL")
	}
	return native(types.Of(types.Bool), "("+strings.Join(texts, " AND ")+")", n), nil
}

func (b *binder) binaryExpr(x *syntax.Binary, s *scope) (*node, error) {
	if l, ok := x.L.(*syntax.Row); ok {
		switch r := x.R.(type) {
		case *syntax.Row:
			return b.rows(x.Op, l.List, r.List, s, x.At)
		case *syntax.Scalar:
			return b.rowQuery(x.Op, l, r, s, x.At)
		}
	}
	l, err := b.expr(x.L, s)
	if err != nil {
		return nil, err
	}
	r, err := b.expr(x.R, s)
	if err != nil {
		return nil, err
	}
	switch {
	case x.Op == "and" || x.Op == "or":
		return b.logical(x.Op, l, r, s, x.At)
	case l.typ.Kind == types.Record && (r.typ.Kind == types.Record || r.isConst && r.value == nil):
		return b.records(x.Op, l, r, x.At)
	}
	lookup := x.Op == "=" && l.isColumn() && r.single && s.filter
	if engineOps[x.Op] != "" && !lookup {
		return b.leftToRight(x.Op, l, r, x.At)
	}
	n, err := b.binary(x.Op, l, r, x.At)
	if err == nil && lookup {
		n.lookup = true
	}
	return n, err
}

// rows compares two rows that are written down.
func (b *binder) rows(op string, l, r []syntax.Expr, s *scope, at int) (*node, error) {
	if len(l) != len(r) {
		return nil, b.wrong(at, sqlstate.Syntax, "unequal number of entries in row expressions")
	}
	if len(l) == 0 {
		return nil, b.wrong(at, sqlstate.FeatureNotSupported, "cannot compare rows of zero length")
	}
	switch op {
	case "=", "<>":
		n, err := b.pairs("=", "and", l, r, s, at)
		if err == nil && op == "<>" {
			return b.unary("not", n, at)
		}
		return n, err
	case "is distinct from":
		return b.pairs(op, "or", l, r, s, at)
	case "is not distinct from":
		return b.pairs(op, "and", l, r, s, at)
	case "<", "<=", ">", ">=":
		ls, err := b.exprs(l, s)
		if err != nil {
			return nil, err
		}
		rs, err := b.exprs(r, s)
		if err != nil {
			return nil, err
		}
		return b.vectors(op, ls, rs, at)
	}
	return nil, b.wrong(at, sqlstate.FeatureNotSupported, "%s of rows is not supported", op)
}

// pairs compares two rows column by column.
func (b *binder) pairs(op, and string, l, r []syntax.Expr, s *scope, at int) (n *node, err error) {
	for i := range l {
		one, err := b.binaryExpr(&syntax.Binary{Op: op, L: l[i], R: r[i], At: at}, s)
		if err != nil {
			return nil, err
		}
		if n == nil {
			n = one
		} else if n, err = b.logical(and, n, one, s, at); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// vectors says which row is less. The engine knows that too, and can use an index for it.
func (b *binder) vectors(op string, l, r []*node, at int) (*node, error) {
	var ls, rs []string
	for i := range l {
		a, c, err := b.match(op, l[i], r[i], at)
		if err != nil {
			return nil, err
		}
		if err := pgfmt.Comparable(a.typ); err != nil {
			return nil, b.at(err, at)
		}
		l[i], r[i] = a, c
		ls, rs = append(ls, b.ordered(a)), append(rs, b.ordered(c))
	}
	return native(types.Of(types.Bool), "(("+strings.Join(ls, ",")+") "+op+" ("+strings.Join(rs, ",")+"))", slices.Concat(l, r)...), nil
}

// rowQuery compares a row with the one that a query gives.
func (b *binder) rowQuery(op string, l *syntax.Row, r *syntax.Scalar, s *scope, at int) (*node, error) {
	q, err := b.subquery(r.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.text, q.columns
	if q.constant { // the comparison runs again for each outer row, and the query must not
		text = "WITH m AS MATERIALIZED (" + text + ") SELECT * FROM m"
	}
	if len(columns) != len(l.List) {
		return nil, b.wrong(at, sqlstate.Syntax, "subquery has %d columns, expected %d", len(columns), len(l.List))
	}
	list, err := b.exprs(l.List, s)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(list, func(n *node) bool { return n.volatile }) {
		return nil, b.wrong(at, sqlstate.FeatureNotSupported, "comparing a row that calls a volatile function with a subquery is not supported")
	}
	name := b.relationName()
	var n *node
	switch op {
	case "=", "<>":
		for i, c := range columns {
			one, err := b.compare("=", list[i], native(c.typ, name+"."+c.text), at)
			if err != nil {
				return nil, err
			}
			if n == nil {
				n = one
			} else if n, err = b.binary("and", n, one, at); err != nil {
				return nil, err
			}
		}
		if op == "<>" {
			n, err = b.unary("not", n, at)
		}
	case "<", "<=", ">", ">=":
		theirs := make([]*node, len(columns))
		for i, c := range columns {
			theirs[i] = native(c.typ, name+"."+c.text)
		}
		n, err = b.vectors(op, list, theirs, at)
	default:
		return nil, b.wrong(at, sqlstate.FeatureNotSupported, "%s of a row and a query is not supported", op)
	}
	if err != nil {
		return nil, err
	}
	return q.in(types.Of(types.Bool), "(SELECT single("+b.emit(n)+") FROM ("+text+") AS "+name+")", list...), nil
}

// records compares rows that are values. In these NULL is like NULL.
func (b *binder) records(op string, l, r *node, at int) (*node, error) {
	if r.isConst {
		switch op {
		case "is distinct from":
			return native(types.Of(types.Bool), "("+b.emit(l)+" IS NOT NULL)", l), nil
		case "is not distinct from":
			return native(types.Of(types.Bool), "("+b.emit(l)+" IS NULL)", l), nil
		}
		return b.cast(r, types.Of(types.Bool), builtin.Explicitly)
	}
	equal := "1"
	if op != "=" && op != "<>" || l.fields == nil || len(l.fields) != len(r.fields) {
		return nil, b.wrong(at, sqlstate.FeatureNotSupported, "this comparison of rows is not supported")
	}
	for i, f := range l.fields {
		x, y := l.part(f), r.part(r.fields[i])
		if x.typ.Plain() != y.typ.Plain() || x.typ.Kind == types.Record || f.loose != r.fields[i].loose {
			return nil, b.wrong(at, sqlstate.FeatureNotSupported, "a comparison of rows with columns of other types is not supported")
		}
		one, err := b.compare("is not distinct from", x, y, at)
		if err != nil {
			return nil, err
		}
		equal += " AND " + b.emit(one)
	}
	if op == "<>" {
		equal = "NOT (" + equal + ")"
	}
	return native(types.Of(types.Bool), "(CASE WHEN "+b.emit(l)+" IS NULL OR "+b.emit(r)+" IS NULL THEN NULL ELSE "+equal+" END)", l, r), nil
}

// rowIn is (a, b) IN ((1, 2), (3, 4)).
func (b *binder) rowIn(x *syntax.In, l *syntax.Row, s *scope) (*node, error) {
	var parts []*node
	for _, e := range x.List {
		r, ok := e.(*syntax.Row)
		if !ok {
			return nil, b.wrong(x.At, sqlstate.FeatureNotSupported, "IN between a row and a value that is not a row is not supported")
		}
		one, err := b.rows("=", l.List, r.List, s, x.At)
		if err != nil {
			return nil, err
		}
		parts = append(parts, one)
	}
	return b.anyOf(parts, x, s)
}
