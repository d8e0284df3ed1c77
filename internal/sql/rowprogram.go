package sql

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// A rowProgram computes stored expressions from the values of one row. The columns are bound as parameters, so it
// needs no table in the engine, and can run while another statement does.
type rowProgram struct {
	binder *planner
	exprs  []syntax.Expr
	nodes  []*bind.Node
	inputs []int // the place in the row of each parameter
	scope  *bind.Scope

	prepared map[*bind.Node]*engine.Stmt // by the first node that each computes; see [programs]
}

// programs is what the row programs of a session hold in the engine. They hold it until the statement ends.
type programs struct {
	open    []*rowProgram
	indexes map[*tables.Index]*indexProgram
}

func (ps *programs) keep(x *tables.Index, p *indexProgram) {
	if ps.indexes == nil {
		ps.indexes = map[*tables.Index]*indexProgram{}
	}
	ps.indexes[x] = p
}

// release closes what the programs have prepared. A program that runs again prepares it again.
func (ps *programs) release(c *engine.Conn) error {
	var errs []error
	for _, p := range ps.open {
		for _, stmt := range p.prepared {
			errs = append(errs, stmt.Close())
		}
		errs = append(errs, c.Forget(p.binder.Numbers))
		p.prepared, p.binder = nil, p.binder.sub()
	}
	*ps = programs{}
	return errors.Join(errs...)
}

// rowProgram binds expressions over the columns of a table.
func (b *planner) rowProgram(t *tables.Table, texts []string) (*rowProgram, error) {
	defer b.session.storedNames()()
	p := &rowProgram{binder: b.session.planner(b.Catalog, "")}
	p.binder.ReadStored(b.Env.Fixed)
	p.binder.EarlierTypes, p.binder.Env.EarlierRegexps = b.EarlierTypes, b.Env.EarlierRegexps
	p.binder.RoundsLiterals, p.binder.NumericLiterals = b.RoundsLiterals, b.NumericLiterals
	p.binder.Ctype = b.Ctype
	s := &bind.Scope{Merged: map[string]*bind.Node{}, NoAggs: "index expressions", NoWindows: "index expressions"}
	p.scope = s
	for _, text := range texts {
		x, err := syntax.ParseExpr(text)
		if err != nil {
			return nil, err
		}
		if hasQuery(text) {
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "cannot use subquery in index expression")
		}
		syntax.Walk(x, func(x any) bool {
			if c, ok := x.(*syntax.Column); ok {
				p.declare(s, t, c)
			}
			return true
		})
		n, err := p.binder.Expr(x, s)
		if err != nil {
			return nil, err
		}
		p.exprs, p.nodes = append(p.exprs, x), append(p.nodes, n)
	}
	return p, nil
}

// declare makes a column a parameter.
func (p *rowProgram) declare(s *bind.Scope, t *tables.Table, c *syntax.Column) {
	if c.Schema == p.binder.Catalog.Local(t.Name) {
		c.Schema = ""
	}
	at := slices.IndexFunc(t.Columns, func(k tables.Column) bool { return k.Name == c.Name.Name })
	if at < 0 || s.Merged[c.Name.Name] != nil {
		return
	}
	p.inputs = append(p.inputs, at)
	p.binder.Params = append(p.binder.Params, t.Columns[at].Typ)
	s.Merged[c.Name.Name] = &bind.Node{Typ: t.Columns[at].Typ, Param: len(p.inputs), Key: "column " + builtin.QuoteName(c.Name.Name)}
}

// run returns the value of each expression for a row.
func (p *rowProgram) run(row []any) ([]any, error) { return p.values(p.nodes, row) }

// values computes some of the program's expressions.
func (p *rowProgram) values(nodes []*bind.Node, row []any) (out []any, err error) {
	args := make([]any, len(p.inputs))
	for i, at := range p.inputs {
		args[i] = row[at]
	}
	if slices.ContainsFunc(nodes, func(n *bind.Node) bool { return !n.Settled() }) {
		return p.inEngine(nodes, args)
	}
	out = make([]any, len(nodes))
	for i, n := range nodes {
		if out[i], err = n.Eval(p.binder.Env, args); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// inEngine computes expressions with comparisons or CASE in them, which only the engine can.
func (p *rowProgram) inEngine(nodes []*bind.Node, args []any) (out []any, err error) {
	b := p.binder
	stmt, err := p.statement(nodes)
	if err != nil {
		return nil, err
	}
	for i, t := range b.Params {
		args[i] = bind.ToEngine(t, args[i])
	}
	rows, err := stmt.Run(b.session.ctx, args)
	if err != nil {
		return nil, engineError(err, "")
	}
	defer func() { err = cmp.Or(err, rows.Close()) }() // after an error, Close repeats it in the engine's words
	row, err := rows.Next()
	if err != nil {
		return nil, engineError(err, "")
	}
	for i, n := range nodes {
		out = append(out, bind.FromEngine(n.Typ, row[i]))
	}
	return out, nil
}

func (p *rowProgram) statement(nodes []*bind.Node) (*engine.Stmt, error) {
	if stmt := p.prepared[nodes[0]]; stmt != nil {
		return stmt, nil
	}
	s := p.binder.session
	if p.prepared == nil {
		p.prepared, s.programs.open = map[*bind.Node]*engine.Stmt{}, append(s.programs.open, p)
	}
	text := "SELECT " + strings.Join(slicex.Map(nodes, p.binder.Emit), ",")
	stmt, err := s.conn.PrepareContext(s.planning.context(), text)
	if err != nil {
		return nil, engineError(err, text)
	}
	p.prepared[nodes[0]] = stmt
	return stmt, nil
}

// immutable reports whether an expression gives the same value for a row whenever and wherever it is computed.
func (p *rowProgram) immutable(i int) bool { return !p.nodes[i].Wild && !p.nodes[i].Volatile }

// typeOf returns the type of an expression's values.
func (p *rowProgram) typeOf(i int) types.Type {
	if t := p.nodes[i].Typ; t.Kind != types.Unknown {
		return t
	}
	return types.Of(types.Text)
}
