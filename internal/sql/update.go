package sql

import (
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// search is the part of an UPDATE or DELETE that finds rows and computes their new values.
type search struct {
	with      *syntax.Query
	from      []syntax.From // the table to change, then the others
	where     syntax.Expr
	set       []syntax.Assign
	returning []syntax.Item

	binder  planner // as it was for the statement
	sources []rowSource
}

// found writes the query that finds the rows to change: their keys, their values, and then more. pinned are queries
// that stand for tables.
func (b *planner) found(c *change, q *search, pinned []*bind.Common) error {
	s := &bind.Scope{Target: true, With: pinned}
	s.Changes(q.from, q.where, q.set)
	before := ""
	if q.with != nil {
		var err error
		if before, err = b.With(q.with, s); err != nil {
			return err
		}
	}
	from, err := b.From(q.from, s)
	if err != nil {
		return err
	}
	own := s.Relations[0]
	var items []string
	columns := []*bind.Attribute{own.Columns[len(own.Columns)-1]}
	columns = append(columns, own.Columns[:len(own.Columns)-1]...)
	for _, a := range columns {
		items = append(items, a.Text)
	}
	condition, err := b.Where(q.where, s)
	if err != nil {
		return err
	}
	if b.Inferring() { // PostgreSQL reads RETURNING before SET
		if _, _, err := b.list(q.returning, s); err != nil {
			return err
		}
	}
	if q.set != nil {
		s.NoAggs, s.NoWindows = "UPDATE", "UPDATE"
		text, list, targets, err := b.assignments(c.table, q.set, s)
		if c.targets = targets; err != nil {
			return err
		}
		if len(list) > 0 { // generated columns get no value here
			items, columns = append(items, text), append(columns, list...)
		}
	}
	for i := 1; i < len(q.sources); i++ {
		n, err := b.Expr(q.sources[i].key(), s)
		if err != nil {
			return err
		}
		items, columns, c.joined = append(items, b.Emit(n)), append(columns, &bind.Attribute{Typ: n.Typ}), i
	}
	if q.returning != nil {
		shown := 0
		for _, r := range s.Relations {
			for _, a := range r.Columns {
				if !a.Hidden {
					shown++
				}
			}
		}
		c.merges = shown != len(s.Columns) // USING has made one of two
		for _, r := range s.Relations[1:] {
			if c.merges {
				break
			}
			o := &bind.Relation{Name: r.Name, Schema: r.Schema}
			for _, a := range r.Columns {
				if !a.Hidden {
					o.Columns = append(o.Columns, a)
					items, columns = append(items, a.Text), append(columns, a)
				}
			}
			c.others = append(c.others, o)
		}
	}
	text, err := b.Joined("SELECT "+strings.Join(items, ",")+from+condition, s)
	if err != nil {
		return err
	}
	if text = before + text; q.sources != nil && repeatable(text) {
		c.recheck = q
	}
	c.source, err = b.plan(text, columns)
	return err
}

// searching checks how an UPDATE or DELETE finds its rows. q.from has only the other tables so far.
func (b *planner) searching(c *change, name syntax.Name, alias string, q *search) error {
	if err := onlyGrows(c.table, map[string]string{"UPDATE": "update", "DELETE": "delete from"}[c.verb]); err != nil {
		return err
	}
	if c.alias = alias; alias == "" {
		c.alias = name.Name
	}
	q.from = append([]syntax.From{&syntax.TableRef{Name: name, Alias: alias}}, q.from...)
	if b.locked != nil {
		if sources, plain := b.rowSources(q.from, q.with, nil); plain {
			q.sources, q.binder = sources, *b
		}
	}
	return b.found(c, q, nil)
}

// update checks an UPDATE.
func (b *planner) update(st *syntax.Update) (*change, error) {
	t, err := b.target(st.Table)
	if err != nil {
		return nil, err
	}
	c := &change{verb: "UPDATE", table: t}
	if err := b.searching(c, st.Table, st.Alias, &search{with: st.With, from: st.From, where: st.Where, set: st.Set, returning: st.Returning}); err != nil {
		return nil, err
	}
	if c.rules, err = b.tableRules(t); err != nil {
		return nil, err
	}
	return c, b.returningPlan(c, st.Returning)
}

// assignments writes the new values of a SET.
func (b *planner) assignments(t *tables.Table, list []syntax.Assign, s *bind.Scope) (text string, columns []*bind.Attribute, targets []int, err error) {
	var texts []string
	values := make([]syntax.Expr, len(list))
	for i, a := range list {
		values[i] = a.Value
	}
	values = b.ReadFirst(values, s)
	for i, a := range list {
		column := t.Column(a.Column)
		if column == nil {
			return "", nil, nil, b.Wrong(a.At, sqlstate.UndefinedColumn, "column %q of relation %q does not exist", a.Column, t.Name)
		}
		at := t.Place(column.Number)
		if slices.ContainsFunc(list[:i], func(o syntax.Assign) bool { return o.Column == a.Column }) {
			return "", nil, nil, b.Wrong(a.At, sqlstate.Syntax, "multiple assignments to same column %q", a.Column)
		}
		value := values[i]
		_, is := value.(*syntax.Default)
		switch {
		case is && column.Computed != "":
			continue // it is computed anyway
		case !is && (column.Identity == "always" || column.Computed != ""):
			e := b.Wrong(a.At, generatedAlways, "column %q can only be updated to DEFAULT", column.Name)
			e.Detail = column.Always()
			return "", nil, nil, e
		}
		n, err := b.columnValue(t, column, value, s)
		if err != nil {
			return "", nil, nil, err
		}
		targets, texts, columns = append(targets, at), append(texts, b.Emit(n)), append(columns, &bind.Attribute{Typ: n.Typ})
	}
	return strings.Join(texts, ","), columns, targets, nil
}

// columnValue checks a value for a column, which may be DEFAULT.
func (b *planner) columnValue(t *tables.Table, column *tables.Column, x syntax.Expr, s *bind.Scope) (n *bind.Node, err error) {
	text := column.Default
	if m := b.Catalog.Domains.Get(column.Domain); m != nil && text == "" {
		text = m.Default
	}
	switch _, is := x.(*syntax.Default); {
	case !is:
		n, err = b.Expr(x, s)
	case column.Identity != "":
		q := b.Catalog.SequenceOf(t, column.Number)
		n = bind.Apply("identity "+q.Name, types.Of(types.Int8), func(e *builtin.Env, _ []any) (any, error) {
			return sessionOf(e).nextNumber(sessionOf(e).ctx, q)
		})
		n.Wild = true
	case text != "":
		defer b.ReadStored(false)()
		n, err = b.defaultValue(text)
	default:
		n, err = b.Expr(&syntax.Const{Kind: syntax.NullConst}, s)
	}
	if err != nil {
		return nil, err
	}
	return b.assign(n, column, builtin.Assigned)
}

// changing is a row that was found.
type changing struct {
	key         []byte
	before, now []any
	joined      []any // the keys of the rows of the other tables
	beside      []any // what the other tables have there
}

// changing takes a row of the source apart.
func (c *change) changing(row []any) changing {
	n := len(c.table.Columns)
	one := changing{key: []byte(row[0].(string)), before: slices.Clone(row[1 : n+1])}
	one.now = slices.Clone(one.before)
	for i, at := range c.targets {
		one.now[at] = row[n+1+i]
	}
	rest := slices.Clone(row[n+1+len(c.targets):])
	one.joined, one.beside = rest[:c.joined], rest[c.joined:]
	return one
}

// all collects the rows that were found, each once.
func (c *change) all(w *writer, p *Prepared, args []any) (list []changing, err error) {
	seen := map[string]bool{}
	var size tables.Held
	err = w.find(c.source, p, args, func(row []any) error {
		key := row[0].(string)
		if seen[key] {
			return nil
		}
		seen[key] = true
		list = append(list, c.changing(row))
		return size.Add(row)
	})
	if err != nil {
		return nil, err
	}
	// What another change of the same statement has done with a row stays.
	return c.lockAll(w, p, args, slices.DeleteFunc(list, func(one changing) bool { return w.changed(one.key) }))
}

func (c *change) update(w *writer, p *Prepared, args []any) (done [][]any, err error) {
	list, err := c.all(w, p, args)
	if err != nil {
		return nil, err
	}
	for _, one := range list {
		done = append(done, one.now)
	}
	if err := c.rules.check(w, done); err != nil {
		return nil, err
	}
	// Keys may wander from row to row, so all old ones go first.
	for _, one := range list {
		if err := w.remove(c.table, one.key, one.before, one.now); err != nil {
			return nil, err
		}
	}
	for _, one := range list {
		if err := w.put(c.table, one.key, one.before, one.now); err != nil {
			return nil, err
		}
	}
	for i, one := range list {
		done[i] = append(done[i], one.beside...)
	}
	return done, nil
}

// delete checks a DELETE.
func (b *planner) delete(st *syntax.Delete) (*change, error) {
	t, err := b.target(st.Table)
	if err != nil {
		return nil, err
	}
	c := &change{verb: "DELETE", table: t, byKey: selectsByKey(t, st)}
	if err := b.searching(c, st.Table, st.Alias, &search{with: st.With, from: st.Using, where: st.Where, returning: st.Returning}); err != nil {
		return nil, err
	}
	return c, b.returningPlan(c, st.Returning)
}

func (c *change) delete(w *writer, p *Prepared, args []any) (done [][]any, err error) {
	list, err := c.allWithLost(w, p, args)
	if err != nil {
		return nil, err
	}
	for _, one := range list {
		remove := w.remove
		if c.byKey && w.lostAt(c.table, one.key) != nil {
			remove = w.removeLost
		}
		if err := remove(c.table, one.key, one.before, nil); err != nil {
			return nil, err
		}
		done = append(done, append(one.before, one.beside...))
	}
	return done, nil
}
