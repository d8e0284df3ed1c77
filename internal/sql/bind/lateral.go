package bind

import (
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// aside is what a LATERAL query, or a function, in a FROM sees: the tables before it.
func (s *Scope) aside() *Scope {
	seen := &Scope{Outer: s.Outer, With: s.With}
	for _, at := range []*Scope{s.beside, s} {
		if at == nil {
			continue
		}
		seen.Relations = append(seen.Relations, at.Relations...)
		seen.Columns = append(seen.Columns, at.Columns...)
	}
	return seen
}

// Position checks an expression of FOR SYSTEM_TIME, which may use the tables before it and those of outer queries.
func (b *Binder) Position(x syntax.Expr, s *Scope) (*Node, error) {
	within := s.aside()
	within.NoAggs, within.NoWindows = "AS OF", "AS OF"
	n, err := b.Expr(x, within)
	if err != nil {
		return nil, err
	}
	return b.typed(n)
}

// Changes tells a scope the parts of its UPDATE or DELETE, for [Scope.Asks].
func (s *Scope) Changes(from []syntax.From, where syntax.Expr, set []syntax.Assign) {
	sel := &syntax.Select{From: from, Where: where}
	for _, a := range set {
		sel.Items = append(sel.Items, syntax.Item{Expr: a.Value})
	}
	s.query = &syntax.Query{Body: sel}
}

// Asks reports whether the SELECT of a scope names a matching column that can only be meant to be one of f.
func (s *Scope) Asks(f *syntax.TableRef, match func(column string) bool) (found bool) {
	if s.query == nil {
		return false
	}
	from := s.query.Body.(*syntax.Select).From
	alone := len(from) == 1 && from[0] == syntax.From(f) && !s.nested()
	var walk func(q *syntax.Query)
	walk = func(q *syntax.Query) {
		syntax.Walk(q, func(x any) bool {
			if inner, is := x.(*syntax.Query); is && inner != q {
				walk(inner)
				return false
			}
			c, is := x.(*syntax.Column)
			found = found || is && (c.Schema == AliasOf(f) || c.Schema == "" && alone && q == s.query) && match(c.Name.Name)
			return !found
		})
	}
	walk(s.query)
	return found
}

// lateral writes a query that may use the tables before it. The engine has none such, but an argument of a table may
// hold a query that does: it packs all rows into one value, and the table unpacks them.
func (b *Binder) lateral(f *syntax.SubQuery, s *Scope) (string, error) {
	q, err := b.Subquery(f.Query, s.aside())
	if err != nil {
		return "", err
	}
	var packed []string
	copied(q.Columns, func(a *Attribute) string { packed = append(packed, a.Text); return "" })
	text, columns, err := b.unpacked(q.Columns, Native(types.Of(types.Bytea), "(SELECT pack("+strings.Join(packed, ",")+") FROM ("+q.Text+"))"))
	if err != nil {
		return "", err
	}
	return b.Named(s, text, columns, f.Alias, f.Columns, f.At)
}

// unpacked writes a table of the rows that the aggregate pack has made one value of. Each column is followed by its
// fields there.
func (b *Binder) unpacked(columns []*Attribute, packed *Node) (string, []*Attribute, error) {
	unpack := &setCall{args: []*Node{packed}, do: func(_ *builtin.Env, a []any) (any, error) { return builtin.Unpacked(a[0].([]byte)), nil }}
	columns = copied(columns, func(a *Attribute) string {
		unpack.columns = append(unpack.columns, builtin.Field{Name: a.Name}) // without a type: the values are the engine's already
		return "c" + itoa(len(unpack.columns))
	})
	text, _, err := b.set([]*setCall{unpack}, false)
	return text, columns, err
}
