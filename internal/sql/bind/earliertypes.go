package bind

import (
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// Up to release 0.3.0, a typed NULL did not widen the common type of some expressions, the widest one gave its precision
// to the others, IN compared all items in one type, and no expression was self-padded. [Binder.EarlierTypes] keeps these
// rules in two places:
//
//   - The stored entries of an index without a mark depend on them. A query that gets other types does not match it.
//   - A stored view or expression may be valid only under them, as round(coalesce(1.5, NULL::float8), 1) is.

// widened returns the common type of some expressions of type t, and one of a wider type.
func (b *Binder) widened(t types.Type, wider *Node) types.Type {
	isNull := wider.isNull()
	if isNull {
		b.retyped++
	}
	switch {
	case !b.EarlierTypes:
		return wider.Typ.Plain() // its precision would round the others
	case isNull:
		return t
	}
	return wider.Typ
}

// orEarlierTypes calls bind, and again under the earlier rules if they may accept the stored text that it has refused.
// repeatable says whether the first call has left nothing behind.
func (b *Binder) orEarlierTypes(bind func() error, repeatable func() bool) error {
	retyped := b.retyped
	err := bind()
	if err == nil || !b.Env.Stored || b.EarlierTypes || b.retyped == retyped || !strings.HasPrefix(sqlstate.Of(err), "42") || !repeatable() {
		return err
	}
	b.EarlierTypes = true
	defer func() { b.EarlierTypes = false }()
	if bind() != nil {
		return err
	}
	return nil
}

// addsSteps reports whether an expression has an aggregate, a window, a function that returns rows, or a subquery.
func (b *Binder) addsSteps(x syntax.Expr) bool {
	return contains(x, func(x any) bool {
		c, isCall := x.(*syntax.Call)
		if !isCall {
			_, isQuery := x.(*syntax.Query)
			return isQuery
		}
		return c.Over != nil || aggregateNames[c.Name.Name] || b.host.SetFunctions()[c.Name.Name] != nil
	})
}

// DependsOnEarlierTypes reports whether a query computes an expression otherwise than an index does. Trailing spaces
// that no comparison sees do not count.
func (b *Binder) DependsOnEarlierTypes(x syntax.Expr, s *Scope) bool {
	defer func(before bool) { b.EarlierTypes = before }(b.EarlierTypes)
	var keys [2]string
	for i := range keys {
		b.EarlierTypes = i == 0
		if n, err := b.Expr(x, s); err == nil {
			keys[i] = b.Trimmed(n).Key
		}
	}
	return keys[0] != keys[1]
}
