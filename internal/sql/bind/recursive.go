package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// recursion is a WITH query that reads itself, while it is checked.
type recursion struct {
	name    string
	at      int
	columns []*Attribute // as the non-recursive term defines them
}

// recursive writes a WITH query that reads itself. before are further definitions that its text needs.
func (b *Binder) recursive(w *Common, c syntax.CTE, outer *Scope) (before []string, text string, err error) {
	q := unwrapped(c.Query)
	op, err := b.recursiveForm(q, c)
	if err != nil {
		return nil, "", err
	}
	s := &Scope{Outer: outer}
	if before, err = b.commonTables(&syntax.Query{With: q.With, Recursive: q.Recursive}, s); err != nil {
		return nil, "", err
	}
	seed, err := b.Subquery(op.Left, s)
	if err != nil {
		return nil, "", err
	}
	r := &recursion{name: c.Name, at: c.At}
	var list []string
	for _, a := range seed.Columns {
		if err := pgfmt.Comparable(a.Typ); err != nil && !op.All {
			return nil, "", b.At(err, c.At)
		}
		n, err := b.Cast(Native(a.Typ, a.Text), b.selfPadded(a.Typ), builtin.Implicitly)
		if err != nil {
			return nil, "", err
		}
		if !op.All {
			b.dependsOn(a.Differs&differsInValue, c.At)
		}
		r.columns = append(r.columns, &Attribute{Name: a.Name, Typ: n.Typ, Text: a.Text, Differs: a.Differs})
		list = append(list, b.Ordered(n)+" AS "+a.Text)
	}
	if w.Columns, err = b.Renamed(r.columns, c.Columns, c.At, c.Name); err != nil {
		return nil, "", err
	}
	first := columnList(list) + " FROM (" + seed.Text + ")"
	right := unwrapped(op.Right)
	if b.Inferring() || !b.byRow(right, c.Name) {
		rounds, text, err := b.byRound(r, w, first, op, s)
		return append(before, rounds), text, err
	}
	s.With = append(s.With, w)
	step, columns, err := b.selection(right.Body.(*syntax.Select), nil, &Scope{Outer: s, recursion: r})
	if err == nil && len(columns) != len(r.columns) {
		err = r.errColumns(b)
	}
	return before, "SELECT " + first + map[bool]string{true: " UNION ALL ", false: " UNION "}[op.All] + step, err
}

// unwrapped removes parentheses around a query where the clauses inside and outside them do not conflict.
func unwrapped(q *syntax.Query) *syntax.Query {
	for {
		inner, ok := q.Body.(*syntax.Query)
		if !ok || q.With != nil && inner.With != nil || inner.Limit != nil || inner.Offset != nil || inner.Order != nil && q.Order != nil {
			return q
		}
		merged := *q
		merged.Body, merged.Locks = inner.Body, slices.Concat(inner.Locks, q.Locks)
		if inner.With != nil {
			merged.With, merged.Recursive = inner.With, inner.Recursive
		}
		if inner.Order != nil {
			merged.Order = inner.Order
		}
		q = &merged
	}
}

// viewRecursion returns the query to bind for a WITH query of a view that reads its own name, and whether that is a
// recursion. Outside the recursive term, the name means a table. A LIMIT or OFFSET applies to the result.
func viewRecursion(c syntax.CTE) (_ *syntax.Query, recursive bool) {
	q := unwrapped(c.Query)
	if op, ok := q.Body.(*syntax.SetOp); !ok || readsOf(op.Right, c.Name) == nil {
		return q, false
	}
	if q.Limit == nil && q.Offset == nil {
		return q, true
	}
	limited := *q
	c.Query = &syntax.Query{With: q.With, Recursive: q.Recursive, Body: q.Body}
	limited.With, limited.Recursive = []syntax.CTE{c}, true
	limited.Body = &syntax.Select{Items: []syntax.Item{{Star: true}}, From: []syntax.From{&syntax.TableRef{Name: syntax.Name{Name: c.Name}}}}
	return &limited, false
}

// recursiveForm applies PostgreSQL's rules for a recursive query, and returns its UNION.
func (b *Binder) recursiveForm(q *syntax.Query, c syntax.CTE) (*syntax.SetOp, error) {
	op, ok := q.Body.(*syntax.SetOp)
	if !ok || op.Op != "union" {
		return nil, b.Wrong(c.At, sqlstate.BadRecursion, "recursive query %q does not have the form non-recursive-term UNION [ALL] recursive-term", c.Name)
	}
	misplaced := func(r syntax.Read, where string) error {
		return b.Wrong(r.Table.Name.At, sqlstate.BadRecursion, "recursive reference to query %q must not appear %s", c.Name, where)
	}
	if reads := readsOf(&syntax.Query{With: q.With, Recursive: q.Recursive}, c.Name); reads != nil {
		return nil, misplaced(reads[0], "within a subquery")
	}
	if !b.inView() && (q.Order != nil || q.Limit != nil || q.Offset != nil || q.Locks != nil) {
		return nil, b.Wrong(c.At, sqlstate.FeatureNotSupported, "ORDER BY, LIMIT, OFFSET and FOR UPDATE in a recursive query are not implemented")
	}
	if reads := readsOf(op.Left, c.Name); reads != nil && !b.inView() {
		return nil, misplaced(reads[0], "within its non-recursive term")
	}
	for i, r := range readsOf(op.Right, c.Name) {
		switch {
		case r.Within != "":
			return nil, misplaced(r, "within "+r.Within)
		case i > 0:
			return nil, misplaced(r, "more than once")
		case hasAggregate(r.In.Having) || slices.ContainsFunc(r.In.Items, func(it syntax.Item) bool { return hasAggregate(it.Expr) }):
			return nil, b.Wrong(r.In.At, sqlstate.BadRecursion, "aggregate functions are not allowed in a recursive query's recursive term")
		}
	}
	return op, nil
}

// byRow reports whether the engine's own recursion can run a recursive term. It runs the term for one row at a time,
// and requires a plain SELECT with the query itself directly in FROM.
func (b *Binder) byRow(q *syntax.Query, name string) bool {
	sel, ok := q.Body.(*syntax.Select)
	if !ok || q.With != nil || q.Order != nil || q.Limit != nil || q.Offset != nil || q.Locks != nil || readsOf(q, name)[0].In != sel {
		return false
	}
	plain := !sel.Distinct && sel.DistinctOn == nil && sel.Group == nil && sel.Having == nil
	check := func(x any) bool {
		switch x := x.(type) {
		case *syntax.Call:
			plain = plain && x.Over == nil && b.host.SetFunctions()[x.Name.Name] == nil && !aggregateNames[x.Name.Name]
		case *syntax.Join:
			_, nested := x.Right.(*syntax.Join)
			plain = plain && !nested && !keepsRight(x)
		case *syntax.FuncRef, *syntax.SubQuery:
			return false
		}
		return plain
	}
	for _, it := range sel.Items {
		syntax.Walk(it.Expr, check)
	}
	for _, f := range sel.From {
		syntax.Walk(f, check)
	}
	return plain
}

// byRound runs the recursive term once for all rows of the previous round, as PostgreSQL does. Each round is one row
// of the engine's recursion, with the new rows packed into c1. For UNION, c2 has the rows of the earlier rounds.
func (b *Binder) byRound(r *recursion, w *Common, first string, op *syntax.SetOp, s *Scope) (rounds, text string, err error) {
	table, round, bytea := w.Text+"_rounds", b.relationName(), types.Of(types.Bytea)
	newest := Native(bytea, round+".c1")
	self := *w
	if self.Text, _, err = b.unpacked(r.columns, newest); err != nil {
		return "", "", err
	}
	s.With = append(s.With, &self)
	step, err := b.Subquery(op.Right, b.Open(s))
	if err != nil {
		return "", "", err
	}
	if len(step.Columns) != len(r.columns) {
		return "", "", r.errColumns(b)
	}
	var list []string
	for i, a := range step.Columns {
		n, err := r.fit(b, i, a.Value(), a.Loose)
		if err != nil {
			return "", "", err
		}
		list = append(list, b.Ordered(n)+" AS "+a.Text)
	}
	columns := columnList(Names(r.columns))
	next, seen := "SELECT "+columnList(list)+" FROM ("+step.Text+")", "NULL"
	if !op.All {
		all := Apply("rounds", bytea, func(_ *builtin.Env, a []any) (any, error) {
			earlier, _ := a[0].([]byte)
			both := slices.Concat(earlier, a[1].([]byte))
			return both, builtin.Short(len(both))
		}, Native(bytea, round+".c2"), newest)
		all.Lenient = true
		earlier, _, err := b.unpacked(r.columns, all)
		if err != nil {
			return "", "", err
		}
		first, next, seen = "DISTINCT "+first, next+" EXCEPT SELECT "+columns+" FROM "+earlier, b.Emit(all)
	}
	pack := func(query string) string {
		return "(SELECT pack(" + strings.Join(Names(r.columns), ",") + ") FROM (" + query + "))"
	}
	rounds = table + "(c1,c2) AS (SELECT " + pack("SELECT "+first) + ",NULL UNION ALL SELECT " + pack(next) + "," + seen +
		" FROM " + table + " AS " + round + " WHERE " + round + ".c1 IS NOT NULL)"
	rows := b.relationName()
	list = nil
	for _, a := range r.columns {
		list = append(list, rows+"."+a.Text+" AS "+a.Text)
	}
	return rounds, "SELECT " + columnList(list) + " FROM " + table + " AS " + round + " CROSS JOIN " + self.Text + " AS " + rows, nil
}

func (r *recursion) errColumns(b *Binder) error {
	return b.Wrong(r.at, sqlstate.Syntax, "each UNION query must have the same number of columns")
}

// fit converts column i of the recursive term to the type that the non-recursive term has given it. A loose column is
// a quoted literal.
func (r *recursion) fit(b *Binder, i int, n *Node, loose bool) (*Node, error) {
	if i >= len(r.columns) {
		return nil, r.errColumns(b)
	}
	want := r.columns[i].Typ
	if loose {
		return b.Cast(n, want, builtin.Explicitly)
	}
	t, err := b.common("UNION", Native(want, ""), n)
	if err != nil {
		return nil, err
	}
	if t.Plain() != want.Plain() {
		return nil, b.Wrong(r.at, sqlstate.DatatypeMismatch, "recursive query %q column %d has type %s in non-recursive term but type %s overall", r.name, i+1, want, t.Plain())
	}
	if n, err = b.Cast(n, want, builtin.Implicitly); err != nil {
		return nil, err
	}
	whole := *n
	whole.fields = nil
	return &whole, nil
}
