package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/layers"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/util/slicex"
)

// steps collects what one SELECT computes between its FROM clause and its output. Expressions contain only references
// to these values. When the whole SELECT is checked, [binder.write] puts each value in the step in which PostgreSQL
// computes it.
type steps struct {
	unvisited []*syntax.Window // of the calls so far, see [Binder.inferWindows]

	name        string // the relation that the references name
	first, last int    // numbers of the relations in FROM
	count       int    // references made so far

	from, where   string
	group, having string

	groupInputs  definitions // volatile group keys and arguments of aggregates
	aggregates   definitions
	windowInputs definitions // volatile keys and arguments of window functions
	windows      definitions
	sets         []*listedSet

	extremes   map[string]extreme    // by reference
	setOf      map[string]*listedSet // by reference
	windowKeys map[string]*Node      // volatile PARTITION BY and ORDER BY expressions of windows, by key
}

// definitions are references, and the texts that they stand for.
type definitions struct {
	refs, texts []string
	known       map[string]string // references by text
}

// ref returns a new reference.
func (st *steps) ref() string {
	st.count++
	return st.name + ".v" + itoa(st.count)
}

// define returns the reference for a text. Equal texts share one.
func (st *steps) define(d *definitions, text string) string {
	if d.known[text] == "" {
		if d.known == nil {
			d.known = map[string]string{}
		}
		d.known[text] = st.add(d, text)
	}
	return d.known[text]
}

func (st *steps) add(d *definitions, text string) string {
	d.refs, d.texts = append(d.refs, st.ref()), append(d.texts, text)
	return d.refs[len(d.refs)-1]
}

func (d *definitions) put(stack *layers.Stack) {
	for i, ref := range d.refs {
		stack.Define(ref, d.texts[i])
	}
}

// computed moves a volatile expression into an earlier step, and returns what stands for its value. It returns other
// expressions unchanged.
func (b *Binder) computed(st *steps, d *definitions, n *Node) *Node {
	if !n.Volatile {
		return n
	}
	return b.earlier(st, d, n)
}

// earlier moves an expression into an earlier step. Equal ones share their value unless they are volatile.
func (b *Binder) earlier(st *steps, d *definitions, n *Node) *Node {
	define := st.define
	if n.Volatile {
		define = st.add
	}
	out := Native(n.Typ, define(d, b.Emit(n)), n)
	out.Volatile, out.At = false, n.At
	return out
}

// sortKey is an expression of ORDER BY or DISTINCT ON.
type sortKey struct {
	node  *Node
	item  int // its index in the select list; -1: it is not there
	order syntax.Order
}

// result is what a SELECT returns, and in which order.
type result struct {
	items    []Output
	nodes    []*Node
	columns  []*Attribute
	distinct bool
	order    []sortKey // includes all of on
	on       []sortKey // of DISTINCT ON; nil: there is none
}

// write puts the steps of a SELECT together. A query that needs no layers stays one SELECT.
func (b *Binder) write(r *result, s *Scope, at int) (string, error) {
	st := s.steps
	stack := layers.New(st.from, st.first, st.last, b.relationName)
	stack.Clause(st.where)
	if s.grouped || st.aggregates.refs != nil {
		if err := b.writeGroups(stack, r, s, at); err != nil {
			return "", err
		}
	}
	if st.windows.refs != nil {
		if err := b.inputs(stack, st, &st.windowInputs, strings.Join(st.windows.texts, ",")); err != nil {
			return "", err
		}
		st.windows.put(stack)
		stack.Push()
	}
	order, err := b.writeOrder(stack, r, s, at)
	if err != nil {
		return "", err
	}
	list := b.selectList(r)
	if s.placed && !r.distinct {
		list += places(order)
	} else {
		stack.Clause(order)
	}
	return stack.Select(list), nil
}

// inputs computes what a step needs beforehand: the set-returning functions in its text, and its volatile values.
func (b *Binder) inputs(stack *layers.Stack, st *steps, d *definitions, text string) error {
	if err := b.joinSets(stack, st, st.setsIn(text+","+strings.Join(d.texts, ","))); err != nil {
		return err
	}
	if d.refs != nil {
		d.put(stack)
		stack.Fence()
	}
	return nil
}

// writeGroups writes the step that groups rows and applies HAVING.
func (b *Binder) writeGroups(stack *layers.Stack, r *result, s *Scope, at int) error {
	st := s.steps
	var texts []string
	volatile := false
	for _, n := range r.all() {
		texts, volatile = append(texts, b.Emit(n)), volatile || n.Volatile
	}
	later := strings.Join(append(texts, st.windows.texts...), ",")
	if !s.grouped && layers.Uses(later, st.first, st.last) { // its only aggregates are written in subqueries
		return b.Wrong(at, sqlstate.Grouping, "a column must appear in the GROUP BY clause or be used in an aggregate function")
	}
	if err := b.inputs(stack, st, &st.groupInputs, st.group); err != nil {
		return err
	}
	s.groupings.spread(stack, b.relationName())
	st.aggregates.put(stack)
	stack.Clause(st.group)
	// The engine would give an aggregate that is written inside a subquery to that subquery.
	apart := volatile || s.placed || r.on != nil || st.sets != nil || st.windows.refs != nil || strings.Contains(later, "SELECT ")
	havingApart := strings.Contains(st.having, "SELECT ")
	if st.group == "" && (st.having != "" || !slices.ContainsFunc(texts[:len(r.nodes)], func(text string) bool { return slices.Contains(st.aggregates.refs, text) })) {
		apart = true
	}
	havingApart = havingApart || st.group == "" && st.having != ""
	if st.having != "" && !havingApart {
		stack.Clause(" HAVING " + st.having)
	}
	if !apart && !havingApart {
		return nil
	}
	if st.group == "" {
		stack.Aggregate()
	}
	stack.Push()
	if havingApart {
		stack.Clause(" WHERE " + st.having)
	}
	return nil
}

// all returns the output columns, and then the sort keys.
func (r *result) all() []*Node {
	all := slices.Clone(r.nodes)
	for _, k := range r.order {
		all = append(all, k.node)
	}
	return all
}

// writeOrder writes the steps after the windows, and returns the ORDER BY clause that is left for the top layer.
//
// As in PostgreSQL, volatile output columns are computed after sorting and DISTINCT ON, unless they are sort keys. So
// are set-returning functions, unless one of them is in a sort key. Without ORDER BY nothing is postponed.
func (b *Binder) writeOrder(stack *layers.Stack, r *result, s *Scope, at int) (string, error) {
	st := s.steps
	allEarly := r.distinct || s.placed || r.on != nil && !s.ordered
	late := st.setsLeft()
	var keys []string
	for _, k := range r.order {
		if late != nil {
			keys = append(keys, b.Emit(k.node))
		}
	}
	if late != nil && s.placed && r.on != nil {
		return "", b.Wrong(at, sqlstate.FeatureNotSupported, "set-returning functions with DISTINCT ON are not supported together with WITH TIES or a correlated LIMIT")
	}
	if allEarly || r.order == nil || len(st.setsIn(strings.Join(keys, ","))) > 0 {
		if err := b.joinSets(stack, st, late); err != nil {
			return "", err
		}
		late = nil
	}
	var early definitions
	for i, n := range r.nodes {
		if allEarly || slices.ContainsFunc(r.order, func(k sortKey) bool { return k.item == i }) {
			r.nodes[i] = b.computed(st, &early, n)
		}
	}
	for i, k := range r.order {
		if k.item >= 0 {
			r.order[i].node = r.nodes[k.item]
		} else {
			r.order[i].node = b.computed(st, &early, k.node)
		}
	}
	if early.refs != nil {
		early.put(stack)
		stack.Fence()
	}
	postponed := late != nil || r.order != nil && slices.ContainsFunc(r.nodes, func(n *Node) bool { return n.Volatile })
	if r.on != nil {
		equal := slicex.Map(r.order[:len(r.on)], func(k sortKey) string { return b.term(k.node) })
		nth := st.ref()
		stack.Define(nth, "row_number() OVER (PARTITION BY "+strings.Join(equal, ",")+b.orderClause(r.order, false)+")")
		stack.Push()
		stack.Clause(" WHERE " + nth + "=1")
	}
	if !postponed {
		if text := b.indexOrder(r, s); text != "" {
			return text, nil
		}
		return b.orderClause(r.order, !s.placed || r.distinct), nil
	}
	stack.Clause(b.orderClause(r.order, false))
	stack.Fence()
	return "", b.joinSets(stack, st, late)
}

// orderClause writes ORDER BY. With numbers it names computed output columns by position, so that the engine need not
// compute them again.
func (b *Binder) orderClause(keys []sortKey, numbers bool) string {
	var texts []string
	for _, k := range keys {
		switch n := k.node; {
		case n.IsConst:
		case numbers && k.item >= 0 && !n.isColumn():
			texts = append(texts, itoa(k.item+1)+collated(n.Typ)+direction(k.order, n))
		default:
			texts = append(texts, b.term(n)+direction(k.order, n))
		}
	}
	if texts == nil {
		return ""
	}
	return " ORDER BY " + strings.Join(texts, ",")
}

// selectList writes the output columns, followed by the fields of those that are rows.
func (b *Binder) selectList(r *result) string {
	var texts, members []string
	for i, n := range r.nodes {
		text := b.Emit(n)
		if r.distinct {
			text += collated(n.Typ)
		}
		texts = append(texts, text+" AS "+r.columns[i].Text)
		r.columns[i].fields = copied(n.fields, func(f *Attribute) string {
			members = append(members, f.Text+" AS f"+itoa(len(members)+1))
			return "f" + itoa(len(members))
		})
	}
	list := columnList(append(texts, members...))
	if r.distinct {
		return "DISTINCT " + list
	}
	return list
}

// columnList joins output columns. The engine requires at least one.
func columnList(texts []string) string {
	if texts == nil {
		return "NULL"
	}
	return strings.Join(texts, ",")
}

// sortKey resolves an expression of ORDER BY or DISTINCT ON. It may be the name or the position of an output column.
func (b *Binder) sortKey(o syntax.Order, r *result, s *Scope) (k sortKey, err error) {
	k.order = o
	same := func(i, j int) bool {
		return r.nodes[i].Key == r.nodes[j].Key || r.items[i].Node == nil && syntax.Same(r.items[i].Expr, r.items[j].Expr)
	}
	if k.item, err = b.output(o.Expr, r.columns, same); err != nil {
		return k, err
	}
	if k.item < 0 {
		k.item = slices.IndexFunc(r.items, func(it Output) bool {
			return it.Node == nil && (syntax.Collated(o.Expr) || !syntax.Collated(it.Expr)) && b.same(it.Expr, o.Expr)
		})
	}
	if k.item >= 0 {
		b.sorts(r.nodes[k.item], o.Expr)
	} else {
		if k.node, err = b.Expr(o.Expr, s); err != nil {
			return k, err
		}
		b.sorts(k.node, o.Expr) // the output with the same key may lack its cast
		if k.node, err = b.typed(s.steps.windowKey(k.node)); err != nil {
			return k, err
		}
		k.item = slices.IndexFunc(r.nodes, func(n *Node) bool { return n.Key == k.node.Key })
	}
	if k.item >= 0 {
		k.node = r.nodes[k.item]
	}
	if err := b.grouped(k.node, s); err != nil {
		return k, err
	}
	return k, b.At(pgfmt.Comparable(k.node.Typ), k.node.At)
}

func (k sortKey) same(other sortKey) bool {
	if k.item >= 0 || other.item >= 0 {
		return k.item == other.item
	}
	return k.node.Key == other.node.Key || syntax.Same(k.order.Expr, other.order.Expr)
}

// sortKeys resolves ORDER BY and DISTINCT ON. The keys of DISTINCT ON end up at the start of r.order.
func (b *Binder) sortKeys(sel *syntax.Select, order []syntax.Order, r *result, s *Scope) error {
	for _, o := range order {
		k, err := b.sortKey(o, r, s)
		if err != nil {
			return err
		}
		if sel.Distinct && k.item < 0 {
			return b.Wrong(k.node.At, sqlstate.BadColumnReference, "for SELECT DISTINCT, ORDER BY expressions must appear in select list")
		}
		if !slices.ContainsFunc(r.order, k.same) {
			r.order = append(r.order, k)
		}
	}
	for _, x := range sel.DistinctOn {
		k, err := b.sortKey(syntax.Order{Expr: x}, r, s)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(r.on, k.same) {
			r.on = append(r.on, k)
		}
		if !slices.ContainsFunc(r.order, k.same) {
			r.order = append(r.order, k)
		}
	}
	for _, k := range r.order[:len(r.on)] {
		if !slices.ContainsFunc(r.on, k.same) {
			return b.Wrong(sel.At, sqlstate.BadColumnReference, "SELECT DISTINCT ON expressions must match initial ORDER BY expressions")
		}
	}
	return nil
}
