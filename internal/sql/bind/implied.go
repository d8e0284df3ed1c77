package bind

import (
	"slices"
	"strings"

	"graven/internal/sql/fastpath"
)

// The engine tests an OR only when it has a row of every table in it. What all alternatives demand can be tested sooner,
// or searched for. So these conditions are added to the OR:
//
//	a.id = b.id AND x OR a.id = b.id AND y              implies    a.id = b.id
//	a.x = 1 AND b.y = 2 OR a.x = 3 AND b.y = 4          implies    a.x = 1 OR a.x = 3, and the same for b

// equalities returns those that are true whenever a condition is.
func (n *Node) equalities() []*Node {
	switch n.op {
	case "=":
		return []*Node{n}
	case "and":
		var list []*Node
		for _, o := range n.operands {
			list = append(list, o.equalities()...)
		}
		return list
	case "or":
		left := n.operands[0].equalities()
		if len(left) == 0 {
			return nil
		}
		right := n.operands[1].equalities()
		return slices.DeleteFunc(left, func(l *Node) bool {
			return !slices.ContainsFunc(right, func(r *Node) bool {
				return l.Key == r.Key || l.operands[0].Key == r.operands[1].Key && l.operands[1].Key == r.operands[0].Key
			})
		})
	}
	return nil
}

// restrictions returns what an OR over several members demands of each stored table among them.
func (b *Binder) restrictions(j *joins, or *Node) (texts []string) {
	members, _ := j.uses(b.Emit(or))
	if len(members) < 2 {
		return nil
	}
	for _, m := range members {
		if text := b.restriction(j, m, or); m.Stored && text != "" && b.take(fastpath.ImpliedFilter) {
			texts, m.restricted = append(texts, text), true
		}
	}
	return texts
}

// restriction returns a condition on one member that is true whenever n is, or "". It only compares columns with given
// values. Anything else could fail for a row that the other conditions exclude.
func (b *Binder) restriction(j *joins, m *member, n *Node) string {
	if n.op == "and" || n.op == "or" {
		var parts []string
		for _, o := range n.operands {
			if text := b.restriction(j, m, o); text != "" {
				parts = append(parts, text)
			} else if n.op == "or" {
				return ""
			}
		}
		if len(parts) < 2 {
			return strings.Join(parts, "")
		}
		return "(" + strings.Join(parts, " "+strings.ToUpper(n.op)+" ") + ")"
	}
	computed := func(o *Node) bool { return o.column() == nil && !o.IsConst && o.Param == 0 }
	if engineOps[n.op] == "" || slices.ContainsFunc(n.operands, computed) {
		return ""
	}
	if text := b.Emit(n); j.alone(text) == m {
		return text
	}
	return ""
}
