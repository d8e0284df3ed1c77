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

// query writes a query for the engine. Its columns are called c1, c2 and so on there.
func (b *binder) query(q *syntax.Query, outer *scope) (text string, columns []*attribute, err error) {
	s := &scope{outer: outer}
	with, err := b.with(q, s)
	if err != nil {
		return "", nil, err
	}
	limit, offset, far, err := b.limits(q, outer)
	if err != nil {
		return "", nil, err
	}
	s.placed = q.Ties || far // the engine wants to know a LIMIT before the first row
	cut := ""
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
		text, columns, err = b.query(body, s)
	case *syntax.Values:
		text, columns, err = b.values(body, s)
	case *syntax.SetOp:
		text, columns, err = b.combined(body, s)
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
func (b *binder) cut(q *syntax.Query, text string, columns []*attribute, limit, offset string) (string, error) {
	if sel, ok := q.Body.(*syntax.Select); !ok || sel.Distinct || sel.DistinctOn != nil {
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
	return "SELECT " + strings.Join(names(columns), ",") + " FROM (" + text + ") WHERE " + where + " ORDER BY place", nil
}

// names are what the engine calls columns, and the fields of those that are rows.
func names(columns []*attribute) (out []string) {
	for _, c := range columns {
		out = append(out, c.text)
	}
	for _, c := range columns {
		copied(c.fields, func(f *attribute) string { out = append(out, f.text); return "" })
	}
	return out
}

// with writes the queries of a WITH, and makes their names known.
func (b *binder) with(q *syntax.Query, s *scope) (string, error) {
	var texts []string
	for _, c := range q.With {
		if slices.ContainsFunc(s.with, func(o *common) bool { return o.name == c.Name }) {
			return "", b.wrong(c.At, sqlstate.DuplicateAlias, "WITH query name %q specified more than once", c.Name)
		}
		b.relations++
		w := &common{name: c.Name, text: "w" + itoa(b.relations)}
		text := ""
		var columns []*attribute
		var err error
		if op, ok := c.Query.Body.(*syntax.SetOp); ok && q.Recursive && mentions(op.Right, c.Name) {
			text, err = b.recursive(w, op, c, s)
		} else {
			text, columns, err = b.query(c.Query, s)
			if err == nil {
				w.columns, err = b.renamed(columns, c.Columns, c.At, c.Name)
			}
			s.with = append(s.with, w)
		}
		if err != nil {
			return "", err
		}
		texts = append(texts, w.text+"("+strings.Join(names(w.columns), ",")+") AS ("+text+")")
	}
	if texts == nil {
		return "", nil
	}
	return "WITH RECURSIVE " + strings.Join(texts, ",") + " ", nil
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+itoa(i+1))
	}
	return names
}

// mentions reports whether a query reads a table of that name.
func mentions(q *syntax.Query, name string) (found bool) {
	syntax.Walk(q, func(x any) bool {
		t, ok := x.(*syntax.TableRef)
		found = found || ok && t.Name.Schema == "" && t.Name.Name == name
		return true
	})
	return found
}

// recursive writes a query that reads itself: what it has is said by the part that does not.
func (b *binder) recursive(w *common, op *syntax.SetOp, c syntax.CTE, s *scope) (string, error) {
	if op.Op != "union" {
		return "", b.wrong(c.At, sqlstate.BadRecursion, "recursive query %q does not have the form non-recursive-term UNION [ALL] recursive-term", c.Name)
	}
	left, columns, err := b.query(op.Left, s)
	if err != nil {
		return "", err
	}
	if w.columns, err = b.renamed(columns, c.Columns, c.At, c.Name); err != nil {
		return "", err
	}
	s.with = append(s.with, w)
	right, theirs, err := b.query(op.Right, s)
	if err != nil {
		return "", err
	}
	if len(theirs) != len(columns) {
		return "", b.wrong(c.At, sqlstate.Syntax, "each UNION query must have the same number of columns")
	}
	for i := range theirs {
		if theirs[i].typ.Plain() != columns[i].typ.Plain() && !(theirs[i].typ.IsInteger() && columns[i].typ.IsInteger() && builtin.Rank(theirs[i].typ.Kind) <= builtin.Rank(columns[i].typ.Kind)) {
			return "", b.wrong(c.At, sqlstate.DatatypeMismatch, "recursive query %q column %d has type %s in non-recursive term but type %s overall", c.Name, i+1, columns[i].typ.Plain(), theirs[i].typ.Plain())
		}
	}
	return left + map[bool]string{true: " UNION ALL ", false: " UNION "}[op.All] + right, nil
}

// renamed gives columns the names of a list, which may be shorter.
func (b *binder) renamed(columns []*attribute, names []string, at int, what string) (out []*attribute, err error) {
	if len(names) > len(columns) {
		return nil, b.wrong(at, sqlstate.BadColumnReference, "table %q has %d columns available but %d columns specified", what, len(columns), len(names))
	}
	for i, c := range columns {
		same := *c
		if i < len(names) {
			same.name = names[i]
		}
		out = append(out, &same)
	}
	return out, nil
}

// limits writes the numbers of LIMIT and OFFSET. far: there is a column of a query around in them.
func (b *binder) limits(q *syntax.Query, s *scope) (limit, offset string, far bool, err error) {
	limit, offset = "-1", "0"
	for _, l := range []struct {
		x    syntax.Expr
		word string
		code string
		to   *string
	}{{q.Limit, "LIMIT", sqlstate.BadLimit, &limit}, {q.Offset, "OFFSET", sqlstate.BadOffset, &offset}} {
		if l.x == nil {
			continue
		}
		n, err := b.expr(l.x, &scope{outer: s, noAggs: l.word, noWindows: l.word})
		if err != nil {
			return "", "", false, err
		}
		if n, err = b.cast(n, types.Of(types.Int8), builtin.Implicitly); err != nil {
			return "", "", false, err
		}
		far = far || n.far
		n = apply(l.word+map[bool]string{true: " WITH TIES"}[q.Ties], types.Of(types.Int8), func(_ *builtin.Env, a []any) (any, error) {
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
		n.lenient = true
		*l.to = b.emit(n)
	}
	return limit, offset, far, nil
}

// outputOrder orders the result of a UNION or VALUES, which only names and numbers of columns can say.
func (b *binder) outputOrder(list []syntax.Order, columns []*attribute) (string, error) {
	var texts []string
	for _, o := range list {
		i, err := b.output(o.Expr, columns)
		if err != nil {
			return "", err
		}
		if i < 0 {
			return "", b.wrong(1, sqlstate.FeatureNotSupported, "ORDER BY on a UNION/INTERSECT/EXCEPT result must be on one of the result columns")
		}
		text, err := b.orderText(native(columns[i].typ, columns[i].text), o)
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

// output finds the column of the result that an expression names or numbers; -1: none.
func (b *binder) output(x syntax.Expr, columns []*attribute) (int, error) {
	switch x := x.(type) {
	case *syntax.Const:
		if x.Kind == syntax.NumberConst {
			v, err := types.Parse(types.Of(types.Int8), x.Text)
			n, _ := v.(int64)
			if err != nil || n < 1 || n > int64(len(columns)) {
				return -1, b.wrong(x.At, sqlstate.BadColumnReference, "position %s is not in select list", x.Text)
			}
			return int(n) - 1, nil
		}
	case *syntax.Column:
		if x.Schema != "" {
			return -1, nil
		}
		found := -1
		for i, c := range columns {
			if c.name == x.Name.Name {
				if found >= 0 {
					return -1, b.wrong(x.At, sqlstate.AmbiguousColumn, "ORDER BY %q is ambiguous", x.Name.Name)
				}
				found = i
			}
		}
		return found, nil
	}
	return -1, nil
}

// values writes the rows of a VALUES.
func (b *binder) values(v *syntax.Values, s *scope) (string, []*attribute, error) {
	rows := make([][]*node, len(v.Rows))
	for i, r := range v.Rows {
		if len(r) != len(v.Rows[0]) {
			return "", nil, b.wrong(v.At, sqlstate.Syntax, "VALUES lists must all be the same length")
		}
		var err error
		if rows[i], err = b.exprs(r, &scope{outer: s, noAggs: "VALUES", noWindows: "VALUES"}); err != nil {
			return "", nil, err
		}
	}
	var columns []*attribute
	for i := range rows[0] {
		var list []*node
		for _, r := range rows {
			list = append(list, r[i])
		}
		t, err := b.common("VALUES", list...)
		if err != nil {
			return "", nil, err
		}
		for _, r := range rows {
			if r[i], err = b.cast(r[i], t, builtin.Implicitly); err != nil {
				return "", nil, err
			}
		}
		columns = append(columns, &attribute{name: "column" + itoa(i+1), typ: t, text: "c" + itoa(i+1)})
	}
	var texts []string
	for _, r := range rows {
		var one []string
		for _, n := range r {
			one = append(one, b.emit(n))
		}
		texts = append(texts, "("+strings.Join(one, ",")+")")
	}
	names := strings.Join(numbered("c", len(columns)), ",")
	return "SELECT " + names + " FROM (WITH v(" + names + ") AS (VALUES " + strings.Join(texts, ",") + ") SELECT * FROM v)", columns, nil
}

func loosely(a *attribute) int {
	if a.loose {
		return builtin.Explicitly
	}
	return builtin.Implicitly
}

// combined writes a UNION, INTERSECT or EXCEPT.
func (b *binder) combined(op *syntax.SetOp, s *scope) (string, []*attribute, error) {
	left, lc, err := b.query(op.Left, s)
	if err != nil {
		return "", nil, err
	}
	right, rc, err := b.query(op.Right, s)
	if err != nil {
		return "", nil, err
	}
	word := strings.ToUpper(op.Op)
	if len(lc) != len(rc) {
		return "", nil, b.wrong(op.At, sqlstate.Syntax, "each %s query must have the same number of columns", word)
	}
	var columns []*attribute
	var ls, rs []string
	for i := range lc {
		l, r := native(lc[i].typ, lc[i].text), native(rc[i].typ, rc[i].text)
		l.at, r.at = op.At, op.At
		var known []*node // a literal takes the type of the other side
		if !lc[i].loose {
			known = append(known, l)
		}
		if !rc[i].loose {
			known = append(known, r)
		}
		t, err := b.common(word, known...)
		if err != nil {
			return "", nil, err
		}
		if l, err = b.cast(l, t.Plain(), loosely(lc[i])); err != nil {
			return "", nil, err
		}
		if r, err = b.cast(r, t.Plain(), loosely(rc[i])); err != nil {
			return "", nil, err
		}
		if !op.All || op.Op != "union" {
			if err := pgfmt.Comparable(t); err != nil {
				return "", nil, b.at(err, op.At)
			}
		}
		c := &attribute{name: lc[i].name, typ: t, text: "c" + itoa(i+1), loose: lc[i].loose && rc[i].loose}
		columns = append(columns, c)
		ls, rs = append(ls, b.ordered(l)+" AS "+c.text), append(rs, b.ordered(r)+" AS "+c.text)
	}
	switch {
	case op.All && op.Op == "union":
		word += " ALL"
	case op.All: // equal rows are counted, so that each is another one
		nth := func(list []string) []string {
			same := make([]string, len(list))
			for i, text := range list {
				same[i] = text[:strings.LastIndex(text, " AS ")]
			}
			return append(list, "row_number() OVER (PARTITION BY "+strings.Join(same, ",")+")")
		}
		return "SELECT " + strings.Join(numbered("c", len(columns)), ",") + " FROM (SELECT " + strings.Join(nth(ls), ",") + " FROM (" + left + ") " + word +
			" SELECT " + strings.Join(nth(rs), ",") + " FROM (" + right + "))", columns, nil
	}
	return "SELECT " + strings.Join(ls, ",") + " FROM (" + left + ") " + word + " SELECT " + strings.Join(rs, ",") + " FROM (" + right + ")", columns, nil
}
