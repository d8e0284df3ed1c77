package sql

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

// indexedTable is a relation that is a table with a computed index.
type indexedTable struct {
	table *tables.Table
	// lookup returns a function that lists the keys of the rows whose entries in x begin with its arguments.
	lookup func(x *tables.Index, values []*node) builtin.Function
}

func usableComputed(x tables.Index) bool { return x.Computed() && !x.Unbuilt && !x.Building }

// whereFacts is what the conjuncts of a WHERE say, by the keys of their nodes.
type whereFacts struct {
	holds  []string
	equals map[string]*node // for an expression, a value that does not depend on the row
}

// indexConditions returns conditions for the engine, each beginning with AND, that let it use computed indexes.
func (b *binder) indexConditions(where syntax.Expr, s *scope) (text string, err error) {
	if !slices.ContainsFunc(s.relations, func(r *relation) bool { return r.indexed != nil }) {
		return "", nil
	}
	facts, err := b.factsOf(where, s)
	if err != nil {
		return "", err
	}
	for _, r := range s.relations {
		if r.indexed == nil || r.outer { // a row of NULLs from an outer join is in no index
			continue
		}
		fixed := func(a *attribute) bool { return facts.equals[a.node(0).key] != nil }
		if len(r.key) > 0 && !slices.ContainsFunc(r.key, func(a *attribute) bool { return !fixed(a) }) {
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

func (b *binder) factsOf(where syntax.Expr, s *scope) (whereFacts, error) {
	facts := whereFacts{equals: map[string]*node{}}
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
		nodes, err := b.exprs(list, s)
		if err != nil {
			return facts, err
		}
		facts.holds = append(facts.holds, nodes[0].key)
		for i, side := range nodes[1:] {
			if other := nodes[2-i]; other.settled() && !other.wild && !other.volatile {
				facts.equals[side.key] = other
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
func (b *binder) indexCondition(r *relation, facts whereFacts) (string, error) {
	alone := &scope{relations: []*relation{r}}
	for _, a := range r.columns {
		alone.columns = append(alone.columns, visible{a.name, a.node(0)})
	}
	t := r.indexed.table
	var best *tables.Index
	var values []*node
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !usableComputed(*x) {
			continue
		}
		m, err := b.indexMeaning(x.Keys, x.Where, alone)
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
	call := &setCall{args: values, do: r.indexed.lookup(best, values), columns: []builtin.Field{{Name: rowID, Type: types.Of(types.Text)}}}
	from, columns, err := b.set([]*setCall{call}, false)
	if err != nil {
		return "", err
	}
	return " AND " + r.columns[len(r.columns)-1].text + " IN (SELECT " + columns[0].text + " FROM " + from + ")", nil
}

// knownKeys returns the values that WHERE gives the first keys of an index, if it selects only rows that the index has.
func (b *binder) knownKeys(m indexMeaning, facts whereFacts) (values []*node) {
	for _, condition := range m.conditions {
		// An expression that equals something is not NULL, so WHERE need not say that.
		if !slices.Contains(facts.holds, condition) && !slices.ContainsFunc(m.keys, func(k *node) bool {
			return facts.equals[k.key] != nil && condition == "("+b.emit(k)+" IS NOT NULL)"
		}) {
			return nil
		}
	}
	for _, k := range m.keys {
		v := facts.equals[k.key]
		if v != nil && v.isConst && v.typ.Kind == types.Unknown {
			v, _ = b.cast(v, k.typ.Plain(), builtin.Implicitly) // the comparison has reported any error
		}
		if v == nil || !sameMeaning(v.typ, k.typ) {
			break
		}
		values = append(values, v)
	}
	return values
}
