package sql

import (
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// bindTyping binds the statement, and gives types to the parameters of kind Unknown among params.
func (p *Prepared) bindTyping(c *tables.Catalog, params []types.Type) error {
	if !slices.ContainsFunc(params, func(t types.Type) bool { return t.Kind == types.Unknown }) {
		return p.bind(c, params, nil)
	}
	typing := &bind.Typing{}
	if p.parsed.NeedsInference {
		p.infer(c, params, typing)
	}
	if typing.Inconsistent != nil {
		return typing.Inconsistent
	}
	return p.bind(c, params, typing)
}

// infer fills in the types that PostgreSQL's order of analysis gives to params. It leaves errors to the binding.
func (p *Prepared) infer(c *tables.Catalog, params []types.Type, typing *bind.Typing) {
	s := p.session
	defer s.undo(s.conn.Made())
	b := s.planner(c, p.parsed.Text)
	b.Params, b.Typing = params, typing
	typing.Inferring = true
	switch st := p.parsed.Statement.(type) {
	case *syntax.Query:
		_, _, _ = b.Query(st, nil)
	case *syntax.Explain:
		_, _, _ = b.Query(st.Query, nil)
	default:
		_, _ = b.change(st)
	}
	typing.Inferring = false
}
