package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/layers"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// owner returns the scope of the query that an aggregate belongs to. That is the innermost query that has one of the
// columns in the call, or s if the call has no columns. A call with a subquery is taken to belong to s.
func (s *Scope) owner(x *syntax.Call) *Scope {
	var columns []syntax.Name
	subquery := false
	syntax.Walk(x, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Column:
			columns = append(columns, x.Name)
		case *syntax.Query:
			subquery = true
		}
		return !subquery
	})
	for at := s; at != nil && !subquery; at = at.Outer {
		if slices.ContainsFunc(columns, at.has) {
			return at
		}
	}
	return s
}

// has reports whether a name means a column or a whole row of this scope's own FROM clause.
func (s *Scope) has(name syntax.Name) bool {
	if name.Schema != "" {
		schema := name.Outer[strings.LastIndexByte(name.Outer, '.')+1:] // the database is checked with the column
		return slices.ContainsFunc(s.Relations, qualifier{tables.TempAlias(schema), name.Schema}.matches)
	}
	return s.Merged[name.Name] != nil || slices.ContainsFunc(s.Columns, func(c visible) bool { return c.name == name.Name }) ||
		slices.ContainsFunc(s.Relations, func(r *Relation) bool {
			return r.Name == name.Name || slices.ContainsFunc(r.Columns, func(c *Attribute) bool { return c.Hidden && c.Name == name.Name })
		})
}

// aggregates reports whether an expression has an aggregate of this scope's query outside its subqueries.
func (s *Scope) aggregates(x any) (found bool) {
	syntax.Walk(x, func(x any) bool {
		c, ok := x.(*syntax.Call)
		found = found || ok && aggregateNames[c.Name.Name] && c.Over == nil && !c.Slice && s.owner(c) == s
		_, query := x.(*syntax.Query)
		return !query
	})
	return found
}

// HasTotals reports whether a SELECT groups its rows, or has an aggregate in its select list.
func HasTotals(sel *syntax.Select) bool {
	return sel.Group != nil || slices.ContainsFunc(sel.Items, func(it syntax.Item) bool { return hasAggregate(it.Expr) })
}

// aggregateArguments returns the scope for the arguments of an aggregate without OVER.
func (b *Binder) aggregateArguments(x *syntax.Call, s *Scope) (*Scope, error) {
	switch {
	case s.inside:
		return nil, b.Wrong(x.At, sqlstate.Grouping, "aggregate function calls cannot be nested")
	case s.NoAggs != "":
		return nil, b.Wrong(x.At, sqlstate.Grouping, "aggregate functions are not allowed in %s", s.NoAggs)
	case s.steps == nil:
		return nil, b.Wrong(x.At, sqlstate.Grouping, "aggregate functions are not allowed in FROM clause of their own query level")
	}
	in := *s
	in.inside, in.NoWindows, in.sets, in.filter = true, "the arguments of an aggregate", false, false
	return &in, nil
}

// aggregate checks an aggregate, over groups or over a window.
func (b *Binder) aggregate(x *syntax.Call, s *Scope) (*Node, error) {
	arguments := b.windowArguments
	if x.Over == nil {
		if owner := s.owner(x); owner != s {
			n, err := b.aggregate(x, owner)
			if err == nil {
				n.Cols, n.far = nil, true
			}
			return n, err
		}
		arguments = b.aggregateArguments
	}
	within, err := arguments(x, s)
	if err != nil {
		return nil, err
	}
	name, st := x.Name.Name, s.steps
	in, direct := x.Args, []syntax.Expr(nil)
	if x.Within || builtin.Ordered[name] {
		switch {
		case !x.Within:
			return nil, b.Wrong(x.At, sqlstate.UndefinedFunction, "function %s requires WITHIN GROUP", name)
		case !builtin.Ordered[name]:
			return nil, b.Wrong(x.At, sqlstate.UndefinedFunction, "function %s cannot have WITHIN GROUP", name)
		case x.Over != nil, x.Distinct:
			return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "OVER and DISTINCT are not supported for ordered-set aggregate %s", name)
		}
		in, direct = []syntax.Expr{x.Order[0].Expr}, x.Args
	}
	inputs := &aggregateInputs{binder: b, scope: within, step: &st.groupInputs}
	if x.Over != nil {
		inputs.step = &st.windowInputs
	}
	in = b.ReadFirst(in, within)
	if err := inputs.where(x.Filter); err != nil {
		return nil, err
	}
	args := make([]*Node, len(in))
	for i := range in {
		if args[i], err = inputs.expr(in[i]); err != nil {
			return nil, err
		}
	}
	text, t, err := b.AggregateText(x, name, args)
	if err != nil {
		return nil, err
	}
	order, err := inputs.order(x, args)
	if err != nil {
		return nil, err
	}
	text = strings.TrimSuffix(text, ")") + order + ")"
	var filter []string
	if inputs.filter != nil {
		filter = append(filter, b.Emit(inputs.filter))
	}
	if all := text + strings.Join(filter, ""); x.Over == nil && !inputs.volatile && layers.Uses(all, 1, st.first-2) && !layers.Uses(all, st.first, st.last) {
		return nil, b.Wrong(x.At, sqlstate.FeatureNotSupported, "an aggregate over a subquery that uses only columns of an outer query is not supported")
	}
	if s.groupings != nil && x.Over == nil {
		filter = append(filter, s.groupings.here)
	}
	if filter != nil {
		text += " FILTER (WHERE " + strings.Join(filter, " AND ") + ")"
	}
	if x.Over != nil {
		over, nodes, moving, err := b.over(x.Over, s, x.At)
		if err != nil {
			return nil, err
		}
		if function, _, _ := strings.Cut(text, "("); moving && builtin.Aggregates[builtin.Moving+function] != nil {
			text = builtin.Moving + text
		}
		if nodes = append(nodes, args...); inputs.filter != nil {
			nodes = append(nodes, inputs.filter)
		}
		return b.statistic(x, st.window(t, text+over, nodes, x.At), direct, s)
	}
	n := Native(t, st.define(&st.aggregates, text))
	b.noteExtreme(st, n.Text, x, args)
	if n.At = x.At; name == "string_agg" && x.Distinct {
		return joined(n, args[1]), nil
	}
	return b.statistic(x, n, direct, s)
}

// aggregateInputs checks the expressions in one call of an aggregate. It moves volatile ones to an earlier step, since
// the engine merges equal calls and may evaluate an argument more than once.
type aggregateInputs struct {
	binder   *Binder
	scope    *Scope
	step     *definitions
	filter   *Node // nil: all rows count
	volatile bool
	seen     []syntax.Expr // the volatile expressions so far
	values   []*Node       // and what stands for them
}

func (in *aggregateInputs) where(x syntax.Expr) error {
	if x == nil {
		return nil
	}
	n, err := in.binder.Expr(x, in.scope)
	if err == nil {
		n, err = in.binder.Boolean(n, "FILTER")
	}
	if err == nil {
		in.volatile, in.filter = n.Volatile, in.binder.computed(in.scope.steps, in.step, n)
	}
	return err
}

func (in *aggregateInputs) expr(x syntax.Expr) (*Node, error) {
	b := in.binder
	n, err := b.Expr(x, in.scope)
	if err != nil {
		return nil, err
	}
	// To group rows, the engine sorts the columns of the arguments: that would be the whole array for each element.
	sortsArray := in.scope.inside && in.scope.groups != nil && n.Cols != nil && picksByColumn(x)
	if !n.Volatile && !sortsArray {
		return n, nil
	}
	if in.filter != nil {
		n = Native(n.Typ, "(CASE WHEN "+b.Emit(in.filter)+" THEN "+b.Emit(n)+" END)", n)
	}
	n = b.earlier(in.scope.steps, in.step, n)
	in.volatile, in.seen, in.values = true, append(in.seen, x), append(in.values, n)
	return n, nil
}

// order writes the ORDER BY of the call. A key that is also an argument is the same value.
func (in *aggregateInputs) order(x *syntax.Call, args []*Node) (string, error) {
	b, by := in.binder, x.Order
	if x.Distinct && by == nil && strings.HasSuffix(x.Name.Name, "_agg") && pgfmt.Comparable(args[0].Typ) == nil { // to find equal ones, PostgreSQL sorts
		by = []syntax.Order{{Expr: x.Args[0]}}
	}
	var text strings.Builder
	for i, o := range by {
		var n *Node
		var err error
		if j := slices.IndexFunc(in.seen, func(seen syntax.Expr) bool { return b.same(seen, o.Expr) }); j >= 0 {
			n = in.values[j]
		} else if n, err = in.expr(o.Expr); err != nil {
			return "", err
		}
		if x.Distinct && !slices.ContainsFunc(args, func(a *Node) bool { return a.Key == n.Key }) {
			return "", b.Wrong(x.At, sqlstate.BadColumnReference, "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list")
		}
		one, err := b.orderText(n, o)
		if err != nil {
			return "", err
		}
		text.WriteString(map[bool]string{true: " ORDER BY ", false: ","}[i == 0] + one)
	}
	if x.Star {
		return "", nil
	}
	return text.String(), nil
}
