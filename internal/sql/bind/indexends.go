package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/fastpath"
	"graven/internal/sql/layers"
	"graven/internal/sql/syntax"
)

// This file lets queries that need only the first rows of an order read one end of an index.

// sorted writes a sort key with PostgreSQL's order of NULL that a table can serve. It also tells the table that few
// rows are needed.
func (m *member) sorted(n *Node, descending bool) string {
	return m.name + "." + n.column().Sorted + collated(n.Typ) + map[bool]string{true: " DESC"}[descending]
}

// indexOrder returns the ORDER BY of a SELECT with a LIMIT that sorts by indexed columns of one table, or "".
func (b *Binder) indexOrder(r *result, s *Scope) string {
	if !s.limited || s.placed || s.grouped || r.distinct || r.on != nil || r.order == nil || s.steps.windows.refs != nil {
		return ""
	}
	m := s.joins.alone(r.order[0].node.Text)
	var texts []string
	for _, k := range r.order {
		usual := k.order.Nulls == "" || (k.order.Nulls == "first") == k.order.Desc
		if c := k.node.column(); c == nil || c.Sorted == "" || !usual || !m.showsHidden() || s.joins.alone(c.Text) != m {
			return ""
		}
		texts = append(texts, m.sorted(k.node, k.order.Desc))
	}
	if !b.take(fastpath.IndexOrder) {
		return ""
	}
	return " ORDER BY " + strings.Join(texts, ",")
}

// noteExtreme records that an aggregate is min or max of an indexed column, over all rows of a SELECT.
func (b *Binder) noteExtreme(st *steps, ref string, x *syntax.Call, args []*Node) {
	name := x.Name.Name
	if name != "min" && name != "max" || x.Filter != nil || args[0].column() == nil || args[0].column().Sorted == "" {
		return
	}
	if st.extremes == nil {
		st.extremes = map[string]extreme{}
	}
	st.extremes[ref] = extreme{args[0], name == "max"}
}

// extreme is the least or the greatest value of a column.
type extreme struct {
	column   *Node
	greatest bool
}

// fromIndexEnds turns a SELECT whose aggregates are all such extremes into one without FROM, in which each is a subquery
// for the first row in that order. The engine can then read one end of an index for each.
func (b *Binder) fromIndexEnds(r *result, s *Scope) {
	st := s.steps
	if len(st.extremes) == 0 || len(st.extremes) != len(st.aggregates.refs) || len(s.joins.members) != 1 || !s.joins.members[0].showsHidden() ||
		st.group != "" || st.having != "" || s.groupings != nil || st.sets != nil || st.windows.refs != nil || s.placed || r.order != nil ||
		layers.Mentions(st.where, "v") || layers.Mentions(st.where, "SELECT") {
		return
	}
	if slices.ContainsFunc(r.nodes, func(n *Node) bool { return n.fields != nil || layers.Uses(b.Emit(n), st.first, st.last) }) {
		return
	}
	if !b.take(fastpath.IndexEnds) {
		return
	}
	where := " WHERE "
	if st.where != "" {
		where = st.where + " AND "
	}
	for i, n := range r.nodes {
		r.nodes[i] = Native(n.Typ, layers.Rewrite(b.Emit(n), func(ref layers.Ref) string {
			e, is := st.extremes[ref.Text]
			if !is {
				return ref.Text
			}
			return "(SELECT " + e.column.Text + st.from + where + e.column.Text + " IS NOT NULL ORDER BY " +
				s.joins.members[0].sorted(e.column, e.greatest) + " LIMIT 1)"
		}), n)
	}
	st.from, st.where, st.aggregates, s.grouped = "", "", definitions{}, false
}
