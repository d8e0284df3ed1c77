package bind

import (
	"database/sql/driver"
	"slices"

	"graven/internal/sql/engine"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/layers"
)

// overRow returns a function that computes an expression from a row of m. places has the number of each column in it.
func (b *Binder) overRow(n *Node, m *member, places map[string]int) hashjoin.Expression {
	var leaves []*Node
	run := b.closure(n, &leaves)
	if slices.ContainsFunc(leaves, func(l *Node) bool { _, is := places[l.Text]; return !is }) {
		return b.inEngine(b.Emit(n), m, places)
	}
	call, args := b.engineFunc(n.Typ, run, leaves), make([]driver.Value, len(leaves))
	var from []int
	for _, l := range leaves {
		from = append(from, places[l.Text])
	}
	return func(row engine.Cursor) (_ driver.Value, err error) {
		for i, column := range from {
			if args[i], err = row.Column(column); err != nil {
				return nil, err
			}
		}
		return call(args)
	}
}

// inEngine is overRow for an expression with parameters, comparisons or CASE. It becomes a statement of its own, whose
// parameters are those of the query and then the columns. A comparison may rely on the collation that a table declares
// for a column, so each parameter is given that of its column.
func (b *Binder) inEngine(text string, m *member, places map[string]int) hashjoin.Expression {
	var from []int
	params, host := len(b.Params), b.host
	text = "SELECT " + layers.Rewrite(text, func(r layers.Ref) string {
		if !slices.Contains(from, places[r.Text]) {
			from = append(from, places[r.Text])
		}
		return "(?" + itoa(params+slices.Index(from, places[r.Text])+1) + collated(m.typeOf(r.Text)) + ")"
	})
	return func(row engine.Cursor) (_ driver.Value, err error) {
		conn := host.JoinSpace().Conn
		p := engine.Local(conn, &from, func() *rowStatement {
			p := &rowStatement{args: make([]any, params+len(from))}
			copy(p.args, host.Arguments())
			p.stmt, p.err = conn.Prepare(text)
			return p
		})
		for i, column := range from {
			if p.args[params+i], err = row.Column(column); err != nil {
				return nil, err
			}
		}
		if p.err != nil {
			return nil, p.err
		}
		return p.stmt.Value(p.args)
	}
}

// rowStatement is the statement of inEngine during one run of the query.
type rowStatement struct {
	stmt *engine.Stmt
	err  error
	args []any
}

// Close closes the statement.
func (p *rowStatement) Close() error {
	if p.stmt == nil {
		return nil
	}
	return p.stmt.Close()
}
