package sql

import (
	"database/sql/driver"
	"iter"
	"math"
	"slices"
	"strings"

	"graven/sql/engine"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// rowsOf are the rows that a function returns.
type rowsOf = iter.Seq[[]any]

// setFunctions are those that return rows: what they do gives a [rowsOf]. With a NULL among the arguments there are none.
var setFunctions = func() registry {
	m := registry{}
	toolSets(m)
	for _, t := range []string{"integer", "bigint"} {
		m.add("generate_series", t+" "+t, t, func(_ *env, a []any) (any, error) { return count(a[0].(int64), a[1].(int64), 1) })
		m.add("generate_series", t+" "+t+" "+t, t, func(_ *env, a []any) (any, error) { return count(a[0].(int64), a[1].(int64), a[2].(int64)) })
	}
	for _, t := range []string{"timestamptz", "timestamp"} {
		m.add("generate_series", t+" "+t+" interval", t, func(_ *env, a []any) (any, error) {
			from, to, step := a[0].(int64), a[1].(int64), a[2].(types.Interval)
			next, err := types.Shift(from, step)
			if err != nil || next == from {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "step size cannot equal zero")
			}
			up := next.(int64) > from
			return rowsOf(func(yield func([]any) bool) {
				for at := from; at <= to == up || at == to; {
					next, err := types.Shift(at, step)
					if !yield([]any{at}) || err != nil {
						return
					}
					at = next.(int64)
				}
			}), nil
		})
	}
	m.add("_pg_expandarray", "smallint[]", "record", func(_ *env, a []any) (any, error) { // of information_schema
		return rowsOf(func(yield func([]any) bool) {
			for i, v := range a[0].([]any) {
				if !yield([]any{v, int64(i + 1)}) {
					return
				}
			}
		}), nil
	}).columns = []Column{{Name: "x", Type: types.Of(types.Int2)}, {Name: "n", Type: types.Of(types.Int4)}}
	m.add("pg_get_keywords", "", "record", func(*env, []any) (any, error) {
		return rowsOf(func(yield func([]any) bool) {
			for _, word := range syntax.ReservedWords() {
				if !yield([]any{word, "R", "reserved"}) {
					return
				}
			}
		}), nil
	}).columns = []Column{{Name: "word", Type: types.Of(types.Text)}, {Name: "catcode", Type: types.Of(types.Char)}, {Name: "catdesc", Type: types.Of(types.Text)}}
	for _, t := range types.All() {
		if types.ArrayOf(t).OID() == 0 {
			continue
		}
		list := []types.Type{types.ArrayOf(t)}
		m["unnest"] = append(m["unnest"], &overload{args: list, asText: []bool{false}, ret: t, do: func(_ *env, a []any) (any, error) {
			return each(a[0].([]any)), nil
		}})
		m["generate_subscripts"] = append(m["generate_subscripts"], &overload{args: append(list, types.Of(types.Int4)), asText: []bool{false, false}, ret: types.Of(types.Int4), do: func(_ *env, a []any) (any, error) {
			if a[1] != int64(1) {
				return each(nil), nil
			}
			return count(1, int64(len(a[0].([]any))), 1)
		}})
	}
	documentSets(m)
	regexpSets(m)
	return m
}()

func each(list []any) rowsOf {
	return func(yield func([]any) bool) {
		for _, v := range list {
			if !yield([]any{v}) {
				return
			}
		}
	}
}

func count(from, to, step int64) (any, error) {
	if step == 0 {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "step size cannot equal zero")
	}
	return rowsOf(func(yield func([]any) bool) {
		for at := from; step > 0 && at <= to || step < 0 && at >= to; at += step {
			if !yield([]any{at}) || step > 0 && at > math.MaxInt64-step || step < 0 && at < math.MinInt64-step {
				return
			}
		}
	}), nil
}

// setCall is a call of such a function in a statement.
type setCall struct {
	args    []*node
	do      function
	columns []Column
	lenient bool // it takes NULL
}

// oneRow is what a function in FROM is that returns a single value.
func oneRow(name string, n *node) *setCall {
	return &setCall{[]*node{n}, func(_ *env, a []any) (any, error) { return each(a), nil }, []Column{{Name: name, Type: n.typ}}, true}
}

// setCalls finds the functions that one in a FROM means: several arrays are unnested beside each other.
func (b *binder) setCalls(f *syntax.FuncRef, s *scope) ([]*setCall, error) {
	name, at := f.Call.Name.Name, f.Call.At
	if many, is := recordFunctions[name]; is || f.Types != nil {
		return b.recordCall(f, is, many, s)
	}
	if setFunctions[name] == nil {
		n, err := b.expr(f.Call, s)
		if err != nil {
			return nil, err
		}
		return []*setCall{oneRow(name, n)}, nil
	}
	args, err := b.exprs(f.Call.Args, s)
	if err != nil {
		return nil, err
	}
	if name != "unnest" || len(args) < 2 {
		c, err := b.setCall(name, args, at)
		return []*setCall{c}, err
	}
	var calls []*setCall
	for i := range args {
		c, err := b.setCall(name, args[i:i+1], at)
		if err != nil {
			return nil, err
		}
		calls = append(calls, c)
	}
	return calls, nil
}

// recordCall is a function whose columns the statement says: jsonb_to_record(doc) AS t(id int, name text).
func (b *binder) recordCall(f *syntax.FuncRef, is, many bool, s *scope) ([]*setCall, error) {
	name, at := f.Call.Name.Name, f.Call.At
	if !is || f.Types == nil {
		return nil, b.wrong(at, sqlstate.Syntax, "functions that return \"record\" require a column definition list, and %s has %d column definitions", name, len(f.Types))
	}
	args, err := b.exprs(f.Call.Args, s)
	if err != nil {
		return nil, err
	}
	t, _ := documentType(name)
	if len(args) != 1 || !converts(args[0].typ, t, implicitly) {
		return nil, b.noFunction(name, args, at)
	}
	if args[0], err = b.cast(args[0], t, implicitly); err != nil {
		return nil, err
	}
	c := &setCall{args: args}
	for i, t := range f.Types {
		c.columns = append(c.columns, Column{Name: f.Columns[i], Type: t})
	}
	c.do = func(_ *env, a []any) (any, error) { return records(a[0].(string), many, c.columns) }
	return []*setCall{c}, nil
}

// setCall finds the function.
func (b *binder) setCall(name string, args []*node, at int) (*setCall, error) {
	f := pick(setFunctions[name], args)
	if f == nil {
		return nil, b.noFunction(name, args, at)
	}
	args, err := b.converted(f, args)
	columns := f.columns
	if columns == nil {
		columns = []Column{{Name: name, Type: f.ret}}
	}
	return &setCall{args, f.do, columns, f.lenient}, err
}

// setList are the functions of a select list that return rows. They go on together until the last has no more.
type setList struct {
	relation string
	calls    []*setCall
	columns  int
}

// setItem is a function that returns rows where a value stands.
func (b *binder) setItem(x *syntax.Call, s *scope) (*node, error) {
	if s.sets == nil {
		return nil, b.wrong(x.At, sqlstate.FeatureNotSupported, "set-returning functions are not supported here; use %s in FROM", x.Name)
	}
	within := *s
	within.sets = nil
	args, err := b.exprs(x.Args, &within)
	if err != nil {
		return nil, err
	}
	c, err := b.setCall(x.Name.Name, args, x.At)
	if err != nil {
		return nil, err
	}
	l := s.sets
	l.calls = append(l.calls, c)
	var columns []*node
	var fields []*attribute
	for _, column := range c.columns {
		l.columns++
		n := native(column.Type, l.relation+".c"+itoa(l.columns))
		columns, fields = append(columns, n), append(fields, &attribute{name: column.Name, typ: column.Type, text: n.text})
	}
	if len(columns) == 1 {
		return columns[0], nil
	}
	var kinds []types.Type
	for _, column := range c.columns {
		kinds = append(kinds, column.Type)
	}
	row := apply(x.Name.Name, types.Of(types.Record), func(_ *env, a []any) (any, error) {
		return types.FormatRow(kinds, a), nil
	}, columns...)
	row.lenient, row.fields = true, fields
	return row, nil
}

// set writes calls as a table of the engine.
func (b *binder) set(calls []*setCall, ordinal bool) (text string, columns []*attribute, err error) {
	t := &setTable{session: b.session, calls: calls}
	var names, hidden, args []string
	for _, c := range calls {
		for _, column := range c.columns {
			names = append(names, "c"+itoa(len(names)+1))
			columns, t.types = append(columns, &attribute{name: column.Name, typ: column.Type, text: names[len(names)-1]}), append(t.types, column.Type)
		}
		for _, a := range c.args {
			hidden, args = append(hidden, "a"+itoa(len(args)+1)+" HIDDEN"), append(args, b.emit(a))
		}
	}
	if ordinal {
		names = append(names, "c"+itoa(len(names)+1))
		columns = append(columns, &attribute{name: "ordinality", typ: types.Of(types.Int8), text: names[len(names)-1], notNull: true})
	}
	t.columns, t.args = len(names), len(args)
	hidden = append(hidden, "here HIDDEN")
	text, number, err := b.session.conn.Table(strings.Join(append(names, hidden...), ","), t)
	b.numbers = append(b.numbers, number)
	if args != nil {
		text += "(" + strings.Join(args, ",") + ")"
	}
	return text, columns, err
}

// setTable is a table that functions make of their arguments, which the engine gives as limits of hidden columns.
type setTable struct {
	session *Session
	calls   []*setCall
	types   []types.Type
	columns int // with the row's number, if that is asked for
	args    int
}

// Choose implements [engine.Table].
func (t *setTable) Choose(q engine.Question) engine.Choice {
	c := engine.Choice{Plan: "given", Exact: true, Rows: 100, Cost: 100}
	for i := range t.args {
		at := slices.IndexFunc(q.Limits, func(l engine.Limit) bool { return l.Op == "=" && l.Column == t.columns+i })
		if at < 0 { // a table whose columns are arguments comes later: not this way
			return engine.Choice{Rows: 1 << 50, Cost: 1e300}
		}
		c.Uses = append(c.Uses, at)
	}
	return c
}

// Scan implements [engine.Table].
func (t *setTable) Scan(plan string, args []driver.Value) (engine.Cursor, error) {
	if plan == "" {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a function in FROM requires columns of a table that cannot be read before it")
	}
	c := &setCursor{table: t}
	for _, call := range t.calls {
		in := make([]any, len(call.args))
		missing := false
		for i, a := range call.args {
			in[i] = fromEngine(a.typ, args[i])
			missing = missing || in[i] == nil
		}
		args = args[len(in):]
		rows := each(nil)
		if !missing || call.lenient {
			made, err := call.do(&env{ctx: t.session.ctx, session: t.session}, in)
			if err != nil {
				c.Close()
				return nil, err
			}
			rows = made.(rowsOf)
		}
		next, stop := iter.Pull(rows)
		c.next, c.stop = append(c.next, next), append(c.stop, stop)
	}
	return c, nil
}

type setCursor struct {
	table *setTable
	next  []func() ([]any, bool)
	stop  []func()
	row   []any
	n     int64
}

// Next implements [engine.Cursor].
func (c *setCursor) Next() (bool, error) {
	c.row, c.n = c.row[:0], c.n+1
	there := false
	for i, next := range c.next {
		row, ok := next()
		if !ok {
			row = make([]any, len(c.table.calls[i].columns))
		}
		c.row, there = append(c.row, row...), there || ok
	}
	return there, c.table.session.tick()
}

// Column implements [engine.Cursor].
func (c *setCursor) Column(i int) (driver.Value, error) {
	switch {
	case i < len(c.row):
		return toEngine(c.table.types[i], c.row[i]), nil
	case i < c.table.columns:
		return c.n, nil
	case i == c.table.columns+c.table.args:
		return int64(1), nil
	}
	return nil, nil // an argument: nobody asks for it
}

// ID implements [engine.Cursor].
func (c *setCursor) ID() (int64, error) { return c.n, nil }

// Close implements [engine.Cursor].
func (c *setCursor) Close() {
	for _, stop := range c.stop {
		stop()
	}
}
