package sql

import (
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/deparse"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/refs"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// Spell falls back to the stored text, which means the same, for a construct that package deparse does not know.
func (h catalogSession) Spell(list string, over *tables.Table, pretty bool) string {
	var texts []string
	err := h.within(over, func(scope *spellingScope) (err error) {
		texts, err = deparse.Expr(list, scope, pretty)
		return err
	})
	if err != nil {
		return h.qualified(syntax.Plain(list), refs.Expression)
	}
	return strings.Join(texts, ", ")
}

// TypeOf returns text for an expression that is no longer valid.
func (h catalogSession) TypeOf(text string, over *tables.Table) types.Type {
	t := types.Of(types.Text)
	_ = h.within(over, func(scope *spellingScope) error {
		n, err := scope.binder.standing(text, scope.columns)
		if err == nil && n.Typ.Kind != types.Unknown {
			t = n.Typ
		}
		return err
	})
	return t
}

// within calls use with a scope that has the columns of a table, or none.
func (h catalogSession) within(over *tables.Table, use func(*spellingScope) error) (err error) {
	defer caught(&err)
	defer h.session.unchecked()()
	b := h.session.planner(h.catalog, "")
	defer func() { _ = h.session.conn.Forget(b.Numbers) }() // Nothing was run, so nothing depends on it.
	s := &spellingScope{system: h.session.system(h.catalog), binder: b, columns: &bind.Scope{}, table: over}
	if over != nil {
		if _, err := b.Named(s.columns, "", attributesOf(over), h.catalog.Local(over.Name), nil, 0); err != nil {
			return err
		}
		s.columns.InSchema(h.catalog.SchemaOf(over.Name))
	}
	return use(s)
}

// spellingScope implements [deparse.Scope] with the binder.
type spellingScope struct {
	system  *pgcatalog.Catalog
	binder  *planner
	columns *bind.Scope
	table   *tables.Table // nil if there are no columns
}

func (s *spellingScope) TypeOf(x syntax.Expr) (types.Type, error) {
	defer s.binder.session.storedNames()()
	n, err := s.binder.Expr(x, s.columns)
	if err != nil {
		return types.Type{}, err
	}
	return n.Typ, nil
}

func (s *spellingScope) InDomain() bool { return s.table != nil && s.table.Name == "" }

func (s *spellingScope) Domain(x syntax.Expr) string {
	name := ""
	switch x := x.(type) {
	case *syntax.Column:
		if s.table != nil && s.table.Column(x.Name.Name) != nil {
			name = s.table.Column(x.Name.Name).Domain
		}
	case *syntax.Cast:
		if x.Type.Kind == types.Unresolved {
			name = tables.Join(x.Type.Def.Schema, x.Type.Def.Name)
		}
	}
	if s.system.Domains.Get(name) == nil {
		return ""
	}
	return s.system.UserTypeName(name)
}

func (s *spellingScope) Parameters(name string, args []syntax.Expr) (want []types.Type) {
	defer s.binder.session.storedNames()()
	nodes, err := s.binder.Exprs(args, s.columns)
	if err != nil {
		return nil
	}
	if name == "nextval" || name == "currval" {
		return []types.Type{types.Of(types.Regclass)}
	}
	f := bind.Pick(functions()[name], nodes)
	if operators := builtin.Operators()[name]; operators != nil && len(nodes) == 2 {
		if f = bind.Alike(operators, nodes[0].Typ, nodes[1].Typ); f == nil {
			f = bind.Pick(operators, nodes)
		}
	}
	for i := 0; f != nil && i < len(args); i++ {
		t, _ := f.Arg(i)
		want = append(want, t)
	}
	return want
}

func (s *spellingScope) bindLiteral(text string, t types.Type) (*bind.Node, error) {
	defer s.binder.session.storedNames()()
	return s.binder.Cast(bind.Constant(types.Of(types.Unknown), text), t, builtin.Explicitly)
}

func (s *spellingScope) Literal(text string, t types.Type) (string, error) {
	n, err := s.bindLiteral(text, t)
	if err != nil {
		return "", err
	}
	if !n.IsConst { // It depends on when it is read, as 'now' does.
		return text, nil
	}
	session, value := s.binder.session, n.Value
	if t.Elem().IsRegistered() {
		if value, err = session.withNames(t.Kind, value); err != nil {
			return "", err
		}
	}
	return session.FormatValue(t, value), nil
}

func (s *spellingScope) TypeName(t types.Type) string { return s.system.TypeName(t) }

func (s *spellingScope) FunctionName(name syntax.Name) string {
	return s.system.FunctionPrefix(name.Name) + builtin.QuoteName(name.Name)
}
