package bind

import (
	"strings"

	"graven/sql/sqlstate"
	"graven/sql/types"
)

// Up to release 0.3.0, a typed NULL did not widen the common type of some expressions, the widest one gave its precision
// to the others, and IN compared all items in one type. [Binder.EarlierTypes] keeps these rules in two places:
//
//   - The stored entries of an index depend on them. A query that gets other types does not match the index.
//   - A query or a stored expression may be valid only under them, as round(coalesce(1.5, NULL::float8), 1) is.

// widened returns the common type of some expressions of type t, and one of a wider type.
func (b *Binder) widened(t types.Type, wider *Node) types.Type {
	isNull := wider.IsConst && wider.Value == nil
	if isNull {
		b.Retyped++
	}
	switch {
	case !b.EarlierTypes:
		return wider.Typ.Plain() // its precision would round the others
	case isNull:
		return t
	}
	return wider.Typ
}

// orEarlierTypes calls bind, and again under the earlier rules if they may accept what it has refused.
func (b *Binder) orEarlierTypes(bind func() error) error {
	retyped := b.Retyped
	err := bind()
	if err == nil || b.EarlierTypes || b.Retyped == retyped || !strings.HasPrefix(sqlstate.Of(err), "42") {
		return err
	}
	b.EarlierTypes = true
	defer func() { b.EarlierTypes = false }()
	if bind() != nil {
		return err
	}
	return nil
}
