package bind

import (
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// The engine plans with plain columns only, so it cannot choose a partial or an expression index by itself. Where
// WHERE fixes the first keys of such an index, the binder adds a condition that the row's key is among those in the
// index. The engine then looks these rows up, and still applies the whole WHERE to them.

// IndexedTable is a relation that is a table with a computed index.
type IndexedTable struct {
	Table *tables.Table
	// Lookup returns a function that lists the keys of the rows that a search finds in x. Its arguments are the values
	// of Equal, and then of Next. It returns nil if the table should be read without that index.
	Lookup func(x *tables.Index, search IndexSearch) builtin.Function
}

// IndexSearch is what a WHERE says about the first keys of an index.
type IndexSearch struct {
	Equal []*Node
	// Next are the values that the following key may have. One of an array type stands for its elements.
	Next []*Node
	// Between makes Next the least and the greatest value instead.
	Between bool
}

// narrowness orders searches by how much they say.
func (s IndexSearch) narrowness() int { return 2*len(s.Equal) + min(len(s.Next), 1) }

func UsableComputed(x tables.Index) bool {
	return x.Computed() && !x.Unbuilt && !x.Building && !HasEarlierRegexps(&x)
}

// whereFacts is what the conjuncts of a WHERE say, by the keys of their nodes.
type whereFacts struct {
	holds  []string
	equals map[string]*Node // for an expression, a value that does not depend on the row

	among     map[string][]*Node // likewise: values or arrays, of which it equals one
	low, high map[string]*Node   // likewise: bounds
}

// factKey names an expression in whereFacts. A cast that changes no value keeps the key of a node, but may change how a
// literal is read: 'a ' as a char(n) is not that text, and '0.1' as a real is not that double precision.
func factKey(n *Node) string {
	if n.Typ.Kind == types.Padded || n.Typ.Kind == types.Float4 {
		return n.Key + "::" + n.Typ.Plain().String()
	}
	return n.Key
}

// indexConditions returns conditions for the engine, each beginning with AND, that let it use computed indexes.
func (b *Binder) indexConditions(where syntax.Expr, s *Scope) (text string, err error) {
	if !slices.ContainsFunc(s.Relations, func(r *Relation) bool { return r.Indexed != nil }) {
		return "", nil
	}
	facts, err := b.factsOf(where, s)
	if err != nil {
		return "", err
	}
	for _, r := range s.Relations {
		if r.Indexed == nil || r.outer { // a row of NULLs from an outer join is in no index
			continue
		}
		fixed := func(a *Attribute) bool { return facts.equals[factKey(a.node(0))] != nil }
		if len(r.key) > 0 && !slices.ContainsFunc(r.key, func(a *Attribute) bool { return !fixed(a) }) {
			continue // the primary key finds the row
		}
		condition, err := b.indexCondition(r, facts)
		if err != nil {
			return "", err
		}
		text += condition
	}
	return text, nil
}

func (b *Binder) factsOf(where syntax.Expr, s *Scope) (whereFacts, error) {
	facts := whereFacts{equals: map[string]*Node{}, among: map[string][]*Node{}, low: map[string]*Node{}, high: map[string]*Node{}}
	for _, x := range conjuncts(where) {
		simple := true
		syntax.Walk(x, func(x any) bool {
			_, query := x.(*syntax.Query)
			simple = simple && !query
			return simple
		})
		if !simple {
			continue
		}
		op, operands := comparison(x)
		nodes, err := b.Exprs(append([]syntax.Expr{x}, operands...), s)
		if err != nil {
			return facts, err
		}
		for i, n := range nodes {
			nodes[i] = b.Trimmed(n)
		}
		facts.holds = append(facts.holds, nodes[0].Key)
		if facts.note(op, nodes[1:]); Turned[op] != "" {
			facts.note(Turned[op], []*Node{nodes[2], nodes[1]})
		}
	}
	return facts, nil
}

// comparison takes apart a condition that an index could serve. op is a comparison, "among", "any" or "between".
func comparison(x syntax.Expr) (op string, operands []syntax.Expr) {
	switch x := x.(type) {
	case *syntax.Binary:
		if Turned[x.Op] != "" {
			op, operands = x.Op, []syntax.Expr{x.L, x.R}
		}
	case *syntax.In:
		if !x.Not && len(x.List) < LongList {
			op, operands = "among", append([]syntax.Expr{x.X}, x.List...)
		}
	case *syntax.Quantified:
		if x.Op == "=" && !x.All {
			op, operands = "any", []syntax.Expr{x.L, x.R}
		}
	case *syntax.Between:
		if !x.Not && !x.Symmetric {
			op, operands = "between", []syntax.Expr{x.X, x.Low, x.High}
		}
	}
	if slices.ContainsFunc(operands, isRow) {
		return "", nil
	}
	return op, operands
}

// note records what a comparison says about its first operand, if the others do not depend on the row.
func (f whereFacts) note(op string, operands []*Node) {
	if op == "" || slices.ContainsFunc(operands[1:], func(n *Node) bool { return !n.Settled() || n.Wild || n.Volatile }) {
		return
	}
	switch key, values := factKey(operands[0]), operands[1:]; op {
	case "=":
		f.equals[key] = values[0]
	case "among":
		f.among[key] = values
	case "any":
		array := *values[0]
		array.Typ.Array = true // also of a quoted literal, which has no type yet
		f.among[key] = []*Node{&array}
	case "between":
		f.low[key], f.high[key] = values[0], values[1]
	case ">", ">=":
		f.low[key] = values[0]
	default:
		f.high[key] = values[0]
	}
}

// compares reports whether a conjunct is true only if an expression is not NULL.
func (f whereFacts) compares(key string) bool {
	return f.equals[key] != nil || f.among[key] != nil || f.low[key] != nil || f.high[key] != nil
}

func isRow(x syntax.Expr) bool {
	_, is := x.(*syntax.Row)
	return is
}

// indexCondition returns the condition for the index of a relation of which WHERE fixes the most keys, or "".
func (b *Binder) indexCondition(r *Relation, facts whereFacts) (string, error) {
	table := *r // an index knows the present names, and does not make a view depend on them
	table.Columns = copied(r.presentColumns(), func(a *Attribute) string { return a.Text })
	alone := &Scope{Relations: []*Relation{&table}}
	for _, a := range table.Columns {
		a.pin, a.Differs = nil, 0
		alone.Columns = append(alone.Columns, visible{a.Name, a.node(0)})
	}
	t := r.Indexed.Table
	var best *tables.Index
	var search IndexSearch
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !UsableComputed(*x) {
			continue
		}
		m, err := b.IndexMeaning(x, alone)
		if err != nil {
			return "", err
		}
		if known := b.knownKeys(m, facts); known.narrowness() > search.narrowness() {
			best, search = x, known
		}
	}
	if best == nil || !b.take(fastpath.ComputedIndex) {
		return "", nil
	}
	lookup := r.Indexed.Lookup(best, search)
	if lookup == nil {
		return "", nil
	}
	call := &setCall{args: slices.Concat(search.Equal, search.Next), lenient: true, do: lookup, columns: []builtin.Field{{Name: RowID, Type: types.Of(types.Text)}}}
	from, columns, err := b.set([]*setCall{call}, false)
	if err != nil {
		return "", err
	}
	return " AND " + r.Columns[len(r.Columns)-1].Text + " IN (SELECT " + columns[0].Text + " FROM " + from + ")", nil
}

// knownKeys returns what WHERE says about the first keys of an index, if it selects only rows that the index has.
func (b *Binder) knownKeys(m indexMeaning, facts whereFacts) (search IndexSearch) {
	for _, condition := range m.Conditions {
		// An expression that compares with something is not NULL, so WHERE need not say that.
		if !slices.Contains(facts.holds, condition) && !slices.ContainsFunc(m.Keys, func(k *Node) bool {
			return facts.compares(factKey(k)) && condition == "("+b.Emit(k)+" IS NOT NULL)"
		}) {
			return search
		}
	}
	for _, k := range m.Keys {
		if equal := b.asKeys(k, facts.equals[factKey(k)]); equal != nil {
			search.Equal = append(search.Equal, equal...)
			continue
		}
		// One bound alone may select most rows, which are faster to read from the table.
		if search.Next = b.asKeys(k, facts.among[factKey(k)]...); search.Next == nil && k.Typ.Kind != types.Enum {
			search.Next, search.Between = b.asKeys(k, facts.low[factKey(k)], facts.high[factKey(k)]), true
		}
		break
	}
	return search
}

// asKeys returns values in the type of a key, or of an array of it. It returns nil if one is missing or has another type.
func (b *Binder) asKeys(key *Node, values ...*Node) (list []*Node) {
	for _, v := range values {
		if v != nil && v.IsConst && v.Typ.Kind == types.Unknown {
			to, literal := key.Typ.Plain(), *v
			to.Array, literal.Typ.Array = v.Typ.Array, false
			v, _ = b.Cast(&literal, to, builtin.Implicitly) // the comparison has reported any error
		}
		if v == nil || !SameMeaning(v.Typ.Elem(), key.Typ) {
			return nil
		}
		list = append(list, v)
	}
	return list
}
