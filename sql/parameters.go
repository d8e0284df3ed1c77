package sql

import (
	"slices"
	"strings"

	"graven/sql/internal/bind"
	"graven/sql/internal/builtin"
	"graven/sql/internal/pgfmt"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// bindTyping binds the statement, and gives types to the parameters of kind Unknown among declared.
//
// PostgreSQL's rules come first. A statement that they refuse is bound as in release 0.4.0, so that it keeps working.
// Then p.earlier lists the conversions that must not change a value.
func (p *Prepared) bindTyping(c *tables.Catalog, declared []types.Type) error {
	if !slices.ContainsFunc(declared, func(t types.Type) bool { return t.Kind == types.Unknown }) {
		return p.bind(c, declared, p.earlier)
	}
	typing, params := bind.NewTyping(declared), slices.Clone(declared)
	if p.parsed.NeedsInference {
		p.infer(c, params, typing)
	}
	err := typing.Inconsistent
	if err == nil {
		err = p.bind(c, params, typing)
	}
	if code := sqlstate.Of(err); err == nil || !strings.HasPrefix(code, "42") && code != sqlstate.FeatureNotSupported {
		return err
	}
	typing.Earlier = true
	if p.bind(c, slices.Clone(declared), typing) != nil {
		return err
	}
	p.earlier = typing
	return nil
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

// CheckText refuses the text of the parameter with index i in Params if the statement would change its value. That
// happens only in a statement that PostgreSQL refuses, because it uses a parameter without a declared type as values of
// different types. Run checks its arguments too, but cannot see what [Session.ParseValue] has dropped from a text.
func (p *Prepared) CheckText(i int, text string) error {
	if p.earlier == nil {
		return nil
	}
	return p.checkUses(i, text, p.earlier.Uses[i])
}

// checkArgs is [Prepared.CheckText] for values. Any spelling of a value is right where it is used as a string.
func (p *Prepared) checkArgs(args []any) error {
	if p.earlier == nil {
		return nil
	}
	params := p.Params()
	for i, v := range args {
		uses := slices.DeleteFunc(slices.Clone(p.earlier.Uses[i]), func(t types.Type) bool { return t.Elem().IsText() || t == params[i] })
		if v == nil || len(uses) == 0 {
			continue
		}
		if err := p.checkUses(i, p.session.FormatISO(params[i], v), uses); err != nil {
			return err
		}
	}
	return nil
}

// checkUses requires that a text, read as the type of parameter i and then converted, is the value that each use
// would have read itself.
func (p *Prepared) checkUses(i int, text string, uses []types.Type) error {
	if len(uses) == 0 {
		return nil
	}
	s, env := p.session, p.session.env()
	has := s.currentTypes(p.params[i : i+1])[0]
	value, err := s.ParseValue(has, text)
	if err != nil {
		return err
	}
	for _, use := range uses {
		if use.Kind == types.Unknown && has == types.Of(types.Date) { // an output column must not have lost a time of day
			use = types.Of(types.Timestamp)
		}
		if use.Kind == types.Unknown || use.Same(has.Plain()) || has.Elem().IsRegistered() || use.Elem().IsRegistered() || !builtin.Converts(has, use, builtin.Explicitly) {
			continue
		}
		got, err := env.Convert(value, has, use, builtin.Explicitly)
		if err != nil || got == nil {
			continue // the statement fails if it needs the value
		}
		as := use
		want, err := s.ParseValue(use, text)
		if err != nil { // as for 5.0, which is no text of an integer
			as, want = has, value
			got, err = env.Convert(got, use, has, builtin.Explicitly)
		}
		if err != nil || !sameValue(as, got, want) {
			return bind.ChangedValue(i, has, use)
		}
	}
	return nil
}

func sameValue(t types.Type, a, b any) bool {
	if pgfmt.Comparable(t) == nil {
		return pgfmt.Order(t, a, b) == 0
	}
	return types.Format(t, a) == types.Format(t, b)
}
