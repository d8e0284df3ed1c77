package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// rowValue makes one value of several, as ROW(…) and the name of a table do. Where here is NULL, so is the row.
func (b *Binder) rowValue(columns []*Node, names []string, here *Node) (*Node, error) {
	var kinds []types.Type
	var fields []*Attribute
	for i, c := range columns {
		loose := c.Typ.Kind == types.Unknown
		if loose {
			var err error
			if c, err = b.Cast(c, types.Of(types.Text), builtin.Implicitly); err != nil {
				return nil, err
			}
			columns[i] = c
		}
		kinds = append(kinds, c.Typ)
		fields = append(fields, &Attribute{Name: names[i], Typ: c.Typ, Text: b.Emit(c), fields: c.fields, Loose: loose})
	}
	if fields == nil {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a row without columns is not supported")
	}
	if here == nil {
		here = Constant(types.Of(types.Bool), true)
	}
	row := Apply("row", types.Of(types.Record), func(e *builtin.Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		return e.FormatRow(kinds, a[1:]), nil
	}, append([]*Node{here}, columns...)...)
	if row.Lenient = true; !row.Volatile { // each use of a field would evaluate it again
		row.fields = fields
	}
	return row, nil
}

// wholeRow is a table's name where a value stands; nil: there is no such table.
func (b *Binder) wholeRow(name syntax.Name, s *Scope) (*Node, error) {
	r, of, findErr := b.find(qualifier{table: name.Name}, s, name.At)
	if r == nil {
		return nil, findErr
	}
	var columns []*Node
	var names []string
	for _, c := range r.presentColumns() {
		if !c.Hidden {
			columns, names = append(columns, c.node(name.At)), append(names, c.Name)
		}
	}
	if r.rowNames != nil {
		names = r.rowNames
	}
	if r.scalar {
		return b.seen(columns[0], of, s)
	}
	var here *Node
	if r.outer {
		if r.here == "" {
			return nil, b.Wrong(name.At, sqlstate.FeatureNotSupported, "rows of %q as values are not supported here", name.Name)
		}
		here = Native(types.Of(types.Text), r.here)
	}
	n, err := b.rowValue(columns, names, here)
	if err != nil {
		return nil, err
	}
	if r.rowNames != nil || r.present != nil {
		n.whole = r
	}
	if n.At = name.At; r.present == nil {
		n.use()
	} else {
		for i, f := range n.fields {
			f.pin = r.present[i].pin
		}
	}
	return b.seen(n, of, s)
}

// node is a column as an expression.
func (a *Attribute) node(at int) *Node {
	n := Native(a.Typ, a.Text)
	n.Cols, n.At, n.fields, n.differs = []*Attribute{a}, at, a.fields, a.Differs
	return n
}

// copied copies fields, and those in them, with other names in the engine.
func copied(fields []*Attribute, text func(f *Attribute) string) (out []*Attribute) {
	for _, f := range fields {
		same := *f
		same.Text = text(f)
		same.fields = copied(f.fields, text)
		out = append(out, &same)
	}
	return out
}

// part is a field of a row as an expression.
func (n *Node) part(f *Attribute) *Node {
	out := Native(f.Typ, f.Text)
	out.At, out.fields, out.Cols, out.far, out.differs = n.At, f.fields, n.Cols, n.far, n.differs.in(f.Typ)
	if i := slices.IndexFunc(n.Cols, func(c *Attribute) bool { return c.Text == f.Text }); i >= 0 {
		out.Cols = n.Cols[i : i+1]
	}
	return out
}

// field is a column of a row.
func (b *Binder) field(x *syntax.Field, s *Scope) (*Node, error) {
	n, err := b.Expr(x.X, s)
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
	if c, is := x.X.(*syntax.Column); is && n.whole != nil && slices.ContainsFunc(n.whole.Columns, func(a *Attribute) bool { return a.Name == x.Name }) {
		return b.Expr(&syntax.Column{Name: syntax.Name{Schema: n.whole.Name, Name: x.Name, At: c.At}}, s) // (t).a is t.a
	}
	for _, f := range n.fields {
		if b.fieldName(f) == x.Name {
			f.pin.use()
			b.spellFields(x, n, []*Attribute{f}, false)
			out := n.part(f)
			out.At = x.At
			return s.shown(out), nil
		}
	}
	if n.fields == nil && n.Typ.Kind == types.Record {
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "the columns of this row are not known")
	}
	if n.fields == nil {
		return nil, b.Wrong(x.At, sqlstate.WrongObjectType, "column notation .%s applied to type %s, which is not a composite type", x.Name, n.Typ.Plain())
	}
	return nil, b.Wrong(x.At, sqlstate.UndefinedColumn, "column %q not found in the row", x.Name)
}

// row is ROW(…), or (a, b).
func (b *Binder) row(x *syntax.Row, s *Scope) (*Node, error) {
	var list []*Node
	for _, e := range x.List {
		n, err := b.Expr(e, s)
		if err != nil {
			return nil, err
		}
		if all, ok := e.(*syntax.Field); ok && all.Name == "*" {
			for _, f := range b.expanded(all, n, false) {
				list = append(list, n.part(f))
			}
			continue
		}
		list = append(list, n)
	}
	return b.rowValue(list, numbered("f", len(list)), nil)
}

// nullRow is IS [NOT] NULL of a row: all its fields are NULL, or none is.
func (b *Binder) nullRow(n *Node, not string) (*Node, error) {
	if n.fields == nil {
		return nil, b.Wrong(n.At, sqlstate.FeatureNotSupported, "IS NULL of this row is not supported")
	}
	texts := slicex.Map(n.fields, func(f *Attribute) string { return f.Text + " IS " + not + "NULL" })
	return Native(types.Of(types.Bool), "("+strings.Join(texts, " AND ")+")", n), nil
}

func (b *Binder) binaryExpr(x *syntax.Binary, s *Scope) (*Node, error) {
	defer b.leave(b.enter(x))
	if l, ok := x.L.(*syntax.Row); ok {
		switch r := x.R.(type) {
		case *syntax.Row:
			return b.rows(x.Op, l.List, r.List, s, x.At)
		case *syntax.Scalar:
			if b.Inferring() {
				return b.inferSublink(x.Op, l, r.Query, s, x.At)
			}
			return b.rowQuery(x.Op, l, r, s, x.At)
		}
	}
	l, err := b.Expr(x.L, s)
	if err != nil {
		return nil, err
	}
	r, err := b.Expr(x.R, s)
	if err != nil {
		return nil, err
	}
	switch {
	case x.Op == "and" || x.Op == "or":
		return b.logical(x.Op, l, r, s, x.At)
	case l.Typ.Kind == types.Record && (r.Typ.Kind == types.Record || r.IsConst && r.Value == nil):
		return b.records(x.Op, l, r, x.At)
	}
	lookup := x.Op == "=" && l.isColumn() && r.single && s.filter
	operator := b.binary
	if engineOps[x.Op] != "" && !lookup {
		operator = b.leftToRight
	}
	n, err := operator(x.Op, l, r, x.At)
	if err != nil {
		return nil, err
	}
	if n.lookup = lookup; s.filter && s.joins != nil {
		n = b.bounded(s.joins, n)
	}
	return n, nil
}

// rows compares two rows that are written down.
func (b *Binder) rows(op string, l, r []syntax.Expr, s *Scope, at int) (*Node, error) {
	if len(l) != len(r) {
		return nil, b.Wrong(at, sqlstate.Syntax, "unequal number of entries in row expressions")
	}
	if len(l) == 0 {
		return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "cannot compare rows of zero length")
	}
	l, r = b.ReadFirst(l, s), b.ReadFirst(r, s)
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
		ls, err := b.Exprs(l, s)
		if err != nil {
			return nil, err
		}
		rs, err := b.Exprs(r, s)
		if err != nil {
			return nil, err
		}
		return b.vectors(op, ls, rs, at)
	}
	return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "%s of rows is not supported", op)
}

// pairs compares two rows column by column.
func (b *Binder) pairs(op, and string, l, r []syntax.Expr, s *Scope, at int) (n *Node, err error) {
	if err := checkWidth(len(l), "entries in a row comparison"); err != nil {
		return nil, err
	}
	for i := range l {
		one, err := b.binaryExpr(&syntax.Binary{Op: op, L: l[i], R: r[i], At: at}, s)
		if err != nil {
			return nil, err
		}
		if n == nil {
			n = one
			continue
		}
		if err := spend(b, n, len(n.Key)); err != nil { // the next node copies the text, and keeps this one
			return nil, err
		}
		if n, err = b.logical(and, n, one, s, at); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// vectors says which row is less. The engine knows that too, and can use an index for it.
func (b *Binder) vectors(op string, l, r []*Node, at int) (*Node, error) {
	var ls, rs []string
	for i := range l {
		a, c, err := b.Match(op, l[i], r[i], at)
		if err != nil {
			return nil, err
		}
		if err := pgfmt.Comparable(a.Typ); err != nil {
			return nil, b.At(err, at)
		}
		l[i], r[i] = a, c
		ls, rs = append(ls, b.Ordered(a)), append(rs, b.Ordered(c))
	}
	return Native(types.Of(types.Bool), "(("+strings.Join(ls, ",")+") "+op+" ("+strings.Join(rs, ",")+"))", slices.Concat(l, r)...).as("row "+op, slices.Concat(l, r)...), nil
}

// rowQuery compares a row with the one that a query gives.
func (b *Binder) rowQuery(op string, l *syntax.Row, r *syntax.Scalar, s *Scope, at int) (*Node, error) {
	q, err := b.Subquery(r.Query, s)
	if err != nil {
		return nil, err
	}
	text, columns := q.Text, q.Columns
	if q.constant { // the comparison runs again for each outer row, and the query must not
		text = "WITH m AS MATERIALIZED (" + text + ") SELECT * FROM m"
	}
	if len(columns) != len(l.List) {
		return nil, b.Wrong(at, sqlstate.Syntax, "subquery has %d columns, expected %d", len(columns), len(l.List))
	}
	list, err := b.Exprs(l.List, s)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(list, func(n *Node) bool { return n.Volatile }) {
		return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "comparing a row that calls a volatile function with a subquery is not supported")
	}
	name := b.relationName()
	var n *Node
	switch op {
	case "=", "<>":
		for i, c := range columns {
			one, err := b.compare("=", list[i], Native(c.Typ, name+"."+c.Text), at)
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
		theirs := slicex.Map(columns, func(c *Attribute) *Node { return Native(c.Typ, name+"."+c.Text) })
		n, err = b.vectors(op, list, theirs, at)
	default:
		return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "%s of a row and a query is not supported", op)
	}
	if err != nil {
		return nil, err
	}
	return q.in(types.Of(types.Bool), "(SELECT single("+b.Emit(n)+") FROM ("+text+") AS "+name+")", list...), nil
}

// records compares rows that are values. In these NULL is like NULL.
func (b *Binder) records(op string, l, r *Node, at int) (*Node, error) {
	if r.IsConst {
		switch op {
		case "is distinct from":
			return Native(types.Of(types.Bool), "("+b.Emit(l)+" IS NOT NULL)", l), nil
		case "is not distinct from":
			return Native(types.Of(types.Bool), "("+b.Emit(l)+" IS NULL)", l), nil
		}
		return b.Cast(r, types.Of(types.Bool), builtin.Explicitly)
	}
	equal := "1"
	if op != "=" && op != "<>" || l.fields == nil || len(l.fields) != len(r.fields) {
		return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "this comparison of rows is not supported")
	}
	for i, f := range l.fields {
		x, y := l.part(f), r.part(r.fields[i])
		if x.Typ.Plain() != y.Typ.Plain() || x.Typ.Kind == types.Record || f.Loose != r.fields[i].Loose {
			return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "a comparison of rows with columns of other types is not supported")
		}
		one, err := b.compare("is not distinct from", x, y, at)
		if err != nil {
			return nil, err
		}
		equal += " AND " + b.Emit(one)
	}
	if op == "<>" {
		equal = "NOT (" + equal + ")"
	}
	return Native(types.Of(types.Bool), "(CASE WHEN "+b.Emit(l)+" IS NULL OR "+b.Emit(r)+" IS NULL THEN NULL ELSE "+equal+" END)", l, r), nil
}
