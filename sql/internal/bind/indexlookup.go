package bind

import (
	"slices"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/syntax"
	"graven/sql/types"
)

// The engine plans with plain columns only, so it cannot choose a partial or an expression index by itself. Where
// WHERE fixes the first keys of such an index, the binder adds a condition that the row's key is among those in the
// index. The engine then looks these rows up, and still applies the whole WHERE to them.

// IndexedTable is a relation that is a table with a computed index.
type IndexedTable struct {
	Table *tables.Table
	// Lookup returns a function that lists the keys of the rows whose entries in x begin with its arguments.
	Lookup func(x *tables.Index, values []*Node) builtin.Function
}

func UsableComputed(x tables.Index) bool {
	return x.Computed() && !x.Unbuilt && !x.Building && !HasEarlierRegexps(&x)
}

// whereFacts is what the conjuncts of a WHERE say, by the keys of their nodes.
type whereFacts struct {
	holds  []string
	equals map[string]*Node // for an expression, a value that does not depend on the row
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
		fixed := func(a *Attribute) bool { return facts.equals[a.node(0).Key] != nil }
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
	facts := whereFacts{equals: map[string]*Node{}}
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
		list := []syntax.Expr{x}
		if equal, ok := x.(*syntax.Binary); ok && equal.Op == "=" && !isRow(equal.L) && !isRow(equal.R) {
			list = append(list, equal.L, equal.R)
		}
		nodes, err := b.Exprs(list, s)
		if err != nil {
			return facts, err
		}
		facts.holds = append(facts.holds, nodes[0].Key)
		for i, side := range nodes[1:] {
			if other := nodes[2-i]; other.Settled() && !other.Wild && !other.Volatile {
				facts.equals[side.Key] = other
			}
		}
	}
	return facts, nil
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
		a.pin = nil
		alone.Columns = append(alone.Columns, visible{a.Name, a.node(0)})
	}
	t := r.Indexed.Table
	var best *tables.Index
	var values []*Node
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !UsableComputed(*x) {
			continue
		}
		m, err := b.IndexMeaning(x.Keys, x.Where, alone)
		if err != nil {
			return "", err
		}
		if known := b.knownKeys(m, facts); len(known) > len(values) {
			best, values = x, known
		}
	}
	if best == nil {
		return "", nil
	}
	call := &setCall{args: values, do: r.Indexed.Lookup(best, values), columns: []builtin.Field{{Name: RowID, Type: types.Of(types.Text)}}}
	from, columns, err := b.set([]*setCall{call}, false)
	if err != nil {
		return "", err
	}
	return " AND " + r.Columns[len(r.Columns)-1].Text + " IN (SELECT " + columns[0].Text + " FROM " + from + ")", nil
}

// knownKeys returns the values that WHERE gives the first keys of an index, if it selects only rows that the index has.
func (b *Binder) knownKeys(m indexMeaning, facts whereFacts) (values []*Node) {
	for _, condition := range m.Conditions {
		// An expression that equals something is not NULL, so WHERE need not say that.
		if !slices.Contains(facts.holds, condition) && !slices.ContainsFunc(m.Keys, func(k *Node) bool {
			return facts.equals[k.Key] != nil && condition == "("+b.Emit(k)+" IS NOT NULL)"
		}) {
			return nil
		}
	}
	for _, k := range m.Keys {
		v := facts.equals[k.Key]
		if v != nil && v.IsConst && v.Typ.Kind == types.Unknown {
			v, _ = b.Cast(v, k.Typ.Plain(), builtin.Implicitly) // the comparison has reported any error
		}
		if v == nil || !SameMeaning(v.Typ, k.Typ) {
			break
		}
		values = append(values, v)
	}
	return values
}
