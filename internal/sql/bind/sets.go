package bind

import (
	"database/sql/driver"
	"iter"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/packed"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// setCall is a call of such a function in a statement.
type setCall struct {
	args    []*Node
	do      builtin.Function
	columns []builtin.Field
	lenient bool // it takes NULL
}

// oneRow is what a function in FROM is that returns a single value.
func oneRow(name string, n *Node) *setCall {
	return &setCall{[]*Node{n}, func(_ *builtin.Env, a []any) (any, error) { return builtin.Each(a), nil }, []builtin.Field{{Name: name, Type: n.Typ}}, true}
}

// setCalls finds the functions that one in a FROM means: several arrays are unnested beside each other.
func (b *Binder) setCalls(f *syntax.FuncRef, s *Scope) ([]*setCall, error) {
	defer b.leave(b.enter(f.Call))
	name, at := f.Call.Name.Name, f.Call.At
	if many, is := builtin.RecordFunctions[name]; is || f.Types != nil {
		return b.recordCall(f, is, many, s)
	}
	if b.host.SetFunctions()[name] == nil {
		n, err := b.Expr(f.Call, s)
		if err != nil {
			return nil, err
		}
		return []*setCall{oneRow(name, n)}, nil
	}
	args, err := b.Exprs(f.Call.Args, s)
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
func (b *Binder) recordCall(f *syntax.FuncRef, is, many bool, s *Scope) ([]*setCall, error) {
	name, at := f.Call.Name.Name, f.Call.At
	if !is || f.Types == nil {
		return nil, b.Wrong(at, sqlstate.Syntax, "functions that return \"record\" require a column definition list, and %s has %d column definitions", name, len(f.Types))
	}
	args, err := b.Exprs(f.Call.Args, s)
	if err != nil {
		return nil, err
	}
	t, _ := builtin.DocumentType(name)
	if len(args) != 1 || !builtin.Converts(args[0].Typ, t, builtin.Implicitly) {
		return nil, b.noFunction(name, args, at)
	}
	if args[0], err = b.Cast(args[0], t, builtin.Implicitly); err != nil {
		return nil, err
	}
	c := &setCall{args: args}
	for i, t := range f.Types {
		t, domain, err := b.host.UserType(b.Catalog, t)
		if err != nil {
			return nil, b.At(err, at)
		}
		if domain != nil && (domain.NotNull || len(domain.Checks) > 0) {
			return nil, b.Wrong(at, sqlstate.FeatureNotSupported, "the domain %s is not supported in a column definition list; use %s there, and cast the column", domain.Name, t)
		}
		c.columns = append(c.columns, builtin.Field{Name: f.Columns[i], Type: t})
	}
	c.do = func(e *builtin.Env, a []any) (any, error) {
		return builtin.RecordsIn(e, a[0].(string), many, c.columns)
	}
	return []*setCall{c}, nil
}

// setCall finds the function.
func (b *Binder) setCall(name string, args []*Node, at int) (*setCall, error) {
	f := b.pick(b.overloads(b.host.SetFunctions(), name, args), args)
	if f == nil {
		return nil, b.noFunction(name, args, at)
	}
	args, err := b.converted(f, args)
	columns := f.Columns
	if columns == nil {
		columns = []builtin.Field{{Name: name, Type: f.Ret}}
	}
	_, do := b.ruled(name, f.Do)
	return &setCall{args, do, columns, f.Lenient}, err
}

// set writes calls as a table of the engine.
func (b *Binder) set(calls []*setCall, ordinal bool) (text string, columns []*Attribute, err error) {
	t := &setTable{host: b.host, calls: calls}
	var names, hidden, args []string
	for _, c := range calls {
		for _, column := range c.columns {
			names = append(names, "c"+itoa(len(names)+1))
			columns, t.types = append(columns, &Attribute{Name: column.Name, Typ: column.Type, Text: names[len(names)-1]}), append(t.types, column.Type)
			for _, a := range c.args {
				columns[len(columns)-1].Differs |= a.differs.in(column.Type)
			}
		}
		for _, a := range c.args {
			args = append(args, b.Emit(a))
		}
	}
	if ordinal {
		names = append(names, "c"+itoa(len(names)+1))
		columns = append(columns, &Attribute{Name: "ordinality", Typ: types.Of(types.Int8), Text: names[len(names)-1], NotNull: true})
	}
	t.packed = len(args) > engine.MaxExact
	if t.packed {
		pack := b.conn.Func(func(all []driver.Value) (driver.Value, error) { return packed.Append(nil, all), nil })
		b.Numbers, args = append(b.Numbers, pack), []string{"x(" + itoa(int(pack)) + "," + strings.Join(args, ",") + ")"}
	}
	for i := range args {
		hidden = append(hidden, "a"+itoa(i+1)+" HIDDEN")
	}
	t.columns, t.args = len(names), len(args)
	hidden = append(hidden, "here HIDDEN")
	text, err = b.Table(strings.Join(append(names, hidden...), ","), t, t.types)
	if args != nil {
		text += "(" + strings.Join(args, ",") + ")"
	}
	return text, columns, err
}

// setTable is a table that functions make of their arguments, which the engine gives as limits of hidden columns.
type setTable struct {
	host    Host
	calls   []*setCall
	types   []types.Type
	columns int // with the row's number, if that is asked for
	args    int
	packed  bool // all arguments are in one, because the engine would compare some with =, which fails for NULL
}

// ScanWhole implements [engine.Whole].
func (t *setTable) ScanWhole() bool { return true }

// Choose implements [engine.Table].
func (t *setTable) Choose(q engine.Question) engine.Choice {
	c := engine.Choice{Plan: "given", Exact: true, Rows: 100, Cost: 100}
	for i := range t.args {
		at := slices.IndexFunc(q.Limits, func(l engine.Limit) bool { return l.Op == "=" && l.Column == t.columns+i })
		if at < 0 { // a table whose columns are arguments comes later: not this way
			return engine.Impossible("")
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
	c := &setCursor{table: t, args: args}
	if t.packed {
		all, _ := packed.Read(nil, args[0].([]byte))
		args = nil
		for _, v := range all {
			args = append(args, v)
		}
	}
	for _, call := range t.calls {
		in := make([]any, len(call.args))
		missing := false
		for i, a := range call.args {
			in[i] = FromEngine(a.Typ, args[i])
			missing = missing || in[i] == nil
		}
		args = args[len(in):]
		rows := builtin.Each(nil)
		if !missing || call.lenient {
			made, err := call.do(&builtin.Env{Host: t.host}, in)
			if err != nil {
				c.Close()
				return nil, err
			}
			rows = made.(builtin.Rows)
		}
		next, stop := iter.Pull(rows)
		c.next, c.stop = append(c.next, next), append(c.stop, stop)
	}
	return c, nil
}

type setCursor struct {
	table *setTable
	args  []driver.Value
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
	return there, c.table.host.Tick()
}

// Field implements [engine.Cursor].
func (c *setCursor) Column(i int) (driver.Value, error) {
	switch {
	case i < len(c.row):
		return ToEngine(c.table.types[i], c.row[i]), nil
	case i < c.table.columns:
		return c.n, nil
	case i == c.table.columns+c.table.args:
		return int64(1), nil
	}
	return c.args[i-c.table.columns], nil
}

// ID implements [engine.Cursor].
func (c *setCursor) ID() (int64, error) { return c.n, nil }

// Close implements [engine.Cursor].
func (c *setCursor) Close() {
	for _, stop := range c.stop {
		stop()
	}
}
