package bind

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/fastpath"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/layers"
	"graven/internal/sql/types"
)

// How a relation is written, and what is added to a condition, depends on the whole SELECT. So a FROM clause first has
// placeholders for these texts. They are references to relation 0, which [Binder.Joined] replaces.

// joins is what the binder knows about the relations and conditions of one FROM clause.
type joins struct {
	first   int // the number of its first relation
	members []*member
	clauses []*clause
	texts   []string // by the number of the placeholder
	nested  bool     // the SELECT may run once for each row of another
	group   int      // of the parenthesized join that is being bound; 0: none is
	groups  int

	computedIndex bool // WHERE searches a partial or expression index

	hasRoot bool // one subquery is left for the outermost loop, see serve
}

// member is a table, function or subquery in a FROM clause.
type member struct {
	*Relation
	number int
	name   string // in the engine
	source string // the text before AS
	place  int    // of its placeholder
	group  int

	table    bool // it is a table of the engine, and can have keys
	repeats  bool // it is a subquery with the same rows throughout the statement, so it can be gathered into a table
	lazy     bool // but it is volatile or recursive, so only where the engine would compute all its rows anyway
	gathered bool
	root     bool // it is left for the outermost loop
	nullable bool // a join that was bound so far may put NULL in place of its rows
	keys     []joinKey

	restricted bool                // an OR implies a condition on it alone
	estimates  *hashjoin.Estimates // nil: none
}

// showsHidden reports whether the hidden columns of a stored table can be used, and have a value in every joined row.
func (m *member) showsHidden() bool {
	return m != nil && m.Stored && m.table && m.group == 0 && !m.nullable
}

// typeOf returns the type of the column that a reference names. It is unknown for any other reference.
func (m *member) typeOf(ref string) types.Type {
	if i := slices.IndexFunc(m.Columns, func(a *Attribute) bool { return a.Text == ref }); i >= 0 {
		return m.Columns[i].Typ
	}
	return types.Type{}
}

// clause is an ON or a WHERE.
type clause struct {
	conjuncts []*Node
	place     int       // of the placeholder that follows it
	kind      string    // of its join; WHERE is "inner"
	right     []*member // of its join
	nullable  []*member // when it is evaluated
	group     int
}

func (j *joins) placeholder(text string) (ref string, place int) {
	j.texts = append(j.texts, text)
	return "r0.p" + itoa(len(j.texts)-1), len(j.texts) - 1
}

// member notes the relation that was just added to a scope, and returns what stands for its text.
func (b *Binder) member(s *Scope, text string, repeats, lazy bool) string {
	j, at := s.joins, strings.LastIndex(text, " AS ")
	m := &member{Relation: s.Relations[len(s.Relations)-1], number: b.Relations, name: text[at+len(" AS "):], source: text[:at], group: j.group}
	name, _, _ := strings.Cut(m.source, "(")
	t, _ := b.conn.Lookup(name)
	m.table, m.repeats, m.lazy = t != nil, repeats && t == nil && !b.host.JoinSpace().NoGathering, lazy
	b.describe(m, name)
	text, m.place = j.placeholder(text)
	j.members = append(j.members, m)
	return text
}

// condition notes an ON or a WHERE, and returns its text. right are the members on the right of its join.
func (b *Binder) condition(j *joins, kind string, right []*member, parts ...*Node) string {
	c := &clause{kind: kind, right: right, group: j.group}
	var texts []string
	for _, n := range parts {
		texts, c.conjuncts = append(texts, b.Emit(n)), n.appendConjuncts(c.conjuncts)
	}
	for _, n := range c.conjuncts {
		if n.op != "or" { // see implied.go
			continue
		}
		texts = append(texts, b.restrictions(j, n)...)
		for _, common := range n.equalities() {
			if b.take(fastpath.ImpliedEquality) {
				texts, c.conjuncts = append(texts, b.Emit(common)), append(c.conjuncts, common)
			}
		}
	}
	for _, m := range j.members {
		if m.nullable {
			c.nullable = append(c.nullable, m)
		}
	}
	ref, place := j.placeholder("")
	c.place, j.clauses = place, append(j.clauses, c)
	return strings.Join(texts, " AND ") + " " + ref
}

// appendConjuncts appends the parts of a condition that must all be true, except volatile ones.
func (n *Node) appendConjuncts(list []*Node) []*Node {
	if n.op == "and" {
		for _, o := range n.operands {
			list = o.appendConjuncts(list)
		}
	} else if !n.Volatile && !n.Wild {
		list = append(list, n)
	}
	return list
}

// uses returns the members that a text refers to, and whether it refers to a query around theirs.
func (j *joins) uses(text string) (members []*member, outer bool) {
	for ref := range layers.Refs(text) {
		i := slices.IndexFunc(j.members, func(m *member) bool { return m.number == ref.Relation })
		if i >= 0 && !slices.Contains(members, j.members[i]) {
			members = append(members, j.members[i])
		}
		outer = outer || ref.Relation < j.first
	}
	return members, outer
}

// alone returns the member whose columns are all that a text depends on, or nil.
func (j *joins) alone(text string) *member {
	members, outer := j.uses(text)
	if len(members) != 1 || outer {
		return nil
	}
	for ref := range layers.Refs(text) {
		if ref.Relation != members[0].number {
			return nil
		}
	}
	if layers.Mentions(text, "SELECT") {
		return nil
	}
	return members[0]
}

// filter returns the conditions on one member that its rows must meet to pass a clause, or "".
func (b *Binder) filter(j *joins, m *member, own *clause) string {
	var texts []string
	for _, c := range j.clauses {
		// An ON does not remove rows of a side that its join preserves.
		removes := c.kind == "inner" && !m.nullable || c.kind == "left" && len(c.right) == 1 && c.right[0] == m
		if !removes && c != own {
			continue
		}
		for _, n := range c.conjuncts {
			if text := b.Emit(n); j.alone(text) == m {
				texts = append(texts, text)
			}
		}
	}
	return strings.Join(texts, " AND ")
}

// Joined completes the text of a SELECT whose FROM clause [Binder.From] has written for s.
func (b *Binder) Joined(text string, s *Scope) (string, error) {
	j := s.joins
	if len(j.texts) == 0 {
		return text, nil
	}
	b.estimate(s)
	for _, c := range j.clauses {
		for _, n := range c.conjuncts {
			for _, more := range slices.Concat(b.rowBounds(j, c, n), b.joinKeys(j, c, n)) {
				j.texts[c.place] += " AND " + more
			}
		}
	}
	for _, m := range j.members {
		var err error
		if m.gathered {
			err = b.gather(j, m, text)
		}
		extended := m.keys != nil || m.estimates != nil
		if extended && err == nil {
			err = b.addKeys(m)
		}
		if err != nil {
			return "", err
		}
		if m.gathered || extended {
			j.texts[m.place] = m.source + " AS " + m.name
		}
	}
	return layers.Rewrite(text, func(r layers.Ref) string {
		if r.Relation != 0 {
			return r.Text
		}
		place, _ := strconv.Atoi(strings.TrimPrefix(r.Text, "r0.p"))
		return j.texts[place]
	}), nil
}
