package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/layers"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// Query writes a query for the engine. Its columns are called c1, c2 and so on there.
func (b *Binder) Query(q *syntax.Query, outer *Scope) (text string, columns []*Attribute, err error) {
	err = b.orEarlierTypes(func() error {
		text, columns, err = b.query(q, outer)
		return err
	}, func() bool { return true })
	return text, columns, err
}

func (b *Binder) query(q *syntax.Query, outer *Scope) (text string, columns []*Attribute, err error) {
	defer b.yields(b.operands, b.kinds, &columns)
	q = unwrapped(q)
	if q.Locks != nil {
		b.unstable++
		return b.resolver.Locking(q, outer)
	}
	s := &Scope{Outer: outer}
	with, err := b.With(q, s)
	if err != nil {
		return "", nil, err
	}
	if b.Inferring() {
		columns, err = b.inferQuery(q, s)
		return noText, columns, err
	}
	limit, offset, far, err := b.limits(q, s.outside())
	if err != nil {
		return "", nil, err
	}
	s.limited = q.Limit != nil
	s.placed = q.Ties || far // the engine wants to know a LIMIT before the first row
	cut, calls := "", b.volatiles
	if q.Limit != nil || q.Offset != nil {
		cut = " LIMIT " + limit
	}
	if q.Offset != nil {
		cut += " OFFSET " + offset
	}
	sel, isSelect := q.Body.(*syntax.Select)
	switch body := q.Body.(type) {
	case *syntax.Select:
		text, columns, err = b.selection(sel, q.Order, s)
	case *syntax.Query:
		if q.With != nil && unwrapped(body).With != nil {
			return "", nil, b.Wrong(body.At, sqlstate.Syntax, "multiple WITH clauses not allowed")
		}
		text, columns, err = b.Query(body, s)
		text = "SELECT * FROM (" + text + ")" // it may begin with WITH
	case *syntax.Values:
		text, columns, err = b.values(body, s)
	case *syntax.SetOp:
		text, columns, err = b.combined(body, s)
	}
	// PostgreSQL computes the rows that OFFSET skips, and sorts by the values that it returns.
	if b.volatiles != calls && (q.Offset != nil || s.placed || !isSelect && q.Order != nil) {
		text = fenced(text)
	}
	switch {
	case err != nil:
		return "", nil, err
	case s.placed:
		text, err = b.cut(q, text, columns, limit, offset)
		return with + text, columns, err
	case isSelect:
		return with + text + cut, columns, nil
	case len(q.Order) == 0 && cut == "":
		return with + text, columns, nil
	}
	order, err := b.outputOrder(q.Order, columns)
	return with + "SELECT * FROM (" + text + ")" + order + cut, columns, err
}

// places numbers rows in an order: each has a place among all, and equal ones the same rank.
func places(order string) string {
	return ",rank() OVER (" + order + ") AS tied,row_number() OVER (" + order + ") AS place"
}

// cut does what LIMIT and OFFSET do, by the places of the rows. With ties it ends behind those that are equal to the
// last one.
func (b *Binder) cut(q *syntax.Query, text string, columns []*Attribute, limit, offset string) (string, error) {
	if sel, ok := q.Body.(*syntax.Select); !ok || sel.Distinct {
		order, err := b.outputOrder(q.Order, columns)
		if err != nil {
			return "", err
		}
		text = "SELECT *" + places(order) + " FROM (" + text + ")"
	}
	where := "place>" + offset + " AND (" + limit + "<0 OR place<=" + limit + "+" + offset + ")"
	if q.Ties {
		where = limit + ">0 AND place>" + offset + " AND tied<=" + limit + "+" + offset
	}
	return "SELECT " + columnList(Names(columns)) + " FROM (" + text + ") WHERE " + where + " ORDER BY place", nil
}

// Names are what the engine calls columns, and the fields of those that are rows.
func Names(columns []*Attribute) (out []string) {
	for _, c := range columns {
		out = append(out, c.Text)
	}
	for _, c := range columns {
		copied(c.fields, func(f *Attribute) string { out = append(out, f.Text); return "" })
	}
	return out
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+itoa(i+1))
	}
	return names
}

// Renamed gives columns the names of a list, which may be shorter.
func (b *Binder) Renamed(columns []*Attribute, names []string, at int, what string) (out []*Attribute, err error) {
	available := len(columns)
	for available > 0 && columns[available-1].Hidden {
		available--
	}
	if len(names) > available {
		return nil, b.Wrong(at, sqlstate.BadColumnReference, "table %q has %d columns available but %d columns specified", what, available, len(names))
	}
	for i, c := range columns {
		same := *c
		if i < len(names) {
			same.Name = names[i]
		}
		out = append(out, &same)
	}
	return out, nil
}

// limits writes the numbers of LIMIT and OFFSET. far: there is a column of a query around in them.
func (b *Binder) limits(q *syntax.Query, s *Scope) (limit, offset string, far bool, err error) {
	limit, offset = "-1", "0"
	volatile := false
	for _, l := range []struct {
		x    syntax.Expr
		word string
		code string
		to   *string
	}{{q.Limit, "LIMIT", sqlstate.BadLimit, &limit}, {q.Offset, "OFFSET", sqlstate.BadOffset, &offset}} {
		if l.x == nil {
			continue
		}
		relations := b.Relations
		n, err := b.Expr(l.x, &Scope{Outer: s, NoAggs: l.word, NoWindows: l.word})
		if err != nil {
			return "", "", false, err
		}
		if !n.Typ.IsNumber() && n.Typ.Kind != types.Unknown {
			return "", "", false, b.Wrong(n.At, sqlstate.DatatypeMismatch, "argument of %s must be type bigint, not type %s", l.word, n.Typ.Plain())
		}
		if n, err = b.Cast(n, types.Of(types.Int8), builtin.Assigned); err != nil {
			return "", "", false, err
		}
		far, volatile = far || layers.Uses(b.Emit(n), 1, relations), volatile || n.Volatile
		n = Apply(l.word+map[bool]string{true: " WITH TIES"}[q.Ties], types.Of(types.Int8), func(_ *builtin.Env, a []any) (any, error) {
			switch {
			case a[0] == nil && l.word == "LIMIT" && q.Ties:
				return nil, sqlstate.New(l.code, "row count cannot be null in FETCH FIRST ... WITH TIES clause")
			case a[0] == nil && l.word == "LIMIT":
				return int64(-1), nil
			case a[0] == nil:
				return int64(0), nil
			case a[0].(int64) < 0:
				return nil, sqlstate.New(l.code, "%s must not be negative", l.word)
			}
			return a[0], nil
		}, n)
		n.Lenient = true
		*l.to = b.Emit(n)
	}
	if volatile && (far || q.Ties) {
		return "", "", false, b.Wrong(q.At, sqlstate.FeatureNotSupported, "a volatile LIMIT or OFFSET is not supported together with WITH TIES or a column of an outer query")
	}
	return limit, offset, far, nil
}

// outputOrder orders the result of a UNION or VALUES, which only names and numbers of columns can say.
func (b *Binder) outputOrder(list []syntax.Order, columns []*Attribute) (string, error) {
	var texts []string
	for _, o := range list {
		i, err := b.output(o.Expr, columns, func(int, int) bool { return false })
		if err != nil {
			return "", err
		}
		if i < 0 {
			return "", b.Wrong(1, sqlstate.FeatureNotSupported, "ORDER BY on a UNION/INTERSECT/EXCEPT result must be on one of the result columns")
		}
		text, err := b.orderText(columns[i].node(0), o)
		if err != nil {
			return "", err
		}
		texts = append(texts, text)
	}
	if texts == nil {
		return "", nil
	}
	return " ORDER BY " + strings.Join(texts, ","), nil
}

// output finds the column of the result that an expression names or numbers; -1: none. Several columns may have the
// name if same says that they are the same expression.
func (b *Binder) output(x syntax.Expr, columns []*Attribute, same func(i, j int) bool) (int, error) {
	switch x := x.(type) {
	case *syntax.Const:
		if x.Kind == syntax.NumberConst {
			v, err := types.Parse(types.Of(types.Int8), x.Text)
			n, _ := v.(int64)
			if err != nil || n < 1 || n > int64(len(columns)) {
				return -1, b.Wrong(x.At, sqlstate.BadColumnReference, "position %s is not in select list", x.Text)
			}
			columns[n-1].pin.use()
			return int(n) - 1, nil
		}
		if !b.inView() {
			return -1, b.Wrong(x.At, sqlstate.Syntax, "non-integer constant in ORDER BY")
		}
	case *syntax.Column:
		if x.Schema != "" {
			return -1, nil
		}
		found := -1
		for i, c := range columns {
			switch {
			case c.Name != x.Name.Name:
			case found < 0:
				found = i
				c.pin.use()
			case !same(found, i):
				return -1, b.Wrong(x.At, sqlstate.AmbiguousColumn, "ORDER BY %q is ambiguous", x.Name.Name)
			}
		}
		return found, nil
	}
	return -1, nil
}

// values writes the rows of a VALUES.
func (b *Binder) values(v *syntax.Values, s *Scope) (string, []*Attribute, error) {
	if slices.ContainsFunc(v.Rows, func(r []syntax.Expr) bool { return len(r) != len(v.Rows[0]) }) {
		return "", nil, b.Wrong(v.At, sqlstate.Syntax, "VALUES lists must all be the same length")
	}
	if text, columns, err := b.literalRows(v); text != "" || err != nil {
		return text, columns, err
	}
	rows := make([][]*Node, len(v.Rows))
	for i, r := range v.Rows {
		var err error
		if rows[i], err = b.Exprs(r, &Scope{Outer: s, NoAggs: "VALUES", NoWindows: "VALUES"}); err != nil {
			return "", nil, err
		}
	}
	var columns []*Attribute
	for i := range rows[0] {
		var list []*Node
		for _, r := range rows {
			list = append(list, r[i])
		}
		t, err := b.common("VALUES", list...)
		if err != nil {
			return "", nil, err
		}
		for _, r := range rows {
			if r[i], err = b.Cast(r[i], t, builtin.Implicitly); err != nil {
				return "", nil, err
			}
		}
		columns = append(columns, &Attribute{Name: "column" + itoa(i+1), Typ: t, Text: "c" + itoa(i+1)})
	}
	var texts []string
	for _, r := range rows {
		texts = append(texts, "("+strings.Join(slicex.Map(r, b.Emit), ",")+")")
	}
	names := strings.Join(numbered("c", len(columns)), ",")
	return "SELECT " + names + " FROM (WITH v(" + names + ") AS (VALUES " + strings.Join(texts, ",") + ") SELECT * FROM v)", columns, nil
}

func loosely(a *Attribute) int {
	if a.Loose {
		return builtin.Explicitly
	}
	return builtin.Implicitly
}

// besideLiteral returns the type of a UNION of type t with a quoted literal, to which no length or precision applies.
func (b *Binder) besideLiteral(t types.Type, length int) types.Type {
	isVector := t == types.Int2Vector || t == types.OIDVector
	fitsAsBefore := b.EarlierTypes && t.Kind == types.Padded && length < int(t.Mod)
	if isVector || fitsAsBefore {
		return t
	}
	return b.selfPadded(t)
}

// combined writes a UNION, INTERSECT or EXCEPT.
func (b *Binder) combined(op *syntax.SetOp, s *Scope) (string, []*Attribute, error) {
	first, err := b.Subquery(op.Left, b.Open(s))
	if err != nil {
		return "", nil, err
	}
	second, err := b.Subquery(op.Right, b.Open(s))
	if err != nil {
		return "", nil, err
	}
	left, lc, right, rc := first.Text, first.Columns, second.Text, second.Columns
	word := strings.ToUpper(op.Op)
	if len(lc) != len(rc) {
		return "", nil, b.Wrong(op.At, sqlstate.Syntax, "each %s query must have the same number of columns", word)
	}
	var columns []*Attribute
	var ls, rs []string
	for i := range lc {
		l, r := lc[i].Value(), rc[i].Value()
		l.At, r.At = op.At, op.At
		pin := b.View.combined(op, lc[i].pin, rc[i].pin)
		var known []*Node // a literal takes the type of the other side
		if !lc[i].Loose {
			known = append(known, l)
		}
		if !rc[i].Loose {
			known = append(known, r)
		}
		t, err := b.common(word, known...)
		if err != nil {
			return "", nil, err
		}
		length := max(lc[i].length, rc[i].length)
		if len(known) == 1 {
			t = b.besideLiteral(t, length)
		}
		if l, err = b.Cast(l, operandType(t), loosely(lc[i])); err != nil {
			return "", nil, err
		}
		if r, err = b.Cast(r, operandType(t), loosely(rc[i])); err != nil {
			return "", nil, err
		}
		differs := lc[i].Differs | rc[i].Differs
		if !op.All || op.Op != "union" {
			b.dependsOn(differs&differsInValue, op.At)
			if err := pgfmt.Comparable(t); err != nil {
				return "", nil, b.At(err, op.At)
			}
		}
		c := &Attribute{Name: lc[i].Name, Typ: t, Text: "c" + itoa(i+1), Loose: lc[i].Loose && rc[i].Loose, pin: pin}
		c.Differs = differs
		if c.Loose {
			c.length = length
		}
		c.computed = op.All && op.Op == "union" && (lc[i].computed || rc[i].computed || l.Do != nil || r.Do != nil)
		columns = append(columns, c)
		ls, rs = append(ls, b.Ordered(l)+" AS "+c.Text), append(rs, b.Ordered(r)+" AS "+c.Text)
	}
	if columns == nil { // the engine requires a column
		ls, rs = []string{"NULL AS c1"}, []string{"NULL AS c1"}
	}
	switch {
	case op.All && op.Op == "union":
		word += " ALL"
	case op.All: // equal rows are counted, so that each is another one
		nth := func(list []string) []string {
			same := slicex.Map(list, func(text string) string { return text[:strings.LastIndex(text, " AS ")] })
			return append(list, "row_number() OVER (PARTITION BY "+strings.Join(same, ",")+")")
		}
		return "SELECT " + columnList(numbered("c", len(columns))) + " FROM (SELECT " + strings.Join(nth(ls), ",") + " FROM (" + left + ") " + word +
			" SELECT " + strings.Join(nth(rs), ",") + " FROM (" + right + "))", columns, nil
	}
	return "SELECT " + strings.Join(ls, ",") + " FROM (" + left + ") " + word + " SELECT " + strings.Join(rs, ",") + " FROM (" + right + ")", columns, nil
}
