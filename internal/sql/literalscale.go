package sql

import (
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// The stored text of an index or a check is bound with [bind.Binder.RoundsLiterals], because entries and rows of earlier
// releases depend on that rule. A cast takes a literal out of the rule, in those releases too.

// castLiterals returns stored text with a cast on some of its numeric literals. value returns the value that a literal
// is to have, or "" to leave it alone.
func (b *planner) castLiterals(t *tables.Table, text string, value func(bind.NumericLiteral) string) string {
	if !strings.Contains(text, "'") || !strings.ContainsAny(text, "+-*/%^") {
		return text
	}
	b.NumericLiterals = map[int]bind.NumericLiteral{}
	p, err := b.rowProgram(t, []string{text})
	if err != nil {
		return text // checking the definition reports it
	}
	_ = b.session.conn.Forget(p.binder.Numbers) // Nothing was run, so nothing depends on it.
	values := map[int]string{}
	for at, literal := range b.NumericLiterals {
		if v := value(literal); v != "" {
			values[at] = v
		}
	}
	return syntax.CastLiterals(text, values, len("select "), "numeric")
}

// withExactLiterals returns the text of a new check or index with a cast on each literal that would be rounded.
func (s *Session) withExactLiterals(c *tables.Catalog, t *tables.Table, text string) string {
	return s.planner(c, "").castLiterals(t, text, func(l bind.NumericLiteral) string {
		if l.Differs {
			return l.Exact
		}
		return ""
	})
}

// editIndex replaces each expression of an index. It leaves the keys that x shares with other definitions alone.
func editIndex(x *tables.Index, edit func(text string) string) {
	x.Keys, x.Where = slices.Clone(x.Keys), edit(x.Where)
	for i := range x.Keys {
		x.Keys[i].Expr = edit(x.Keys[i].Expr)
	}
}

// keepLiterals keeps a new scale of a column from reaching the literals of indexes and checks. The column still has
// its old type. An index keeps the values that its entries were computed with, since they may stay as they are.
func (d *definer) keepLiterals(t *tables.Table, column *tables.Column, to types.Type) {
	if column.Typ.Kind != types.Numeric || column.Typ.Same(to) {
		return
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Computed() && indexReads(*x, column) {
			b := d.session.planner(d.catalog, "")
			b.EarlierTypes = !x.PostgresTypes
			editIndex(x, func(text string) string {
				return b.castLiterals(t, text, func(l bind.NumericLiteral) string { return l.Rounded })
			})
		}
	}
	for i := range t.Checks {
		if k := &t.Checks[i]; slices.Contains(columnsIn(k.Expr), column.Name) {
			k.Expr = d.session.planner(d.catalog, "").castLiterals(t, k.Expr, func(l bind.NumericLiteral) string {
				if l.Differs { // stored rows may need the rounded value
					return ""
				}
				return l.Exact
			})
		}
	}
}

// storedCheck binds a check. One of an earlier release also accepts what that release did, because a stored row would
// otherwise refuse every update.
func (b *planner) storedCheck(text string, s *bind.Scope) (*bind.Node, error) {
	condition := func() (*bind.Node, error) {
		n, err := b.standing(text, s)
		if err != nil {
			return nil, err
		}
		return b.Boolean(n, "CHECK")
	}
	literals := map[int]bind.NumericLiteral{}
	b.NumericLiterals = literals
	defer func() { b.NumericLiterals, b.RoundsLiterals = nil, false }()
	exact, err := condition()
	for _, l := range literals {
		b.RoundsLiterals = b.RoundsLiterals || l.Rounded != l.Exact
	}
	if err != nil || !b.RoundsLiterals {
		return exact, err
	}
	if rounded, err := condition(); err == nil { // otherwise no earlier release can have stored it
		return bind.Native(exact.Typ, "("+b.Emit(exact)+" OR "+b.Emit(rounded)+")", exact, rounded), nil
	}
	return exact, nil
}
