package sql

import (
	"errors"
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// chain has the queries of a WITH in which some change rows. Each runs once, and its rows are kept for who reads them.
// All see what was there before the statement.
type chain struct {
	list  []*chained
	found []*chained // that were read since link began
	last  []*chained // that the statement behind them reads
}

// chained is one of them, as others read it.
type chained struct {
	bind.Common
	change *change
	reads  []*chained
	number int64 // of the engine's table for its rows; 0: there is none
	rows   [][]any
	ran    bool
}

// find looks for a part that a query reads; nil: there is none of that name.
func (s *chain) find(name string) *chained {
	if s == nil {
		return nil
	}
	i := slices.IndexFunc(s.list, func(o *chained) bool { return o.Name == name })
	if i < 0 {
		return nil
	}
	s.found = append(s.found, s.list[i])
	return s.list[i]
}

// ChainedRef returns the part of the statement's chain that a name means, or nil.
func (b *planner) ChainedRef(name syntax.Name) (*bind.Common, error) {
	part := b.around.chain.find(name.Name)
	switch {
	case part == nil:
		return nil, nil
	case part.change.columns == nil:
		return nil, b.Wrong(name.At, sqlstate.FeatureNotSupported, "WITH query %q does not have a RETURNING clause", part.Name)
	}
	return &part.Common, nil
}

func (s *chain) close(conn *engine.Conn) error {
	if s == nil {
		return nil
	}
	var errs []error
	for _, o := range s.list {
		errs = append(errs, o.change.close(conn), conn.Forget([]int64{o.number}))
	}
	return errors.Join(errs...)
}

func (s *chain) moves() bool {
	return s != nil && slices.ContainsFunc(s.list, func(o *chained) bool { return o.change.moves() })
}

// chain checks a statement and what stands before it.
func (b *planner) chain(st *syntax.Chain) (*change, error) {
	s := &chain{}
	b.around.chain = s
	list, err := b.InReadingOrder(st.With)
	if err != nil {
		return nil, err
	}
	for _, c := range list {
		if c.Change != nil && st.With.Recursive && slices.ContainsFunc(syntax.Reads(c.Change), func(r syntax.Read) bool { return r.Table.Name.Name == c.Name }) {
			return nil, b.Wrong(c.At, sqlstate.BadRecursion, "recursive query %q must not contain data-modifying statements", c.Name)
		}
		o := &chained{Common: bind.Common{Name: c.Name}}
		what, names := c.Change, c.Columns
		if what == nil { // it may read itself
			all := &syntax.Select{Items: []syntax.Item{{Star: true, At: c.At}}, From: []syntax.From{&syntax.TableRef{Name: syntax.Name{Name: c.Name, At: c.At}}}}
			what, names = &syntax.Query{With: []syntax.CTE{c}, Recursive: st.With.Recursive, Body: all}, nil
		}
		var err error
		if o.change, o.reads, err = b.link(what); err == nil {
			err = b.kept(o, names, c.At)
		}
		if err != nil {
			return nil, err
		}
		s.list = append(s.list, o)
	}
	c, reads, err := b.link(st.Then)
	if err != nil {
		return nil, err
	}
	c.chain, s.last = s, reads
	return c, nil
}

// link checks one statement of a chain, and finds the parts that it reads.
func (b *planner) link(st syntax.Statement) (c *change, reads []*chained, err error) {
	in := b.sub()
	in.around.chain.found = nil
	if q, is := st.(*syntax.Query); is {
		c, err = in.asked(q)
	} else {
		c, err = in.change(st)
	}
	b.Params, b.Relations = in.Params, in.Relations
	return c, in.around.chain.found, err
}

// asked makes a change of a query, which changes nothing.
func (b *planner) asked(q *syntax.Query) (*change, error) {
	text, columns, err := b.Query(q, nil)
	if err != nil {
		return nil, err
	}
	c := &change{verb: "SELECT", columns: resultColumns(columns)}
	c.source, err = b.plan(text, columns)
	return c, err
}

// kept lets the engine read the rows of a part, if it gives any. Its columns may get other names.
func (b *planner) kept(o *chained, names []string, at int) (err error) {
	if o.change.columns == nil {
		return nil
	}
	t, f := &tables.Table{}, &fixed{rows: func() ([][]any, error) { return o.rows, nil }}
	o.Columns = []*bind.Attribute{}
	for i, c := range o.change.columns {
		if returned := o.change.returned; returned != nil {
			c.Table, c.Place = returned[i].Table, returned[i].Place
		}
		t.Columns, f.types = append(t.Columns, tables.Column{Typ: c.Type}), append(f.types, c.Type)
		o.Columns = append(o.Columns, &bind.Attribute{Name: c.Name, Typ: c.Type, Text: "c" + itoa(i+1), Table: c.Table, Place: c.Place})
	}
	if o.Columns, err = b.Renamed(o.Columns, names, at, o.Name); err != nil {
		return err
	}
	o.Text, o.number, err = b.session.conn.Table(declaration(t), bind.Hashed(&b.session.joinSpace, f, declaration(t), f.types))
	return err
}

// run runs the parts that a statement reads, then the statement, and then the changes that nobody has asked for, the
// last one first, as PostgreSQL does.
func (s *chain) run(w *writer, c *change, p *Prepared, args []any) (n int, out [][]any, err error) {
	forget := func() {
		for _, o := range s.list {
			o.ran, o.rows = false, nil
		}
	}
	forget()
	defer forget()
	for _, o := range s.last {
		if err := o.run(w, p, args); err != nil {
			return 0, nil, err
		}
	}
	if n, out, err = c.do(w, p, args); err != nil {
		return 0, nil, err
	}
	for _, o := range slices.Backward(s.list) {
		if o.change.verb == "SELECT" {
			continue
		}
		if err := o.run(w, p, args); err != nil {
			return 0, nil, err
		}
	}
	return n, out, nil
}

// run runs a part, unless it has run, behind those that it reads.
func (o *chained) run(w *writer, p *Prepared, args []any) (err error) {
	if o.ran {
		return nil
	}
	o.ran = true
	for _, r := range o.reads {
		if err := r.run(w, p, args); err != nil {
			return err
		}
	}
	_, o.rows, err = o.change.do(w, p, args)
	return err
}
