package sqlgen

// storable returns a value for a column.
func (g *generator) storable(t *table, c column) *Node {
	if t.inPrimary(c) {
		return g.untyped(c.typ, 0)
	}
	return g.untyped(c.typ, 15)
}

func (g *generator) row(t *table, id int) *Node {
	parts := []any{"(", id}
	for _, c := range t.columns[1:] {
		parts = append(parts, ", ", g.storable(t, c))
	}
	return seq(append(parts, ")")...)
}

func (g *generator) insert(t *table, n int) *Node {
	rows := g.several(n, n, func() *Node {
		t.lastID++
		return g.row(t, t.lastID)
	})
	return seq("INSERT INTO ", t.name, " VALUES ", list(rows...), " ON CONFLICT DO NOTHING")
}

// write returns a statement that changes a few rows, and returns them.
func (g *generator) write() *Node {
	t := pick(g, g.tables...)
	c := pick(g, t.columns[1:]...)
	n := g.IntN(100)
	switch {
	case n < 8 && len(t.primary) == 1: // it may bring back a deleted row
		return seq("INSERT INTO ", t.name, " VALUES ", g.row(t, 1+g.IntN(t.lastID)), " ON CONFLICT (id) DO UPDATE SET ", c.name, " = excluded.", c.name, " RETURNING *")
	case n < 30:
		return seq(g.insert(t, 1+g.IntN(2)), " RETURNING *")
	}
	g.room--
	target, s := g.withAlias(seq(t.name), t.columns)
	if n < 34 {
		return seq("INSERT INTO ", t.name, " SELECT id + ", 1000*len(g.steps), ", ", t.columns[1:].names(""), " FROM ", target,
			" WHERE id < 4 AND ", g.condition(s, 1), " ON CONFLICT DO NOTHING RETURNING *")
	}
	head, word := seq("UPDATE ", target, " SET ", c.name, " = ", g.storable(t, c)), " FROM "
	if n < 44 && !t.unique { // the rows move within the indexes that may find them
		head = seq("UPDATE ", target, " SET int_1 = (", s[1].node(), " + 1) % 11")
	} else if n >= 75 {
		head, word = seq("DELETE FROM ", target), " USING "
	}
	var where *Node
	if g.percent(35) {
		from, others := g.from(nil, pick(g, 1, 1, 2), 1)
		head, where = seq(head, optional(word, from)), g.link(s, others, false)
	} else {
		where = g.condition(s, 1)
	}
	return seq(head, " WHERE ", where, optional(" AND ", s[0].node(), " % 3 = ", g.IntN(3)), " RETURNING ", s[0].alias, ".*")
}
