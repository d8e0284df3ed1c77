package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/layers"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// group is an expression that a query groups by.
type group struct {
	*Node
	shown *Node // what stands for it behind GROUP BY
	all   bool  // it is in every grouping set

	// item is the output column that it is; -1: none. Two output columns are different groups even if they are equal
	// expressions, and one can be NULL in a grouping set where the other is not.
	item    int
	written syntax.Expr // how it is written, if its key cannot tell what is equal to it; otherwise nil
}

// groupings are the grouping sets of a query. The engine has none: so each row goes into the groups of all sets, which
// have numbers, and what is not in a set is NULL there.
//
//	FROM (numbers of sets) AS set LEFT JOIN (SELECT …, 1 AS here FROM tables WHERE condition) WHERE here OR set IN (…)
//
// Where there are no rows, the set () has a group nevertheless: aggregates count only what is here.
type groupings struct {
	sets [][]int // the groups in each
	set  string  // the column with the number
	here string  // the column that is NULL where there is no row
}

// groupingSets are the grouping sets that something in GROUP BY stands for.
func (b *Binder) groupingSets(x syntax.Expr) (out [][]syntax.Expr, err error) {
	g, ok := x.(*syntax.Grouping)
	if !ok {
		return [][]syntax.Expr{listed(x)}, nil
	}
	if g.Kind == "cube" && len(g.List) > 12 {
		return nil, b.Wrong(g.At, sqlstate.TooManyColumns, "CUBE is limited to 12 elements")
	}
	switch g.Kind {
	case "rollup":
		for n := len(g.List); n >= 0; n-- {
			var set []syntax.Expr
			for _, e := range g.List[:n] {
				set = append(set, listed(e)...)
			}
			out = append(out, set)
		}
	case "cube":
		for which := range 1 << len(g.List) {
			var set []syntax.Expr
			for i, e := range g.List {
				if which>>i&1 == 0 {
					set = append(set, listed(e)...)
				}
			}
			out = append(out, set)
		}
	default:
		for _, e := range g.List {
			sets, err := b.groupingSets(e)
			if err != nil {
				return nil, err
			}
			out = append(out, sets...)
		}
	}
	return out, nil
}

// listed are the expressions of (a, b), or the one that x is.
func listed(x syntax.Expr) []syntax.Expr {
	if r, ok := x.(*syntax.Row); ok && !r.Explicit {
		return r.List
	}
	return []syntax.Expr{x}
}

// allSets combines each set of one thing in GROUP BY with each of the others.
func (b *Binder) allSets(sel *syntax.Select) ([][]syntax.Expr, error) {
	all := [][]syntax.Expr{nil}
	for _, x := range sel.Group {
		sets, err := b.groupingSets(x)
		if err != nil {
			return nil, err
		}
		if len(sets)*len(all) > 4096 {
			return nil, b.Wrong(sel.At, sqlstate.TooComplex, "too many grouping sets present (maximum 4096)")
		}
		var both [][]syntax.Expr
		for _, one := range all {
			for _, other := range sets {
				both = append(both, slices.Concat(one, other))
			}
		}
		all = both
	}
	return all, nil
}

// groupBy finds out whether the query has groups, and writes them.
func (b *Binder) groupBy(sel *syntax.Select, items []Output, order []syntax.Order, s *Scope) (string, error) {
	if sel.Group == nil {
		s.grouped = sel.Having != nil || s.aggregates(&syntax.Select{Items: sel.Items, DistinctOn: sel.DistinctOn, Windows: sel.Windows}) ||
			slices.ContainsFunc(order, func(o syntax.Order) bool { return s.aggregates(o.Expr) })
		return "", nil
	}
	sets, err := b.allSets(sel)
	if err != nil {
		return "", err
	}
	in := *s
	in.NoAggs, in.NoWindows = "GROUP BY", "GROUP BY"
	known := map[syntax.Expr]int{}
	numbers := make([][]int, len(sets))
	for i, set := range sets {
		for _, x := range set {
			if _, ok := known[x]; !ok {
				if known[x], err = b.addGroup(x, items, s, &in); err != nil {
					return "", err
				}
			}
			if !slices.Contains(numbers[i], known[x]) {
				numbers[i] = append(numbers[i], known[x])
			}
		}
		slices.Sort(numbers[i])
	}
	if sel.GroupDistinct {
		slices.SortFunc(numbers, slices.Compare)
		numbers = slices.CompactFunc(numbers, slices.Equal)
	}
	s.grouped = true
	var texts []string
	if len(numbers) > 1 || len(s.groups) == 0 {
		s.groupings = &groupings{sets: numbers, set: s.steps.ref(), here: s.steps.ref()}
		texts = append(texts, s.groupings.set)
	}
	for i := range s.groups {
		g := &s.groups[i]
		same := *b.computed(s.steps, &s.steps.groupInputs, g.Node)
		same.Key = g.Key
		g.shown, g.all = &same, true
		if s.groupings != nil {
			in := s.groupings.with(i)
			if g.all = len(in) == len(numbers); !g.all {
				g.shown = Native(g.Typ, "(CASE WHEN "+s.groupings.set+" IN ("+strings.Join(in, ",")+") THEN "+b.Emit(&same)+" END)")
				g.shown.Key, g.shown.At = g.Key, g.At
			}
		}
		if !g.IsConst { // the engine would take a number for a column's
			texts = append(texts, b.term(g.shown))
		}
		g.shown.Cols, g.shown.differs = nil, g.differs
	}
	if texts == nil {
		texts = []string{"(1+1)"}
	}
	return " GROUP BY " + strings.Join(texts, ","), nil
}

// addGroup returns the index of the group that something in GROUP BY stands for. in is the scope of GROUP BY.
func (b *Binder) addGroup(x syntax.Expr, items []Output, s, in *Scope) (int, error) {
	item, err := b.groupItem(x, items, s)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(s.groups, func(g group) bool { return item >= 0 && g.item == item }); i >= 0 {
		return i, nil
	}
	var n *Node
	if item >= 0 {
		x, n = items[item].Expr, items[item].Node
	}
	g := group{Node: n, item: item}
	if n == nil {
		if g.Node, err = b.Expr(x, in); err != nil {
			return 0, err
		}
		if g.Volatile || contains(x, func(x any) bool { _, is := x.(*syntax.Query); return is }) {
			g.written = x
		}
	}
	if g.Node, err = b.typed(g.Node); err != nil {
		return 0, err
	}
	b.equates(g.Node)
	if err := pgfmt.Comparable(g.Typ); err != nil {
		return 0, b.At(err, g.At)
	}
	i := slices.IndexFunc(s.groups, func(o group) bool { return o.Key == g.Key && (o.item < 0 || item < 0) })
	if i < 0 {
		s.groups = append(s.groups, g)
		return len(s.groups) - 1, nil
	}
	s.groups[i].item = max(s.groups[i].item, item)
	return i, nil
}

// contains reports whether is holds for a part of an expression.
func contains(x any, is func(x any) bool) (found bool) {
	syntax.Walk(x, func(x any) bool {
		found = found || is(x)
		return !found
	})
	return found
}

// group returns the group that an expression is equal to; nil: none. Of several it is the first in the select list.
// Constants are equal to none, as in PostgreSQL.
func (s *Scope) group(n *Node) (found *group) {
	for i := range s.groups {
		if g := &s.groups[i]; g.Key == n.Key && (found == nil || g.item < found.item) && !n.known() {
			found = g
		}
	}
	return found
}

// with are the numbers of the sets that a group is in.
func (g *groupings) with(group int) (numbers []string) {
	for i, set := range g.sets {
		if slices.Contains(set, group) {
			numbers = append(numbers, itoa(i))
		}
	}
	return numbers
}

// spread lets each row come once for each set. name is for the table of their numbers.
func (g *groupings) spread(stack *layers.Stack, name string) {
	if g == nil {
		return
	}
	var numbers, empty []string
	for i, set := range g.sets {
		numbers = append(numbers, "("+itoa(i)+")")
		if len(set) == 0 {
			empty = append(empty, itoa(i))
		}
	}
	stack.Define(g.here, "1")
	stack.Fence()
	stack.Define(g.set, name+".c1")
	stack.Join("(WITH v(c1) AS (VALUES "+strings.Join(numbers, ",")+") SELECT * FROM v) AS "+name+" LEFT JOIN ", " ON 1")
	stack.Clause(" WHERE (" + g.here + " OR " + g.set + " IN (" + strings.Join(empty, ",") + "))")
}

// shown is what stands for an expression in a query with groups.
func (s *Scope) shown(n *Node) *Node {
	if n != nil && s.grouped && !s.inside {
		if g := s.group(n); g != nil {
			return g.shown
		}
	}
	return n
}

// asGroup finds an expression among the groups before what is in it is taken for groups; nil: it is none.
func (b *Binder) asGroup(x syntax.Expr, s *Scope) (*Node, error) {
	if !s.grouped || s.inside {
		return nil, nil
	}
	if i := slices.IndexFunc(s.groups, func(g group) bool { return g.written != nil && b.same(g.written, x) }); i >= 0 {
		b.operands |= s.groups[i].differs
		return s.groups[i].shown, nil
	}
	if s.groupings == nil || contains(x, func(x any) bool {
		_, query := x.(*syntax.Query)
		c, call := x.(*syntax.Call)
		return query || call && (c.Over != nil || aggregateNames[c.Name.Name] || c.Name.Name == "grouping")
	}) {
		return nil, nil
	}
	in, sets := *s, s.steps.sets
	in.grouped = false
	n, err := b.check(x, &in)
	if s.steps.sets = sets; err != nil {
		return nil, nil // it is wrong in any case, and whoever checks it next says why
	}
	g := s.group(n)
	if g == nil {
		return nil, nil
	}
	if !g.all && len(g.Cols) == 0 && s.NoWindows == "HAVING" { // there PostgreSQL takes it for a constant
		return nil, b.Wrong(n.At, sqlstate.FeatureNotSupported, "a grouping expression without columns is not supported in HAVING")
	}
	return g.shown, nil
}

// grouping is a number whose bits say which of its arguments are not in the grouping set of a row.
func (b *Binder) grouping(x *syntax.Call, s *Scope) (*Node, error) {
	if len(x.Args) > 31 {
		return nil, b.Wrong(x.At, sqlstate.TooManyArguments, "GROUPING must have fewer than 32 arguments")
	}
	s = s.owner(x)
	in := *s
	in.grouped = false
	var groups []int
	for _, a := range x.Args {
		n, err := b.Expr(a, &in)
		if err != nil {
			return nil, err
		}
		if b.Inferring() { // the groups are not known yet
			continue
		}
		i := slices.IndexFunc(s.groups, func(g group) bool { return g.Key == n.Key || g.written != nil && b.same(g.written, a) })
		if i < 0 || !s.grouped || s.inside {
			return nil, b.Wrong(x.At, sqlstate.Grouping, "arguments to GROUPING must be grouping expressions of the associated query level")
		}
		groups = append(groups, i)
	}
	integer := types.Of(types.Int4)
	if s.groupings == nil {
		return Constant(integer, int64(0)), nil
	}
	text := "(CASE " + s.groupings.set
	for i, set := range s.groupings.sets {
		bits := 0
		for _, g := range groups {
			bits <<= 1
			if !slices.Contains(set, g) {
				bits |= 1
			}
		}
		text += " WHEN " + itoa(i) + " THEN " + itoa(bits)
	}
	return Native(integer, text+" END)"), nil
}
