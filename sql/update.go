package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// found writes the query that finds the rows to change: their keys, their values, and then more.
func (b *binder) found(c *change, with *syntax.Query, name syntax.Name, alias string, others []syntax.From, where syntax.Expr, returning bool, more func(s *scope) (string, []*attribute, error)) error {
	if err := onlyGrows(c.table, map[string]string{"UPDATE": "update", "DELETE": "delete from"}[c.verb]); err != nil {
		return err
	}
	c.alias = alias
	if alias == "" {
		c.alias = name.Name
	}
	s := &scope{target: true}
	before := ""
	if with != nil {
		var err error
		if before, err = b.with(with, s); err != nil {
			return err
		}
	}
	from, err := b.from(append([]syntax.From{&syntax.TableRef{Name: name, Alias: c.alias}}, others...), s)
	if err != nil {
		return err
	}
	own := s.relations[0]
	var items []string
	columns := []*attribute{own.columns[len(own.columns)-1]}
	columns = append(columns, own.columns[:len(own.columns)-1]...)
	for _, a := range columns {
		items = append(items, a.text)
	}
	condition := ""
	if where != nil {
		n, err := b.condition(where, s, "WHERE")
		if err != nil {
			return err
		}
		indexed, err := b.indexConditions(where, s)
		if err != nil {
			return err
		}
		condition = " WHERE " + b.emit(n) + indexed
	}
	if more != nil {
		text, list, err := more(s)
		if err != nil {
			return err
		}
		if len(list) > 0 { // generated columns get no value here
			items, columns = append(items, text), append(columns, list...)
		}
	}
	if returning {
		shown := 0
		for _, r := range s.relations {
			for _, a := range r.columns {
				if !a.hidden {
					shown++
				}
			}
		}
		c.merges = shown != len(s.columns) // USING has made one of two
		for _, r := range s.relations[1:] {
			if c.merges {
				break
			}
			o := &relation{name: r.name}
			for _, a := range r.columns {
				if !a.hidden {
					o.columns = append(o.columns, a)
					items, columns = append(items, a.text), append(columns, a)
				}
			}
			c.others = append(c.others, o)
		}
	}
	c.source, err = b.plan(before+"SELECT "+strings.Join(items, ",")+from+condition, columns)
	return err
}

// update checks an UPDATE.
func (b *binder) update(st *syntax.Update) (*change, error) {
	t, err := b.target(st.Table)
	if err != nil {
		return nil, err
	}
	c := &change{verb: "UPDATE", table: t}
	if err := b.found(c, st.With, st.Table, st.Alias, st.From, st.Where, st.Returning != nil, func(s *scope) (text string, columns []*attribute, err error) {
		s.noAggs, s.noWindows = "UPDATE", "UPDATE"
		text, columns, c.targets, err = b.assignments(t, st.Set, s)
		return text, columns, err
	}); err != nil {
		return nil, err
	}
	if c.rules, err = b.tableRules(t); err != nil {
		return nil, err
	}
	return c, b.returningPlan(c, st.Returning)
}

// assignments writes the new values of a SET.
func (b *binder) assignments(t *tables.Table, list []syntax.Assign, s *scope) (text string, columns []*attribute, targets []int, err error) {
	var texts []string
	for i, a := range list {
		column := t.Column(a.Column)
		if column == nil {
			return "", nil, nil, b.wrong(a.At, sqlstate.UndefinedColumn, "column %q of relation %q does not exist", a.Column, t.Name)
		}
		at := t.Place(column.Number)
		if slices.ContainsFunc(list[:i], func(o syntax.Assign) bool { return o.Column == a.Column }) {
			return "", nil, nil, b.wrong(a.At, sqlstate.Syntax, "multiple assignments to same column %q", a.Column)
		}
		value := a.Value
		_, is := value.(*syntax.Default)
		switch {
		case is && column.Computed != "":
			continue // it is computed anyway
		case !is && (column.Identity == "always" || column.Computed != ""):
			e := b.wrong(a.At, generatedAlways, "column %q can only be updated to DEFAULT", column.Name)
			e.Detail = column.Always()
			return "", nil, nil, e
		}
		n, err := b.columnValue(t, column, value, s)
		if err != nil {
			return "", nil, nil, err
		}
		targets, texts, columns = append(targets, at), append(texts, b.emit(n)), append(columns, &attribute{typ: n.typ})
	}
	return strings.Join(texts, ","), columns, targets, nil
}

// columnValue checks a value for a column, which may be DEFAULT.
func (b *binder) columnValue(t *tables.Table, column *tables.Column, x syntax.Expr, s *scope) (n *node, err error) {
	switch _, is := x.(*syntax.Default); {
	case !is:
		n, err = b.expr(x, s)
	case column.Identity != "":
		q := b.catalog.SequenceOf(t, column.Number)
		n = apply("identity "+q.Name, types.Of(types.Int8), func(e *builtin.Env, _ []any) (any, error) {
			return sessionOf(e).nextNumber(sessionOf(e).ctx, q)
		})
		n.wild = true
	case column.Default != "":
		n, err = b.defaultValue(column.Default)
	default:
		n, err = b.expr(&syntax.Const{Kind: syntax.NullConst}, s)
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
	beside      []any // what the other tables have there
}

// all collects the rows that were found, each once.
func (c *change) all(w *writer, p *Prepared, args []any) (list []changing, err error) {
	seen := map[string]bool{}
	var size tables.Held
	n := len(c.table.Columns)
	err = w.find(c.source, p, args, func(row []any) error {
		key := row[0].(string)
		if seen[key] {
			return nil
		}
		seen[key] = true
		one := changing{key: []byte(key), before: slices.Clone(row[1 : n+1])}
		one.now = slices.Clone(one.before)
		for i, at := range c.targets {
			one.now[at] = row[n+1+i]
		}
		one.beside = slices.Clone(row[n+1+len(c.targets):])
		list = append(list, one)
		return size.Add(row)
	})
	// What another change of the same statement has done with a row stays.
	return slices.DeleteFunc(list, func(one changing) bool { return w.changed(one.key) }), err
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
func (b *binder) delete(st *syntax.Delete) (*change, error) {
	t, err := b.target(st.Table)
	if err != nil {
		return nil, err
	}
	c := &change{verb: "DELETE", table: t}
	if err := b.found(c, st.With, st.Table, st.Alias, st.Using, st.Where, st.Returning != nil, nil); err != nil {
		return nil, err
	}
	return c, b.returningPlan(c, st.Returning)
}

func (c *change) delete(w *writer, p *Prepared, args []any) (done [][]any, err error) {
	list, err := c.all(w, p, args)
	if err != nil {
		return nil, err
	}
	for _, one := range list {
		if err := w.remove(c.table, one.key, one.before, nil); err != nil {
			return nil, err
		}
		done = append(done, append(one.before, one.beside...))
	}
	return done, nil
}
