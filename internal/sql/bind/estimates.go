package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/hashjoin"
)

// There are no statistics about values, but a query tells something about its tables. A column that is joined to the
// unique key of another table has about as many values as that table has rows, and a condition on one table leaves few of
// its rows. With these estimates, a join of many tables can begin at a small one and need not look up all for each row.

// leastEstimated is the number of tables from which a better order is worth declaring them anew for the statement.
const leastEstimated = 4

// smallRows is the size up to which an index saves too little to do without estimates.
const smallRows = 1000

// estimate fills in the estimates for a FROM clause of stored tables. They are too rough to risk a plan that reads only a
// few rows. So there are none if a LIMIT, an outer row or an index of a larger table may leave few.
func (b *Binder) estimate(s *Scope) {
	j := s.joins
	if len(j.members) < leastEstimated || !s.grouped || j.nested || j.computedIndex ||
		slices.ContainsFunc(j.members, func(m *member) bool { return !m.Stored || !m.table }) {
		return
	}
	var conjuncts []*Node
	for _, c := range j.clauses {
		conjuncts = append(conjuncts, c.conjuncts...)
	}
	if slices.ContainsFunc(conjuncts, func(n *Node) bool { return b.filtersByIndex(j, n) }) || !b.take(fastpath.Estimates) {
		return
	}
	for _, n := range conjuncts {
		if n.op == "=" {
			estimateValues(b.storedColumn(j, n.operands[0].column()), b.storedColumn(j, n.operands[1].column()))
		}
	}
	for _, m := range j.members {
		if m.restricted || b.filter(j, m, nil) != "" {
			m.estimated().Filtered = true
		}
	}
}

// filtersByIndex reports whether a condition is not one between tables, and has a column that begins an index of a
// table that is not small.
func (b *Binder) filtersByIndex(j *joins, n *Node) bool {
	if members, _ := j.uses(b.Emit(n)); len(members) > 1 && n.op != "or" {
		return false
	}
	return slices.ContainsFunc(n.Cols, func(a *Attribute) bool {
		c := b.storedColumn(j, a)
		return c.of != nil && c.beginsIndex() && c.table.Choose(engine.Question{}).Rows > smallRows
	})
}

func (m *member) estimated() *hashjoin.Estimates {
	if m.estimates == nil {
		m.estimates = &hashjoin.Estimates{Values: map[int]int64{}}
	}
	return m.estimates
}

// estimateValues notes the number of values in one of two equal columns, if the other is unique.
func estimateValues(many, one storedColumn) {
	if many.of == nil || one.of == nil || many.of == one.of {
		return
	}
	if !one.search("=").Unique {
		many, one = one, many
	}
	if one.search("=").Unique && !many.search("=").Unique {
		many.of.estimated().Values[many.place] = one.table.Choose(engine.Question{}).Rows
	}
}

// storedColumn is a column of a stored table, as the engine knows it.
type storedColumn struct {
	of    *member // nil: it is no such column
	table engine.Table
	place int
}

// storedColumn finds a column among the members. a may be nil.
func (b *Binder) storedColumn(j *joins, a *Attribute) storedColumn {
	for _, m := range j.members {
		name, _, _ := strings.Cut(m.source, "(")
		table, columns := b.conn.Lookup(name)
		if place := slices.IndexFunc(columnRefs(m.name, columns), func(ref string) bool { return a != nil && ref == a.Text }); place >= 0 {
			return storedColumn{m, table, place}
		}
	}
	return storedColumn{}
}

// search returns the table's way to the rows for a comparison of the column.
func (c storedColumn) search(op string) engine.Choice {
	return c.table.Choose(engine.Question{Limits: []engine.Limit{{Column: c.place, Op: op}}})
}

// beginsIndex reports whether an index can search by the column. The limits that only a hash table serves are inexact.
func (c storedColumn) beginsIndex() bool {
	equal := c.search("=")
	return len(equal.Uses) > equal.Inexact || len(c.search(">").Uses) > 0
}
