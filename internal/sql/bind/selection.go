package bind

import (
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// maxOutputs is PostgreSQL's limit on the expressions that a SELECT returns, groups by or sorts by.
const maxOutputs = 1664

// selection writes a SELECT with its order.
func (b *Binder) selection(sel *syntax.Select, order []syntax.Order, s *Scope) (string, []*Attribute, error) {
	err := b.fromClause(sel, order, s)
	if err != nil {
		return "", nil, err
	}
	st := s.steps
	if st.where, err = b.Where(sel.Where, s); err != nil {
		return "", nil, err
	}
	b.compared(sel.Where, s)
	b.describeEventUse(s)
	s.sets = true
	r := &result{distinct: sel.Distinct}
	if r.items, err = b.Expand(sel.Items, s); err != nil {
		return "", nil, err
	}
	if err := b.checkOutputs(sel, r.items, order); err != nil {
		return "", nil, err
	}
	if st.group, err = b.groupBy(sel, r.items, order, s); err != nil {
		return "", nil, err
	}
	for i := range r.items {
		if err := b.outputColumn(r, i, s); err != nil {
			return "", nil, err
		}
		r.columns[i].pin = b.View.through(sel, r.items[i])
		if sel.Distinct {
			b.equates(r.nodes[i])
		}
		if err := pgfmt.Comparable(r.nodes[i].Typ); err != nil && sel.Distinct {
			return "", nil, b.At(err, sel.At)
		}
	}
	if sel.Having != nil {
		in := *s
		in.NoWindows, in.sets = "HAVING", false
		n, err := b.Condition(sel.Having, &in, "")
		if err != nil {
			return "", nil, err
		}
		if err := b.grouped(n, s); err != nil {
			return "", nil, err
		}
		st.having = b.Emit(n)
	}
	if err := b.sortKeys(sel, order, r, s); err != nil {
		return "", nil, err
	}
	for i, n := range r.nodes {
		r.nodes[i] = st.windowKey(n)
	}
	b.fromIndexEnds(r, s)
	text, err := b.write(r, s, sel.At)
	if err == nil {
		text, err = b.Joined(text, s)
	}
	return text, r.columns, err
}

func (b *Binder) checkOutputs(sel *syntax.Select, items []Output, order []syntax.Order) error {
	if max(len(items), len(order), len(sel.Group), len(sel.DistinctOn)) > maxOutputs {
		return b.Wrong(sel.At, sqlstate.TooManyColumns, "target lists can have at most %d entries", maxOutputs)
	}
	return nil
}

// fromClause checks the FROM of a SELECT, and makes s its scope.
func (b *Binder) fromClause(sel *syntax.Select, order []syntax.Order, s *Scope) error {
	if sel.Into != nil {
		return b.Wrong(sel.Into.At, sqlstate.Syntax, "SELECT ... INTO is not allowed here")
	}
	s.windows, s.query = sel.Windows, &syntax.Query{Body: sel, Order: order}
	s.mentions = func(name string) (found bool) {
		syntax.Walk(s.query, func(x any) bool {
			c, ok := x.(*syntax.Column)
			found = found || ok && c.Schema == "" && c.Name.Name == name
			return !found
		})
		return found
	}
	if err := b.namedWindows(sel); err != nil {
		return err
	}
	st := &steps{name: b.relationName()}
	st.first = b.Relations + 1
	var err error
	if st.from, err = b.From(b.resolver.States(sel.From, s), s); err != nil {
		return err
	}
	st.last, s.steps, s.ordered = b.Relations, st, order != nil
	return nil
}

// Where writes the WHERE clause for the FROM clause of a scope. x may be nil.
func (b *Binder) Where(x syntax.Expr, s *Scope) (string, error) {
	if x == nil {
		return "", nil
	}
	n, err := b.guardedCondition(x, s, "WHERE")
	if err != nil {
		return "", err
	}
	if b.Inferring() {
		return "", nil
	}
	indexed, err := b.indexConditions(x, s)
	s.joins.computedIndex = indexed != ""
	return " WHERE " + b.condition(s.joins, "inner", nil, n) + indexed + b.eventConditions(x, s), err
}

// outputColumn checks item i of a select list, and appends it to the result.
func (b *Binder) outputColumn(r *result, i int, s *Scope) (err error) {
	it := r.items[i]
	n := s.shown(it.Node)
	if g := slices.IndexFunc(s.groups, func(g group) bool { return g.item == i }); g >= 0 {
		n = s.groups[g].shown
	} else if n == nil {
		if n, err = b.Expr(it.Expr, s); err != nil {
			return err
		}
	}
	loose := n.Typ.Kind == types.Unknown && n.IsConst
	if s.recursion != nil {
		n, err = s.recursion.fit(b, i, n, loose)
	} else {
		n, err = b.typed(n)
	}
	if err != nil {
		return err
	}
	if syntax.Collated(it.Expr) { // a literal loses it with its new type
		n = n.collated()
	}
	c := &Attribute{Name: it.Name(), Typ: n.Typ, Text: "c" + itoa(i+1), Loose: loose}
	if text, _ := n.Value.(string); loose {
		c.length = utf8.RuneCountInString(text)
	}
	if c.Differs = n.differs; n.isColumn() {
		c.Table, c.Place, c.Database = n.Cols[0].Table, n.Cols[0].Place, n.Cols[0].Database
		c.Indexed = n.Cols[0].Indexed
	}
	c.computed = !s.grouped && !r.distinct && (n.column() == nil || n.column().computed)
	r.nodes, r.columns = append(r.nodes, n), append(r.columns, c)
	return b.grouped(n, s)
}

// compared notes columns that cannot be NULL in the rows that a condition lets through, since it compares them. An index
// may give those in the order that is wanted.
func (b *Binder) compared(x syntax.Expr, s *Scope) {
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
		if n, err := b.column(name.Name, s); err == nil && len(n.Cols) == 1 && slices.Contains(s.Relations, n.Cols[0].of) {
			n.Cols[0].NotNull = true
		}
	}
}

// Condition checks what must be a boolean.
func (b *Binder) Condition(x syntax.Expr, s *Scope, where string) (*Node, error) {
	in := s
	if where != "" {
		same := *s
		same.NoAggs, same.NoWindows, same.sets, same.filter = where, where, false, true
		same.condition = x
		in = &same
	}
	n, err := b.Expr(x, in)
	if err != nil {
		return nil, err
	}
	if n, err = b.Boolean(n, strings.TrimSpace(where+map[bool]string{true: "HAVING"}[where == ""])); err == nil && n.Volatile && where != "" {
		n = b.guarded(n, s)
	}
	return n, err
}

// item is a column of a result: an expression, or a column that * stands for.
type Output struct {
	syntax.Item
	Node *Node
	as   string
}

func (it Output) Name() string {
	if it.Alias != "" {
		return it.Alias
	}
	if it.Node != nil {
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

// Expand puts columns where a * stands.
func (b *Binder) Expand(items []syntax.Item, s *Scope) (out []Output, err error) {
	for _, it := range items {
		if len(out) > maxWidth { // each further star could add as many again
			return nil, b.Wrong(it.At, sqlstate.TooManyColumns, "target lists can have at most %d entries", maxOutputs)
		}
		if f, ok := it.Expr.(*syntax.Field); ok && f.Name == "*" {
			n, err := b.field(f, s)
			if err != nil {
				return nil, err
			}
			for _, f := range b.expanded(f, n, true) {
				out = append(out, Output{Item: it, Node: n.part(f), as: b.fieldName(f)})
			}
			continue
		}
		if !it.Star {
			out = append(out, Output{Item: it})
			continue
		}
		if it.Table == "" {
			if len(s.Relations) == 0 {
				return nil, b.Wrong(it.At, sqlstate.Syntax, "SELECT * with no tables specified is not valid")
			}
			b.spellStar(it, nil, s)
			for _, c := range s.Columns {
				out = append(out, Output{Item: it, Node: c.node, as: c.name})
			}
			continue
		}
		r, of, err := b.find(b.qualifier(it.Outer, it.Table), s, it.At)
		if err != nil {
			return nil, err
		}
		if r == nil {
			return nil, b.Wrong(it.At, sqlstate.UndefinedTable, "missing FROM-clause entry for table %q", it.Table)
		}
		b.spellStar(it, r, s)
		for _, c := range r.Columns {
			if c.Hidden {
				continue
			}
			if of != s {
				c.pin.use()
			}
			n, err := b.seen(c.node(it.At), of, s)
			if err != nil {
				return nil, err
			}
			out = append(out, Output{Item: it, Node: n, as: c.Name})
		}
	}
	return out, nil
}

// groupItem finds the output column that something in GROUP BY means: by its number, by its name if no table has that,
// or by being written alike. It returns -1 if there is none.
func (b *Binder) groupItem(x syntax.Expr, items []Output, s *Scope) (int, error) {
	switch x := x.(type) {
	case *syntax.Const:
		if x.Kind == syntax.NumberConst {
			v, err := types.Parse(types.Of(types.Int8), x.Text)
			if n, _ := v.(int64); err == nil && n >= 1 && n <= int64(len(items)) {
				return int(n) - 1, nil
			}
			return -1, b.Wrong(x.At, sqlstate.BadColumnReference, "GROUP BY position %s is not in select list", x.Text)
		}
		return -1, b.Wrong(x.At, sqlstate.Syntax, "non-integer constant in GROUP BY")
	case *syntax.Column:
		if x.Schema != "" || slices.ContainsFunc(s.Columns, func(c visible) bool { return c.name == x.Name.Name }) {
			break
		}
		found := -1
		for i, it := range items {
			switch {
			case it.Name() != x.Name.Name:
			case found < 0:
				found = i
			case !syntax.Same(items[found].Expr, it.Expr) && !b.inView():
				return -1, b.Wrong(x.At, sqlstate.AmbiguousColumn, "GROUP BY %q is ambiguous", x.Name.Name)
			}
		}
		if found >= 0 {
			return found, nil
		}
	}
	return slices.IndexFunc(items, func(it Output) bool { return it.Node == nil && b.same(it.Expr, x) }), nil
}

// grouped refuses columns that have many values in a group.
func (b *Binder) grouped(n *Node, s *Scope) error {
	if !s.grouped {
		return nil
	}
	for _, c := range n.Cols {
		inGroup := func(k *Attribute) bool {
			return slices.ContainsFunc(s.groups, func(g group) bool { return g.all && g.Text == k.Text && len(g.Cols) == 1 })
		}
		if inGroup(c) || c.of != nil && len(c.of.key) > 0 && !slices.ContainsFunc(c.of.key, func(k *Attribute) bool { return !inGroup(k) }) {
			continue
		}
		table := ""
		if c.of != nil {
			table = c.of.Name + "."
		}
		return b.Wrong(n.At, sqlstate.Grouping, "column %q must appear in the GROUP BY clause or be used in an aggregate function", table+c.Name)
	}
	return nil
}
