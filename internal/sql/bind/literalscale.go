package bind

import (
	"graven/internal/sql/builtin"
	"graven/internal/sql/types"
)

// Up to release 0.4.0, a quoted literal in arithmetic took the precision and the scale of the other operand, so that
// n * '1.075' multiplied a numeric(10,2) by 1.08. [Binder.RoundsLiterals] keeps that rule for the stored text of indexes
// and checks. A new one has a cast on each literal that the rule would change.

// NumericLiteral is a quoted literal in arithmetic with a numeric.
type NumericLiteral struct {
	Exact   string // its value
	Rounded string // the value that [Binder.RoundsLiterals] computes with
	Differs bool   // that rule gives it another value or scale, or refuses it
}

// beside converts an operand without a type, in arithmetic with a number.
func (b *Binder) beside(n, number *Node) (*Node, error) {
	exact, err := b.Cast(n, number.Typ.Plain(), builtin.Implicitly)
	if err != nil || number.Typ.Kind != types.Numeric || !n.IsConst || n.isNull() {
		return exact, err
	}
	if !b.RoundsLiterals && b.NumericLiterals == nil {
		return exact, nil
	}
	text := types.Format(exact.Typ, exact.Value)
	literal := NumericLiteral{Exact: text, Rounded: text}
	rounded, err := b.Cast(n, number.Typ, builtin.Implicitly)
	if err == nil {
		literal.Rounded = types.Format(rounded.Typ, rounded.Value)
	}
	literal.Differs = err != nil || literal.Rounded != text
	if b.NumericLiterals != nil {
		b.NumericLiterals[n.At] = literal
	}
	if b.RoundsLiterals && literal.Differs {
		return rounded, err
	}
	return exact, nil // with the key that it has in a query, which can therefore use the index
}
