package bind

import (
	"graven/internal/sql/ctype"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// conjuncts splits a condition at its top-level ANDs.
func conjuncts(x syntax.Expr) []syntax.Expr {
	if and, ok := x.(*syntax.Binary); ok && and.Op == "and" {
		return append(conjuncts(and.L), conjuncts(and.R)...)
	}
	if x == nil {
		return nil
	}
	return []syntax.Expr{usualForm(x)}
}

// usualForm gives one form to conditions that applications and pg_dump spell differently: a comparison with TRUE or
// FALSE, and a list after IN, which pg_dump writes as = ANY of an array.
func usualForm(x syntax.Expr) syntax.Expr {
	switch x := x.(type) {
	case *syntax.Binary:
		if c, ok := x.R.(*syntax.Const); ok && c.Kind == syntax.BoolConst && (x.Op == "=" || x.Op == "<>") {
			if (c.Text == "true") == (x.Op == "=") {
				return x.L
			}
			return &syntax.Unary{Op: "not", X: x.L, At: x.At}
		}
	case *syntax.Quantified:
		if list, ok := withoutTextCasts(x.R).(*syntax.Array); ok && x.Op == "=" && !x.All && len(list.List) > 0 {
			in := &syntax.In{X: x.L, At: x.At}
			for _, e := range list.List {
				c, ok := withoutTextCasts(e).(*syntax.Const)
				if !ok {
					return x
				}
				in.List = append(in.List, c)
			}
			return in
		}
	}
	return x
}

func withoutTextCasts(x syntax.Expr) syntax.Expr {
	if c, ok := x.(*syntax.Cast); ok && c.Type.Mod == 0 && (c.Type.Kind == types.Text || c.Type.Kind == types.Varchar) {
		return withoutTextCasts(c.X)
	}
	return x
}

// storedNodes binds stored text over one table. Equal expressions give nodes with equal keys.
// If split is true, the text is a condition, and each of its conjuncts gives a node.
func (b *Binder) storedNodes(text string, split bool, s *Scope) ([]*Node, error) {
	if text == "" {
		return nil, nil
	}
	defer b.host.StoredNames()()
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return nil, err
	}
	syntax.Walk(x, func(x any) bool {
		if c, ok := x.(*syntax.Column); ok {
			c.Schema = "" // there is one table, which may have an alias here
		}
		return true
	})
	list := []syntax.Expr{x}
	if split {
		list = conjuncts(x)
	}
	nodes, err := b.Exprs(list, s)
	for i, n := range nodes {
		nodes[i] = b.Trimmed(n)
	}
	return nodes, err
}

func NodeKeys(nodes []*Node) (keys []string) {
	for _, n := range nodes {
		keys = append(keys, n.Key)
	}
	return keys
}

// indexMeaning is an index as it is bound over a relation.
type indexMeaning struct {
	Keys       []*Node
	Conditions []string // the keys of the conjuncts of its WHERE
}

// IndexMeaning binds an index by the rules that compute its entries.
func (b *Binder) IndexMeaning(x *tables.Index, s *Scope) (indexMeaning, error) {
	defer func(rounds bool, rule ctype.Rule) { b.RoundsLiterals, b.Ctype = rounds, rule }(b.RoundsLiterals, b.Ctype)
	b.RoundsLiterals, b.Ctype = true, x.Ctype
	return b.TargetMeaning(x, s)
}

// TargetMeaning binds the expressions of an index as a statement means them, in the types of that index.
func (b *Binder) TargetMeaning(x *tables.Index, s *Scope) (m indexMeaning, err error) {
	defer func(earlier bool, text *ComputedText) { b.EarlierTypes, b.ComputedText = earlier, text }(b.EarlierTypes, b.ComputedText)
	b.EarlierTypes, b.ComputedText = !x.PostgresTypes, nil // an index decides no answer
	for _, k := range x.Keys {
		one, err := b.storedNodes(k.Expr, false, s)
		if err != nil {
			return m, err
		}
		m.Keys = append(m.Keys, one...)
	}
	conditions, err := b.storedNodes(x.Where, true, s)
	m.Conditions = NodeKeys(conditions)
	return m, err
}

// SameMeaning reports whether an expression means the same for columns of two types.
func SameMeaning(a, b types.Type) bool {
	varying := func(t types.Type) bool { return t.Kind == types.Text || t.Kind == types.Varchar }
	return a.Plain().Same(b.Plain()) || !a.Array && !b.Array && (varying(a) && varying(b) || a.IsInteger() && b.IsInteger())
}
