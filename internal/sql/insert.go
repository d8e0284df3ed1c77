package sql

import (
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/locks"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// generatedAlways is the code for a number that is given where the table gives it.
const generatedAlways = "428C9"

// insert checks an INSERT.
func (b *planner) insert(st *syntax.Insert) (*change, error) {
	t, err := b.target(st.Table)
	if err != nil {
		return nil, err
	}
	c := &change{verb: "INSERT", table: t, alias: st.Alias}
	if c.alias == "" {
		c.alias = st.Table.Name
	}
	names := st.Columns
	numbers, err := t.NumbersOf(names)
	if err != nil {
		return nil, b.At(err, st.Table.At)
	}
	for _, n := range numbers {
		c.targets = append(c.targets, t.Place(n))
	}
	if names == nil {
		for i := range t.Columns {
			c.targets = append(c.targets, i)
		}
	}
	if st.Query != nil {
		if err := b.newRows(c, st); err != nil {
			return nil, err
		}
	} else {
		c.targets, c.rows = nil, [][]*bind.Node{{}}
	}
	for i, at := range c.targets {
		if k := &t.Columns[at]; (k.Identity == "always" && !st.Overriding || k.Computed != "") && !allDefault(st.Query, i) {
			e := b.Wrong(st.Table.At, generatedAlways, "cannot insert a non-DEFAULT value into column %q", k.Name)
			if e.Detail = k.Always(); k.Identity != "" {
				e.Hint = "Use OVERRIDING SYSTEM VALUE to override."
			}
			return nil, e
		}
	}
	if c.rules, err = b.tableRules(t); err != nil {
		return nil, err
	}
	if st.Conflict != nil {
		if err := b.onConflict(c, st.Conflict); err != nil {
			return nil, err
		}
	}
	return c, b.returningPlan(c, st.Returning)
}

// allDefault reports whether a query is a VALUES that has DEFAULT at one place of every row.
func allDefault(q *syntax.Query, place int) bool {
	v, ok := q.Body.(*syntax.Values)
	return ok && !slices.ContainsFunc(v.Rows, func(row []syntax.Expr) bool {
		_, is := row[place].(*syntax.Default)
		return !is
	})
}

// newRows checks where the new rows come from.
func (b *planner) newRows(c *change, st *syntax.Insert) error {
	count := func(n int) error {
		if n > len(c.targets) {
			return b.Wrong(st.Table.At, sqlstate.Syntax, "INSERT has more expressions than target columns")
		}
		if n < len(c.targets) && st.Columns != nil {
			return b.Wrong(st.Table.At, sqlstate.Syntax, "INSERT has more target columns than expressions")
		}
		c.targets = c.targets[:n]
		return nil
	}
	v, ok := st.Query.Body.(*syntax.Values)
	if ok && st.Query.With == nil && st.Query.Order == nil && st.Query.Limit == nil && st.Query.Offset == nil {
		return b.newValues(c, v, count)
	}
	text, columns, err := b.Query(st.Query, b.Open(nil))
	if err != nil {
		return err
	}
	if err := count(len(columns)); err != nil {
		return err
	}
	c.selected = slices.Clone(columns)
	items := ""
	for i, a := range columns {
		n := a.Value()
		n.At = st.Table.At
		how := builtin.Assigned
		if a.Loose {
			how = builtin.Explicitly
		}
		if n, err = b.assign(n, &c.table.Columns[c.targets[i]], how); err != nil {
			return err
		}
		columns[i] = &bind.Attribute{Typ: n.Typ}
		if i > 0 {
			items += ","
		}
		items += b.Emit(n)
	}
	c.source, err = b.plan("SELECT "+orNull(items)+" FROM ("+text+")", columns)
	return err
}

// newValues checks rows that are written down. What needs no engine is computed without it.
func (b *planner) newValues(c *change, v *syntax.Values, count func(int) error) error {
	if err := count(len(v.Rows[0])); err != nil {
		return err
	}
	for _, row := range v.Rows {
		if len(row) != len(c.targets) {
			return b.Wrong(v.At, sqlstate.Syntax, "VALUES lists must all be the same length")
		}
	}
	for _, row := range v.Rows {
		var out []*bind.Node
		for i, x := range b.ReadFirst(row, &bind.Scope{}) {
			column := &c.table.Columns[c.targets[i]]
			if _, is := x.(*syntax.Default); is {
				out = append(out, nil)
				continue
			}
			n, err := b.Expr(x, &bind.Scope{NoAggs: "VALUES", NoWindows: "VALUES"})
			if err != nil {
				return err
			}
			if n, err = b.assign(n, column, builtin.Assigned); err != nil {
				return err
			}
			if !n.Settled() && !b.Inferring() {
				return b.computedValues(c, v)
			}
			out = append(out, n)
		}
		c.rows = append(c.rows, out)
	}
	return nil
}

// computedValues gives rows with queries in them to the engine.
func (b *planner) computedValues(c *change, v *syntax.Values) error {
	c.rows = nil
	var texts []string
	var columns []*bind.Attribute
	for _, row := range v.Rows {
		items := ""
		columns = nil
		for j, x := range row {
			n, err := b.columnValue(c.table, &c.table.Columns[c.targets[j]], x, &bind.Scope{NoAggs: "VALUES", NoWindows: "VALUES"})
			if err != nil {
				return err
			}
			if j > 0 {
				items += ","
			}
			items += b.Emit(n)
			columns = append(columns, &bind.Attribute{Typ: n.Typ})
		}
		texts = append(texts, "("+items+")")
	}
	var err error
	c.source, err = b.plan("VALUES "+strings.Join(texts, ","), columns)
	return err
}

// assign converts a value to the type of a column.
func (b *planner) assign(n *bind.Node, c *tables.Column, how int) (*bind.Node, error) {
	if n.Typ.Kind != types.Unknown && !builtin.Converts(n.Typ, c.Typ, how) {
		err := b.Wrong(n.At, sqlstate.DatatypeMismatch, "column %q is of type %s but expression is of type %s", c.Name, c.Typ.Plain(), n.Typ.Plain())
		err.Hint = "You will need to rewrite or cast the expression."
		return nil, err.From(sqlstate.ValueDoesNotFit)
	}
	return b.Cast(n, c.Typ, how)
}

// onConflict checks an ON CONFLICT.
func (b *planner) onConflict(c *change, st *syntax.Conflict) error {
	t := c.table
	k := &conflict{}
	c.conflict = k
	switch {
	case st.Constraint != "":
		i := slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Name == st.Constraint && x.Rule })
		if k.primary = st.Constraint == t.PrimaryName; i >= 0 {
			k.index = &t.Indexes[i]
		} else if !k.primary {
			return b.Wrong(st.At, sqlstate.UndefinedObject, "constraint %q for table %q does not exist", st.Constraint, t.Name)
		}
	case st.Columns != nil || st.Keys != nil:
		numbers, err := t.NumbersOf(slices.Compact(slices.Sorted(slices.Values(st.Columns))))
		if err != nil {
			return b.At(err, st.At)
		}
		i := slices.IndexFunc(t.Indexes, func(x tables.Index) bool {
			return x.Unique && !x.Building && !x.Computed() && tables.SameSet(x.Columns, numbers)
		})
		if k.primary = len(t.Primary) > 0 && tables.SameSet(t.Primary, numbers); i >= 0 && !k.primary {
			k.index = &t.Indexes[i]
		} else if !k.primary {
			if k.index, err = b.computedArbiter(t, st); err != nil {
				return err
			}
		}
	case st.Update != nil:
		return b.Wrong(st.At, sqlstate.Syntax, "ON CONFLICT DO UPDATE requires inference specification or constraint name")
	}
	if st.Update == nil {
		return nil
	}
	if err := onlyGrows(t, "update"); err != nil {
		return err
	}
	r := b.sub()
	s := &bind.Scope{NoAggs: "ON CONFLICT", NoWindows: "ON CONFLICT"}
	old, err := r.memory(t, c.alias, s, func() [][]any { return k.old })
	if err != nil {
		return err
	}
	fresh, err := r.memory(t, "excluded", s, func() [][]any { return k.new })
	if err != nil {
		return err
	}
	items, columns, targets, err := r.assignments(t, st.Update, s)
	if err != nil {
		return err
	}
	where := ""
	if st.Where != nil {
		n, err := r.Condition(st.Where, s, "ON CONFLICT")
		if err != nil {
			return err
		}
		where = " WHERE " + r.Emit(n)
	}
	k.targets = targets
	k.asks = strings.Contains(items+where, "SELECT ")
	k.update, err = r.plan("SELECT "+orNull(items)+" FROM "+old+" JOIN "+fresh+where, columns)
	b.Params, b.Relations = r.Params, r.Relations
	return err
}

// find looks for the row that is in the way of a new one. It first waits for uncommitted writers of the same keys.
func (k *conflict) find(w *writer, t *tables.Table, row []any) (old []any, key []byte, err error) {
	if k.primary || k.index == nil && len(t.Primary) > 0 {
		if key, err = t.RowKey(row, nil); err != nil {
			return nil, nil, err
		}
		if _, err := w.lock(t, key, locks.Write); err != nil {
			return nil, nil, err
		}
		if old, err = k.inTheWay(w, t, key, row); old != nil || err != nil {
			return old, key, err
		}
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Unique || k.primary || k.index != nil && k.index.Number != x.Number || t.AnyNull(x.Columns, row) {
			continue
		}
		at, err := w.session.uniqueKey(w.catalog, t, x, row)
		if err != nil {
			return nil, nil, err
		}
		if at == nil {
			continue
		}
		if _, err := w.lock(t, at, locks.Write); err != nil {
			return nil, nil, err
		}
		it, there, err := w.reader.Get(at)
		if err != nil || !there {
			if err != nil {
				return nil, nil, err
			}
			continue
		}
		id, err := w.reader.Text(it)
		if err != nil {
			return nil, nil, err
		}
		key = append(t.RowPrefix(0), id...)
		old, err = k.inTheWay(w, t, key, row)
		return old, key, err
	}
	return nil, nil, nil
}

// resolve makes of the old row what DO UPDATE says; nil: it stays.
func (k *conflict) resolve(w *writer, c *change, p *Prepared, args []any, old, row []any) (after []any, err error) {
	if k.update == nil {
		return nil, nil
	}
	k.old, k.new = [][]any{old}, [][]any{row}
	find := w.find
	if !k.asks {
		find = w.findNow
	}
	err = find(k.update, p, args, func(values []any) error {
		after = slices.Clone(old)
		for i, at := range k.targets {
			after[at] = values[i]
		}
		return nil
	})
	if err == nil && after != nil {
		w.metOtherSubject = w.metOtherSubject || changesSubject(c.table, row, after)
		err = c.rules.check(w, [][]any{after})
	}
	return after, err
}
