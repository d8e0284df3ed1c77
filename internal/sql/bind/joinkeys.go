package bind

import (
	"database/sql/driver"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/layers"
	"graven/internal/sql/types"
)

// The engine can search a table only by its plain columns. So each side of an equality that is an expression over one
// relation becomes a key, a further column of that relation, and the join gets a condition on these columns:
//
//	a JOIN b ON lower(a.x) = lower(b.y)    becomes    a JOIN b ON lower(a.x) = lower(b.y) AND a.h1 = b.h1
//
// The engine still chooses the order of the tables, and tests the original condition. See package hashjoin.

// joinKey is an expression by which a member can be searched.
type joinKey struct {
	node   *Node
	filter string
	strict bool
}

// operand is one side of an equality.
type operand struct {
	*Node
	text    string
	members []*member
	varies  bool    // with the rows of this query or of one around it
	of      *member // that a search could find by it; nil: none
}

// joinKeys prepares both sides of an equality for a search, and returns a condition on their keys if they have any.
func (b *Binder) joinKeys(j *joins, c *clause, n *Node) []string {
	if n.op != "=" && n.op != "is not distinct from" || len(j.members) == 1 && !j.nested {
		return nil
	}
	var sides [2]operand
	for i, o := range n.operands {
		side := operand{Node: o, text: b.Emit(o)}
		side.members, side.varies = j.uses(side.text)
		side.varies = side.varies || side.members != nil
		if side.of = j.alone(side.text); slices.Contains(c.nullable, side.of) && o.strictIn() == nil {
			side.of = nil // the expression need not be NULL where the relation's row is missing
		}
		sides[i] = side
	}
	if !sides[0].varies || !sides[1].varies || slices.ContainsFunc(sides[0].members, func(m *member) bool { return slices.Contains(sides[1].members, m) }) {
		return nil
	}
	b.serve(j, c, sides[0], sides[1])
	b.serve(j, c, sides[1], sides[0])
	// The engine stores a parenthesized join and searches it by itself, so it would not see that a key is unknown.
	strict := slices.ContainsFunc(slices.Concat(sides[0].members, sides[1].members), func(m *member) bool { return m.group != c.group })
	var texts [2]string
	var implied []string
	for i, side := range sides {
		if n.op == "=" && slices.Contains(c.nullable, side.of) && b.take(fastpath.OuterToInner) {
			// Only this form lets the engine turn an outer join of a virtual table into an inner one.
			implied = append(implied, "("+side.strictIn().Text+" IS NOT NULL AND 1)")
		}
		if m := side.of; m != nil && (m.table || m.gathered) && side.column() == nil && b.take(fastpath.JoinKeys) {
			m.keys = append(m.keys, joinKey{side.Node, b.filter(j, m, c), strict})
			texts[i] = m.name + ".h" + itoa(len(m.keys))
		}
	}
	if texts == [2]string{} {
		return implied
	}
	for i, side := range sides {
		if texts[i] == "" {
			texts[i] = b.hashOf(side)
		}
	}
	return append(implied, texts[0]+" "+engineOps[n.op]+" "+texts[1])
}

// column returns the column that a node is, or nil.
func (n *Node) column() *Attribute {
	if n.Do == nil && n.isColumn() {
		return n.Cols[0]
	}
	return nil
}

// strictIn returns a column whose NULL makes an expression NULL, or nil.
func (n *Node) strictIn() *Attribute {
	if n.Do == nil || n.Lenient {
		return n.column()
	}
	for _, arg := range n.args {
		if a := arg.strictIn(); a != nil {
			return a
		}
	}
	return nil
}

// searchable reports whether the engine can find rows by an operand as the relations are written so far.
func (o operand) searchable() bool {
	if o.of == nil {
		return false
	}
	return o.of.table || o.of.gathered || o.column() != nil && !o.column().computed
}

// serve gathers the subquery of an operand into a table, unless the join is linear without that. A subquery that stays
// as it is keeps the use of the indexes of its tables.
func (b *Binder) serve(j *joins, c *clause, side, other operand) {
	m := side.of
	right := slices.Contains(c.right, m)
	if m == nil || !m.repeats || m.root || m.lazy && (!right || c.kind == "inner" || j.nested) {
		return
	}
	switch {
	case m.gathered:
	case c.kind == "right" || c.kind == "full": // the engine builds no index of its own for these
		m.gathered = right && b.take(fastpath.Gathering)
	case side.searchable() && (other.members != nil || side.column().Table != 0):
	case c.kind == "left" && !right:
	case c.kind == "inner" && !j.hasRoot && !j.nested && !m.nullable && other.searchable():
		j.hasRoot, m.root = true, true // the outermost loop needs no search
	default:
		m.gathered = b.take(fastpath.Gathering)
	}
}

// hashOf writes the value that a key has if its expression equals an operand.
func (b *Binder) hashOf(o operand) string {
	hash := hashFor(o.Typ)
	number := b.conn.Func(func(args []driver.Value) (driver.Value, error) {
		if args[0] == nil {
			return nil, nil
		}
		return hash(args[0]), nil
	})
	b.Numbers = append(b.Numbers, number)
	return "x(" + strconv.FormatInt(number, 10) + "," + o.text + ")"
}

// gather replaces a subquery by a table of those of its columns that the SELECT uses.
func (b *Binder) gather(j *joins, m *member, text string) error {
	var refs, names []string
	var kinds []types.Type
	for _, text := range append([]string{text}, j.texts...) {
		for ref := range layers.Refs(text) {
			if ref.Relation != m.number || slices.Contains(refs, ref.Text) || strings.HasPrefix(ref.Text, m.name+".h") && ref.Text != m.here {
				continue
			}
			refs, names, kinds = append(refs, ref.Text), append(names, ref.Text[len(m.name)+1:]), append(kinds, m.typeOf(ref.Text))
		}
	}
	g := &hashjoin.Gathered{Space: b.host.JoinSpace(), Columns: len(names)}
	g.Space.Planned++
	table, err := b.Table(strings.Join(append(names, "a1 HIDDEN"), ","), g, kinds)
	add, end := b.conn.Func(g.Add), b.conn.Func(g.End)
	b.Numbers = append(b.Numbers, add, end)
	where := b.filter(j, m, nil)
	if where != "" {
		where = " WHERE " + where
	}
	m.source = table + "((SELECT v(" + itoa(int(end)) + ",count(v(" + strings.Join(append([]string{itoa(int(add))}, refs...), ",") + "))) FROM " +
		m.source + " AS " + m.name + where + "))"
	b.describe(m, table)
	return err
}

// Table registers a table for the statement, which can be searched by equal values in its first columns.
func (b *Binder) Table(columns string, t engine.Table, kinds []types.Type) (name string, err error) {
	name, number, err := b.conn.Table(columns, Hashed(b.host.JoinSpace(), t, columns, kinds))
	b.Numbers = append(b.Numbers, number)
	return name, err
}

// addKeys replaces the table of a member by one that also has its keys and estimates.
func (b *Binder) addKeys(m *member) error {
	name, _, _ := strings.Cut(m.source, "(")
	source, columns := b.conn.Lookup(name)
	keyed := *Hashed(b.host.JoinSpace(), source, columns, nil)
	if t, is := source.(*hashjoin.Table); is {
		keyed = *t
	}
	if m.estimates != nil {
		keyed.Estimates = *m.estimates
	}
	places := map[string]int{}
	for i, ref := range columnRefs(m.name, columns) {
		places[ref] = i
	}
	for i, k := range m.keys {
		key := hashjoin.Key{Value: b.overRow(k.node, m, places), Hash: hashFor(k.node.Typ), Strict: k.strict}
		if k.filter != "" {
			key.Filter = b.overRow(Native(types.Of(types.Bool), k.filter), m, places)
		}
		for ref := range layers.Refs(b.Emit(k.node) + "," + k.filter) {
			key.Columns |= 1 << min(places[ref.Text], 63)
		}
		keyed.Keys, columns = append(keyed.Keys, key), columns+",h"+itoa(i+1)
	}
	table, number, err := b.conn.Table(columns, &keyed)
	b.Numbers, m.source = append(b.Numbers, number), table+m.source[len(name):]
	b.describe(m, table)
	return err
}

// columnRefs returns the references to the columns of a declaration.
func columnRefs(relation, columns string) (refs []string) {
	for column := range strings.SplitSeq(columns, ",") {
		name, _, _ := strings.Cut(column, " ")
		refs = append(refs, relation+"."+name)
	}
	return refs
}

// describe notes for EXPLAIN what the columns of a member's table are.
func (b *Binder) describe(m *member, table string) {
	if b.Shown == nil {
		return
	}
	nameOf := func(ref string) string {
		if i := slices.IndexFunc(m.Columns, func(a *Attribute) bool { return a.Text == ref }); i >= 0 {
			return m.Columns[i].Name
		}
		return ref
	}
	_, columns := b.conn.Lookup(table)
	var names []string
	for _, ref := range columnRefs(m.name, columns) {
		name := nameOf(ref)
		if n, err := strconv.Atoi(strings.TrimPrefix(ref, m.name+".h")); err == nil {
			var used []string
			for ref := range layers.Refs(b.Emit(m.keys[n-1].node)) {
				if !slices.Contains(used, nameOf(ref.Text)) {
					used = append(used, nameOf(ref.Text))
				}
			}
			name = "an expression of " + strings.Join(used, " and ")
		}
		names = append(names, name)
	}
	b.Shown[m.name] = Shown{m.Name, names}
}
