package sql

import (
	"errors"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/datetime"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// The catalogue stores defaults, checks, generated columns, index expressions and views as text. That text must mean
// the same in every session. So its date and time literals are pinned when it is defined, and read in UTC and ISO ever after.

// inspect lets check read a new definition with the session's settings, and returns what it found. Of check's errors it
// returns those about values, and those that stored text is spared for the sake of earlier releases. The others are
// reported, in their context, when the definition is checked.
func (s *Session) inspect(c *tables.Catalog, check func(b *planner) error) (*builtin.Definition, error) {
	defer s.storedNames()()
	b := s.planner(c, "")
	b.Late, b.Env.Definition = true, &builtin.Definition{Pins: map[int]string{}}
	err := check(b)
	if err != nil && !strings.HasPrefix(sqlstate.Of(err), "22") {
		stored := s.planner(c, "")
		stored.Late = true
		stored.ReadStored(false)
		if check(stored) != nil {
			err = nil
		}
		b.Numbers = append(b.Numbers, stored.Numbers...)
	}
	return b.Env.Definition, errors.Join(err, s.conn.Forget(b.Numbers))
}

// pinQuery returns the stored text of a new view with its literals pinned.
func (s *Session) pinQuery(c *tables.Catalog, text string) (string, error) {
	d, err := s.inspect(c, func(b *planner) error {
		b.Depth++
		list, err := syntax.Parse(text)
		if err == nil {
			_, _, err = b.Query(list[0].Statement.(*syntax.Query), nil)
		}
		return err
	})
	return syntax.ReplaceLiterals(text, d.Pins, 0), err
}

const mutableGeneration = "generation expression is not immutable"

// pinner pins the literals in the new expressions of one table or domain.
type pinner struct {
	session *Session
	catalog *tables.Catalog
	columns map[string]types.Type
	err     error // the first one
}

// expression pins the literals of a text whose value gets a type, which is Unknown if any will do. If refusal is
// not empty, it is the error message for an expression that is not immutable.
func (p *pinner) expression(text *string, to types.Type, refusal string) {
	if *text == "" || p.err != nil {
		return
	}
	d, err := p.session.inspect(p.catalog, func(b *planner) error {
		x, err := syntax.ParseExpr(*text)
		if err != nil {
			return err
		}
		s := &bind.Scope{Merged: map[string]*bind.Node{}, NoAggs: "definitions", NoWindows: "definitions"}
		syntax.Walk(x, func(x any) bool {
			if c, ok := x.(*syntax.Column); ok && p.columns[c.Name.Name].Kind != types.Unknown {
				c.Schema, s.Merged[c.Name.Name] = "", bind.Native(p.columns[c.Name.Name], builtin.QuoteName(c.Name.Name))
			}
			return true
		})
		n, err := b.Expr(x, s)
		if err == nil && to.Kind != types.Unknown && (n.Typ.Kind != types.Unknown || datetime.AffectsInput(to)) {
			_, err = b.Cast(n, to, builtin.Assigned)
		}
		return err
	})
	if *text, p.err = syntax.ReplaceLiterals(*text, d.Pins, len("select ")), err; err == nil && refusal != "" && d.Mutable != "" {
		e := sqlstate.New(sqlstate.InvalidDefinition, "%s", refusal)
		e.Detail = "The result of " + d.Mutable + " can depend on the session or the time."
		p.err = e
	}
}

// addTable makes the columns of an existing table known.
func (p *pinner) addTable(name string) {
	if t := p.catalog.Tables.Get(name); t != nil {
		for _, c := range t.Columns {
			p.columns[c.Name] = c.Typ
		}
	}
}

func (p *pinner) column(c *syntax.ColumnDef, t types.Type) {
	p.expression(&c.Default, t, "")
	p.expression(&c.Computed, t, mutableGeneration)
}

func (p *pinner) checks(list []syntax.Constraint) {
	for i := range list {
		p.expression(&list[i].Check, types.Type{}, "")
	}
}

// pinStatement pins the literals of a resolved statement in place. It refuses generated columns and indexes that are not immutable.
func (s *Session) pinStatement(c *tables.Catalog, st syntax.Statement) error {
	p := &pinner{session: s, catalog: c, columns: map[string]types.Type{}}
	switch st := st.(type) {
	case *syntax.CreateTable:
		if st.IfNotExists && c.HasRelation(st.Name.Name) {
			return nil
		}
		for _, column := range st.Columns {
			if p.columns[column.Name] = column.Type; column.Like != nil {
				p.addTable(column.Like.Table.Name)
			}
		}
		for i := range st.Columns {
			p.column(&st.Columns[i], st.Columns[i].Type)
		}
		p.checks(st.Constraints)
	case *syntax.Alter:
		p.addTable(st.Table.Name)
		for i := range st.Changes {
			change := &st.Changes[i]
			name := change.Column
			if change.Def.Name != "" {
				name = change.Def.Name
			}
			if change.What == "type" {
				p.expression(&change.Def.Computed, types.Type{}, "")
			}
			if change.Def.Type.Kind != types.Unknown {
				p.columns[name] = change.Def.Type
			}
			if change.What != "type" { // USING is computed once, and need not be immutable
				p.column(&change.Def, p.columns[name])
			}
			if p.checks(change.Rules); change.Constraint != nil {
				p.expression(&change.Constraint.Check, types.Type{}, "")
			}
		}
	case *syntax.CreateIndex:
		p.addTable(st.Table.Name)
		for i := range st.Keys {
			p.expression(&st.Keys[i].Expr, types.Type{}, "functions in index expression must be marked IMMUTABLE")
		}
		p.expression(&st.Where, types.Type{}, "functions in index predicate must be marked IMMUTABLE")
	}
	return p.err
}

// pinDomainText pins the literals in the stored text of a new default or check of a domain.
func (s *Session) pinDomainText(c *tables.Catalog, m *tables.Domain, text *string, isDefault bool) error {
	p := &pinner{session: s, catalog: c, columns: map[string]types.Type{"value": m.Typ}}
	p.expression(text, map[bool]types.Type{true: m.Typ}[isDefault], "")
	return p.err
}
