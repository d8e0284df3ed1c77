package bind

import (
	"database/sql/driver"
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/layers"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// LongList is the length from which the literals of an IN or VALUES list become a table. Written into the engine's
// statement, each would take some hundred bytes there.
const LongList = 500

// isLiteral reports whether an expression is a literal, possibly with a cast.
func isLiteral(x syntax.Expr) bool {
	if c, ok := x.(*syntax.Cast); ok {
		x = c.X
	}
	_, ok := x.(*syntax.Const)
	return ok
}

func allLiterals(list []syntax.Expr) bool {
	return !slices.ContainsFunc(list, func(x syntax.Expr) bool { return !isLiteral(x) })
}

// literalColumn converts n literals to their common type with the expressions in also. It keeps no node for them.
// values is nil if one of them has no value before the statement runs.
func (b *Binder) literalColumn(what string, n int, literal func(i int) syntax.Expr, also ...*Node) (t types.Type, values []driver.Value, err error) {
	s := &Scope{}
	for i := range n {
		one, err := b.check(literal(i), s)
		if err == nil {
			err = b.host.Interrupted()
		}
		if err != nil {
			return t, nil, err
		}
		if !slices.ContainsFunc(also, func(o *Node) bool { return o.Typ == one.Typ && (o.Value == nil) == (one.Value == nil) }) {
			also = append(also, one)
		}
	}
	if t, err = b.common(what, also...); err != nil {
		return t, nil, err
	}
	if what == "IN" {
		t = t.Plain()
	}
	values = make([]driver.Value, n)
	for i := range n {
		one, err := b.check(literal(i), s)
		if err == nil {
			one, err = b.Cast(one, t, builtin.Implicitly)
		}
		if err != nil || !one.IsConst {
			return t, nil, err
		}
		values[i] = ToEngine(t, one.Value)
		if err := spend(b, &values[0], 16+types.Size(values[i])); err != nil {
			return t, nil, err
		}
	}
	return t, values, nil
}

// literalTable writes a query that returns columns of equal length.
func (b *Binder) literalTable(columns ...[]driver.Value) (string, error) {
	list := columnList(numbered("c", len(columns)))
	name, number, err := b.conn.Table(list, literals(columns))
	b.Numbers = append(b.Numbers, number)
	return "SELECT " + list + " FROM " + name, err
}

// inLiterals checks IN with a long list of literals; nil: the list is of another kind.
func (b *Binder) inLiterals(n *Node, x *syntax.In, not string) (*Node, error) {
	if len(x.List) < b.host.Switches().Threshold(LongList) || !allLiterals(x.List) || !b.take(fastpath.LiteralTable) {
		return nil, nil
	}
	t, values, err := b.literalColumn("IN", len(x.List), func(i int) syntax.Expr { return x.List[i] }, n)
	if values == nil || t.Kind == types.Float4 && n.Typ.Kind != t.Kind { // the two are compared as double precision
		return nil, err
	}
	if n, err = b.comparableAs(n, t, x.At); err != nil {
		return nil, err
	}
	text, err := b.literalTable(values)
	return Native(types.Of(types.Bool), "("+b.Ordered(n)+" "+not+"IN ("+text+"))", n), err
}

// literalRows checks a long VALUES list of literals; text is empty if the list is of another kind.
func (b *Binder) literalRows(v *syntax.Values) (text string, columns []*Attribute, err error) {
	computed := func(row []syntax.Expr) bool { return !allLiterals(row) }
	if len(v.Rows) < b.host.Switches().Threshold(LongList) || slices.ContainsFunc(v.Rows, computed) || !b.take(fastpath.LiteralTable) {
		return "", nil, nil
	}
	var all [][]driver.Value
	for j := range v.Rows[0] {
		t, values, err := b.literalColumn("VALUES", len(v.Rows), func(i int) syntax.Expr { return v.Rows[i][j] })
		if values == nil {
			return "", nil, err
		}
		all, columns = append(all, values), append(columns, &Attribute{Name: "column" + itoa(j+1), Typ: t, Text: "c" + itoa(j+1)})
	}
	text, err = b.literalTable(all...)
	// The engine builds an index for a join on a subquery's rows, but not on a table of ours.
	return "SELECT * FROM (" + text + layers.Barrier + ")", columns, err
}

// literals is a table of constants, stored by column.
type literals [][]driver.Value

// Choose implements [engine.Table].
func (t literals) Choose(engine.Question) engine.Choice {
	return engine.Choice{Rows: int64(len(t[0])), Cost: float64(len(t[0]))}
}

// Scan implements [engine.Table].
func (t literals) Scan(string, []driver.Value) (engine.Cursor, error) {
	return &literalCursor{t, -1}, nil
}

type literalCursor struct {
	table literals
	at    int
}

func (c *literalCursor) Next() (bool, error)                { c.at++; return c.at < len(c.table[0]), nil }
func (c *literalCursor) Column(i int) (driver.Value, error) { return c.table[i][c.at], nil }
func (c *literalCursor) ID() (int64, error)                 { return int64(c.at), nil }
func (c *literalCursor) Close()                             {}
