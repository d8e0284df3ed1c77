package sql

import (
	"errors"
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/pgfmt"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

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
	from, err := b.from(b.states(sel.From, s), s)
	if err != nil {
		return "", nil, err
	}
	where := ""
	if sel.Where != nil {
		n, err := b.condition(sel.Where, s, "WHERE")
		b.compared(sel.Where, s)
		if err != nil {
			return "", nil, err
		}
		where = " WHERE " + b.emit(n)
	}
	items, err := b.expand(sel.Items, s)
	if err != nil {
		return "", nil, err
	}
	group, err := b.groupBy(sel, items, order, s)
	if err != nil {
		return "", nil, err
	}
	from, where = s.groupings.spread(from, where)
	if !s.grouped {
		s.sets = &setList{relation: b.relationName()}
	}
	var nodes []*node
	var columns []*attribute
	var texts, members []string
	for i, it := range items {
		n := s.shown(it.node)
		if n == nil {
			if n, err = b.expr(it.Expr, s); err != nil {
				return "", nil, err
			}
		}
		loose := n.typ.Kind == types.Unknown && n.isConst
		if n.typ.Kind == types.Unknown {
			if n, err = b.cast(n, types.Of(types.Text), builtin.Implicitly); err != nil {
				return "", nil, err
			}
		}
		if err := b.grouped(n, s); err != nil {
			return "", nil, err
		}
		c := &attribute{name: it.name(), typ: n.typ, text: "c" + itoa(i+1), loose: loose}
		if len(n.cols) == 1 && n.text == n.cols[0].text {
			c.table, c.place = n.cols[0].table, n.cols[0].place
		}
		nodes, columns = append(nodes, n), append(columns, c)
		text := b.emit(n)
		if sel.Distinct {
			if err := pgfmt.Comparable(n.typ); err != nil {
				return "", nil, b.at(err, sel.At)
			}
			text = b.ordered(n)
		}
		if i == 0 && sel.Group == nil && sel.Having != nil { // the engine wants to see an aggregate
			text = "iif(count(*)<0,0," + text + ")"
		}
		texts = append(texts, text+" AS "+c.text)
		c.fields = copied(n.fields, func(f *attribute) string { // behind all columns
			members = append(members, f.text+" AS f"+itoa(len(members)+1))
			return "f" + itoa(len(members))
		})
	}
	texts = append(texts, members...)
	if texts == nil {
		texts = []string{"NULL"}
	}
	if l := s.sets; l != nil && l.calls != nil {
		text, _, err := b.set(l.calls, false)
		if err != nil {
			return "", nil, err
		}
		from += map[bool]string{true: " FROM ", false: " JOIN "}[from == ""] + text + " AS " + l.relation
	}
	s.sets = nil
	having := ""
	if sel.Having != nil {
		in := *s
		in.noWindows = "HAVING"
		n, err := b.condition(sel.Having, &in, "")
		if err != nil {
			return "", nil, err
		}
		if err := b.grouped(n, s); err != nil {
			return "", nil, err
		}
		having = " HAVING " + b.emit(n)
	}
	if sel.DistinctOn != nil {
		first, err := b.distinctOn(order, sel, nodes, columns, s)
		if err != nil {
			return "", nil, err
		}
		return "SELECT " + strings.Join(names(columns), ",") + " FROM (SELECT " + strings.Join(texts, ",") + first + from + where + group + having + ") WHERE nth=1 ORDER BY place", columns, nil
	}
	ordered, err := b.orderBy(order, sel, nodes, columns, s)
	if err != nil {
		return "", nil, err
	}
	if s.placed && !sel.Distinct {
		texts[len(texts)-1] += places(ordered)
		ordered = ""
	}
	return "SELECT " + map[bool]string{true: "DISTINCT "}[sel.Distinct] + strings.Join(texts, ",") + from + where + group + having + ordered, columns, nil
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
		same.noAggs, same.noWindows = where, where
		in = &same
	}
	n, err := b.expr(x, in)
	if err != nil {
		return nil, err
	}
	return b.boolean(n, strings.TrimSpace(where+map[bool]string{true: "HAVING"}[where == ""]))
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
		return typeLabel(x.Type)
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
		r, of := s.find(it.Table)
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

// groupItem is an expression to group by, the number of a column of the result, or its name if no table has that.
func (b *binder) groupItem(x syntax.Expr, items []output, s *scope) (*node, error) {
	of := func(i int) (*node, error) {
		if items[i].node != nil {
			return items[i].node, nil
		}
		return b.expr(items[i].Expr, s)
	}
	switch x := x.(type) {
	case *syntax.Const:
		if x.Kind == syntax.NumberConst {
			v, err := types.Parse(types.Of(types.Int8), x.Text)
			if n, _ := v.(int64); err == nil && n >= 1 && n <= int64(len(items)) {
				return of(int(n) - 1)
			}
			return nil, b.wrong(x.At, sqlstate.BadColumnReference, "GROUP BY position %s is not in select list", x.Text)
		}
		return nil, b.wrong(x.At, sqlstate.Syntax, "non-integer constant in GROUP BY")
	case *syntax.Column:
		n, err := b.expr(x, s)
		if err == nil || x.Schema != "" {
			return n, err
		}
		for i := range items {
			if items[i].Alias == x.Name.Name {
				return of(i)
			}
		}
		return nil, err
	}
	return b.expr(x, s)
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

// distinctOn numbers the rows: each has a place among all, and is the nth of those that are equal in what DISTINCT ON
// names.
func (b *binder) distinctOn(order []syntax.Order, sel *syntax.Select, nodes []*node, columns []*attribute, s *scope) (string, error) {
	find := func(x syntax.Expr) (*node, error) {
		i, err := b.output(x, columns)
		switch {
		case err != nil:
			return nil, err
		case i >= 0:
			return nodes[i], nil
		}
		return b.expr(x, s)
	}
	var equal, ordered []string
	for _, x := range sel.DistinctOn {
		n, err := find(x)
		if err != nil {
			return "", err
		}
		if err := errors.Join(b.grouped(n, s), pgfmt.Comparable(n.typ)); err != nil {
			return "", b.at(err, n.at)
		}
		equal = append(equal, b.term(n))
	}
	for i, o := range order {
		n, err := find(o.Expr)
		if err != nil {
			return "", err
		}
		if i < len(equal) && !slices.Contains(equal, b.term(n)) {
			return "", b.wrong(sel.At, sqlstate.BadColumnReference, "SELECT DISTINCT ON expressions must match initial ORDER BY expressions")
		}
		text, err := b.orderText(n, o)
		if err != nil {
			return "", err
		}
		ordered = append(ordered, text)
	}
	by := ""
	if ordered != nil {
		by = "ORDER BY " + strings.Join(ordered, ",")
	}
	return ",row_number() OVER (PARTITION BY " + strings.Join(equal, ",") + " " + by + ") AS nth,row_number() OVER (" + by + ") AS place", nil
}

// orderBy writes the order of a SELECT: by a column of the result, by its name or number, or by an expression.
func (b *binder) orderBy(list []syntax.Order, sel *syntax.Select, nodes []*node, columns []*attribute, s *scope) (string, error) {
	var texts []string
	for _, o := range list {
		i, err := b.output(o.Expr, columns)
		if err != nil {
			return "", err
		}
		var n *node
		if i >= 0 {
			n = nodes[i]
		} else if n, err = b.expr(o.Expr, s); err != nil {
			return "", err
		}
		if err := b.grouped(n, s); err != nil {
			return "", err
		}
		if sel.Distinct && i < 0 {
			if i = slices.IndexFunc(nodes, func(m *node) bool { return m.key == n.key }); i < 0 {
				return "", b.wrong(n.at, sqlstate.BadColumnReference, "for SELECT DISTINCT, ORDER BY expressions must appear in select list")
			}
		}
		if n.isConst {
			continue
		}
		text, err := b.orderText(n, o)
		if err != nil {
			return "", err
		}
		if i >= 0 && n.text == "" && !s.placed || sel.Distinct { // by its number: the engine need not compute it again
			text = itoa(i+1) + pgfmt.Collate(n.typ) + direction(o, n)
		}
		texts = append(texts, text)
	}
	if texts == nil {
		return "", nil
	}
	return " ORDER BY " + strings.Join(texts, ","), nil
}
