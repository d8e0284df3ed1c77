package sql

import (
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/syntax"
	"graven/sql/types"
)

// aside is what a LATERAL query, or a function, in a FROM sees: the tables before it.
func (s *scope) aside() *scope {
	seen := &scope{outer: s.outer, with: s.with}
	for _, at := range []*scope{s.beside, s} {
		if at == nil {
			continue
		}
		seen.relations = append(seen.relations, at.relations...)
		seen.columns = append(seen.columns, at.columns...)
	}
	return seen
}

// lateral writes a query that may use the tables before it. The engine has none such, but an argument of a table may
// hold a query that does: it packs all rows into one value, and the table unpacks them.
func (b *binder) lateral(f *syntax.SubQuery, s *scope) (string, error) {
	q, err := b.subquery(f.Query, s.aside())
	if err != nil {
		return "", err
	}
	var packed []string
	copied(q.columns, func(a *attribute) string { packed = append(packed, a.text); return "" })
	text, columns, err := b.unpacked(q.columns, native(types.Of(types.Bytea), "(SELECT pack("+strings.Join(packed, ",")+") FROM ("+q.text+"))"))
	if err != nil {
		return "", err
	}
	return b.named(s, text, columns, f.Alias, f.Columns, f.At)
}

// unpacked writes a table of the rows that the aggregate pack has made one value of. Each column is followed by its
// fields there.
func (b *binder) unpacked(columns []*attribute, packed *node) (string, []*attribute, error) {
	unpack := &setCall{args: []*node{packed}, do: func(_ *builtin.Env, a []any) (any, error) { return builtin.Unpacked(a[0].([]byte)), nil }}
	columns = copied(columns, func(a *attribute) string {
		unpack.columns = append(unpack.columns, builtin.Field{Name: a.name}) // without a type: the values are the engine's already
		return "c" + itoa(len(unpack.columns))
	})
	text, _, err := b.set([]*setCall{unpack}, false)
	return text, columns, err
}
