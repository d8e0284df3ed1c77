package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/pgcatalog"
	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// maxOutputs is PostgreSQL's limit on the expressions that a SELECT returns, groups by or sorts by.
const maxOutputs = 1664

// selection writes a SELECT with its order.
func (b *binder) selection(sel *syntax.Select, order []syntax.Order, s *scope) (string, []*attribute, error) {
	if sel.Into != nil {
		return "", nil, b.wrong(sel.Into.At, sqlstate.Syntax, "SELECT ... INTO is not allowed here")
	}
	s.windows = sel.Windows
	s.mentions = func(name string) (found bool) {
		all := &syntax.Query{Body: sel, Order: order}
		syntax.Walk(all, func(x any) bool {
			c, ok := x.(*syntax.Column)
			found = found || ok && c.Schema == "" && c.Name.Name == name
			return !found
		})
		return found
	}
	if err := b.namedWindows(sel); err != nil {
		return "", nil, err
	}
	st := &steps{name: b.relationName()}
	st.first = b.relations + 1
	var err error
	if st.from, err = b.from(b.resolver.states(sel.From, s), s); err != nil {
		return "", nil, err
	}
	st.last, s.steps, s.ordered = b.relations, st, order != nil
	if sel.Where != nil {
		n, err := b.condition(sel.Where, s, "WHERE")
		b.compared(sel.Where, s)
		if err != nil {
			return "", nil, err
		}
		indexed, err := b.indexConditions(sel.Where, s)
		if err != nil {
			return "", nil, err
		}
		st.where = " WHERE " + b.emit(n) + indexed
	}
	s.sets = true
	r := &result{distinct: sel.Distinct}
	if r.items, err = b.expand(sel.Items, s); err != nil {
		return "", nil, err
	}
	if max(len(r.items), len(order), len(sel.Group), len(sel.DistinctOn)) > maxOutputs {
		return "", nil, b.wrong(sel.At, sqlstate.TooManyColumns, "target lists can have at most %d entries", maxOutputs)
	}
	if st.group, err = b.groupBy(sel, r.items, order, s); err != nil {
		return "", nil, err
	}
	for i := range r.items {
		if err := b.outputColumn(r, i, s); err != nil {
			return "", nil, err
		}
		if err := pgfmt.Comparable(r.nodes[i].typ); err != nil && sel.Distinct {
			return "", nil, b.at(err, sel.At)
		}
	}
	if sel.Having != nil {
		in := *s
		in.noWindows, in.sets = "HAVING", false
		n, err := b.condition(sel.Having, &in, "")
		if err != nil {
			return "", nil, err
		}
		if err := b.grouped(n, s); err != nil {
			return "", nil, err
		}
		st.having = b.emit(n)
	}
	if err := b.sortKeys(sel, order, r, s); err != nil {
		return "", nil, err
	}
	for i, n := range r.nodes {
		r.nodes[i] = st.windowKey(n)
	}
	text, err := b.write(r, s, sel.At)
	return text, r.columns, err
}

// outputColumn checks item i of a select list, and appends it to the result.
func (b *binder) outputColumn(r *result, i int, s *scope) (err error) {
	it := r.items[i]
	n := s.shown(it.node)
	if g := slices.IndexFunc(s.groups, func(g group) bool { return g.item == i }); g >= 0 {
		n = s.groups[g].shown
	} else if n == nil {
		if n, err = b.expr(it.Expr, s); err != nil {
			return err
		}
	}
	loose := n.typ.Kind == types.Unknown && n.isConst
	if s.recursion != nil {
		n, err = s.recursion.fit(b, i, n, loose)
	} else {
		n, err = b.typed(n)
	}
	if err != nil {
		return err
	}
	c := &attribute{name: it.name(), typ: n.typ, text: "c" + itoa(i+1), loose: loose}
	if n.isColumn() {
		c.table, c.place = n.cols[0].table, n.cols[0].place
	}
	r.nodes, r.columns = append(r.nodes, n), append(r.columns, c)
	return b.grouped(n, s)
}

// compared notes columns that cannot be NULL in the rows that a condition lets through, since it compares them. An index
// may give those in the order that is wanted.
func (b *binder) compared(x syntax.Expr, s *scope) {
	var columns []syntax.Expr
	switch x := x.(type) {
	case *syntax.Binary:
		switch x.Op {
		case "and":
			b.compared(x.L, s)
			b.compared(x.R, s)
		case "=", "<", ">", "<=", ">=":
			columns = []syntax.Expr{x.L, x.R}
		}
	case *syntax.Between:
		if !x.Not && !x.Symmetric {
			columns = []syntax.Expr{x.X}
		}
	}
	for _, c := range columns {
		name, is := c.(*syntax.Column)
		if !is {
			continue
		}
		if n, err := b.column(name.Name, s); err == nil && len(n.cols) == 1 && slices.Contains(s.relations, n.cols[0].of) {
			n.cols[0].notNull = true
		}
	}
}

// condition checks what must be a boolean.
func (b *binder) condition(x syntax.Expr, s *scope, where string) (*node, error) {
	in := s
	if where != "" {
		same := *s
		same.noAggs, same.noWindows, same.sets, same.filter = where, where, false, true
		in = &same
	}
	n, err := b.expr(x, in)
	if err != nil {
		return nil, err
	}
	if n, err = b.boolean(n, strings.TrimSpace(where+map[bool]string{true: "HAVING"}[where == ""])); err == nil && n.volatile && where != "" {
		n = b.guarded(n, s)
	}
	return n, err
}

// item is a column of a result: an expression, or a column that * stands for.
type output struct {
	syntax.Item
	node *node
	as   string
}

func (it output) name() string {
	if it.Alias != "" {
		return it.Alias
	}
	if it.node != nil {
		return it.as
	}
	return nameOf(it.Expr)
}

// nameOf is what PostgreSQL calls a column without a name.
func nameOf(x syntax.Expr) string {
	switch x := x.(type) {
	case *syntax.Column:
		return x.Name.Name
	case *syntax.Call:
		return x.Name.Name
	case *syntax.Cast:
		if name := nameOf(x.X); name != "?column?" {
			return name
		}
		return pgcatalog.TypeLabel(x.Type.Elem())
	case *syntax.Case:
		if x.Else != nil {
			if name := nameOf(x.Else); name != "?column?" {
				return name
			}
		}
		return "case"
	case *syntax.Const:
		if x.Kind == syntax.BoolConst {
			return "bool"
		}
	case *syntax.Exists:
		return "exists"
	case *syntax.Array, *syntax.ArrayQuery:
		return "array"
	case *syntax.Row:
		return "row"
	case *syntax.Scalar:
		if sel, ok := x.Query.Body.(*syntax.Select); ok && len(sel.Items) == 1 && !sel.Items[0].Star {
			if a := sel.Items[0].Alias; a != "" {
				return a
			}
			return nameOf(sel.Items[0].Expr)
		}
	case *syntax.Subscript:
		return nameOf(x.X)
	case *syntax.Field:
		return x.Name
	}
	return "?column?"
}

// expand puts columns where a * stands.
func (b *binder) expand(items []syntax.Item, s *scope) (out []output, err error) {
	for _, it := range items {
		if f, ok := it.Expr.(*syntax.Field); ok && f.Name == "*" {
			n, err := b.field(f, s)
			if err != nil {
				return nil, err
			}
			for _, f := range n.fields {
				out = append(out, output{Item: it, node: n.part(f), as: f.name})
			}
			continue
		}
		if !it.Star {
			out = append(out, output{Item: it})
			continue
		}
		if it.Table == "" {
			if len(s.relations) == 0 {
				return nil, b.wrong(it.At, sqlstate.Syntax, "SELECT * with no tables specified is not valid")
			}
			for _, c := range s.columns {
				out = append(out, output{Item: it, node: c.node, as: c.name})
			}
			continue
		}
		r, of, err := b.find(b.qualifier(it.Outer, it.Table), s, it.At)
		if err != nil {
			return nil, err
		}
		if r == nil {
			return nil, b.wrong(it.At, sqlstate.UndefinedTable, "missing FROM-clause entry for table %q", it.Table)
		}
		for _, c := range r.columns {
			if c.hidden {
				continue
			}
			n, err := b.seen(c.node(it.At), of, s)
			if err != nil {
				return nil, err
			}
			out = append(out, output{Item: it, node: n, as: c.name})
		}
	}
	return out, nil
}

// groupItem finds the output column that something in GROUP BY means: by its number, by its name if no table has that,
// or by being written alike. It returns -1 if there is none.
func (b *binder) groupItem(x syntax.Expr, items []output, s *scope) (int, error) {
	switch x := x.(type) {
	case *syntax.Const:
		if x.Kind == syntax.NumberConst {
			v, err := types.Parse(types.Of(types.Int8), x.Text)
			if n, _ := v.(int64); err == nil && n >= 1 && n <= int64(len(items)) {
				return int(n) - 1, nil
			}
			return -1, b.wrong(x.At, sqlstate.BadColumnReference, "GROUP BY position %s is not in select list", x.Text)
		}
		return -1, b.wrong(x.At, sqlstate.Syntax, "non-integer constant in GROUP BY")
	case *syntax.Column:
		if x.Schema != "" || slices.ContainsFunc(s.columns, func(c visible) bool { return c.name == x.Name.Name }) {
			break
		}
		found := -1
		for i, it := range items {
			switch {
			case it.name() != x.Name.Name:
			case found < 0:
				found = i
			case !syntax.Same(items[found].Expr, it.Expr) && !b.inView():
				return -1, b.wrong(x.At, sqlstate.AmbiguousColumn, "GROUP BY %q is ambiguous", x.Name.Name)
			}
		}
		if found >= 0 {
			return found, nil
		}
	}
	return slices.IndexFunc(items, func(it output) bool { return it.node == nil && syntax.Same(it.Expr, x) }), nil
}

// grouped refuses columns that have many values in a group.
func (b *binder) grouped(n *node, s *scope) error {
	if !s.grouped {
		return nil
	}
	for _, c := range n.cols {
		inGroup := func(k *attribute) bool {
			return slices.ContainsFunc(s.groups, func(g group) bool { return g.all && g.text == k.text && len(g.cols) == 1 })
		}
		if inGroup(c) || c.of != nil && len(c.of.key) > 0 && !slices.ContainsFunc(c.of.key, func(k *attribute) bool { return !inGroup(k) }) {
			continue
		}
		table := ""
		if c.of != nil {
			table = c.of.name + "."
		}
		return b.wrong(n.at, sqlstate.Grouping, "column %q must appear in the GROUP BY clause or be used in an aggregate function", table+c.name)
	}
	return nil
}
