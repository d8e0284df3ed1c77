package lineage

import (
	"slices"

	"graven/internal/sql/types"
)

// integerDigits returns the number of decimal digits of the largest value of an integer kind, and 0 for other kinds.
func integerDigits(k types.Kind) int32 {
	switch k {
	case types.Int2:
		return 5
	case types.Int4:
		return 10
	case types.Int8:
		return 19
	}
	return 0
}

func precisionAndScale(t types.Type) (precision, scale int32) {
	return (t.Mod - 1) >> 16, (t.Mod - 1) & 0xffff
}

// Widens reports whether every value of one type is also a value of another, and has the same text in a stored row.
// Such a change of a column's type needs to read no rows, unless the column is in a key and not [SameKeys].
func Widens(from, to types.Type) bool {
	if from.Same(to) { // a label of an enum may have been renamed
		return from == to || !slices.ContainsFunc(from.Def.Labels, func(label string) bool { return !slices.Contains(to.Def.Labels, label) })
	}
	if from.Array != to.Array {
		return false
	}
	from, to = from.Elem(), to.Elem()
	digits := integerDigits(from.Kind)
	switch {
	case to.Kind == types.Text, to.Kind == types.Varchar && to.Mod == 0:
		return from.IsText() || digits > 0 || from.Kind == types.Numeric || from.Kind == types.UUIDs || from.Kind == types.Enum ||
			from.Kind == types.JSON || from.Kind == types.JSONB
	case to.Kind == types.Varchar:
		return (from.Kind == types.Varchar || from.Kind == types.Padded) && from.Mod > 0 && from.Mod <= to.Mod
	case digits > 0 && to.Kind == types.Numeric:
		precision, scale := precisionAndScale(to)
		return to.Mod == 0 || scale == 0 && precision >= digits
	case digits > 0:
		return digits <= integerDigits(to.Kind) || to.Kind == types.Float8 && from.Kind != types.Int8
	case from.Kind != to.Kind:
		return from.Kind == types.JSONB && to.Kind == types.JSON
	case from.Kind == types.Enum:
		return false
	case from.Kind == types.IntervalKind: // its modifier is no simple limit
		return to.Mod == 0
	case from.Kind == types.Numeric && from.Mod > 0 && to.Mod > 0:
		_, before := precisionAndScale(from)
		_, after := precisionAndScale(to)
		return before == after && from.Mod <= to.Mod
	case from.Kind == types.Timestamp, from.Kind == types.TimestampTZ, from.Kind == types.Time64:
		const microseconds = 6 + 1 // as a modifier
		return to.Mod == 0 || to.Mod >= microseconds || from.Mod > 0 && from.Mod <= to.Mod
	}
	return to.Mod == 0 || from.Mod > 0 && from.Mod <= to.Mod
}

// SameKeys reports whether equal values of two types have the same spelling in keys.
func SameKeys(a, b types.Type) bool {
	text := func(t types.Type) bool { return t.IsText() || t.Kind == types.Enum && !t.Array }
	return a.Kind == b.Kind && a.Array == b.Array || a.IsInteger() && b.IsInteger() || text(a) && text(b)
}

// Holding returns a type that holds all values of two types without rounding, cutting or reinterpreting any. It is
// present if that type will do, and text if no other will.
func Holding(present, other types.Type) types.Type {
	switch {
	case Widens(other, present):
		return present
	case present.Array && other.Array:
		return types.ArrayOf(Holding(present.Elem(), other.Elem()))
	case present.Array || other.Array:
		return types.Of(types.Text)
	case Widens(present, other):
		return other
	}
	exact := func(t types.Type) bool { return t.Kind == types.Numeric || integerDigits(t.Kind) > 0 }
	fitsDouble := func(t types.Type) bool {
		const digits = 15 // a double reproduces any decimal number of this many digits
		precision, _ := precisionAndScale(t)
		return t.Kind == types.Float4 || Widens(t, types.Of(types.Float8)) || t.Kind == types.Numeric && t.Mod > 0 && precision <= digits
	}
	switch {
	case present.Kind == types.IntervalKind && other.Kind == types.IntervalKind:
		return present.Plain()
	case exact(present) && exact(other):
		return types.Of(types.Numeric)
	case fitsDouble(present) && fitsDouble(other):
		return types.Of(types.Float8)
	case present.Kind == types.Timestamp && other.Kind == types.Date:
		return present
	case present.Kind == types.Date && other.Kind == types.Timestamp:
		return other
	}
	return types.Of(types.Text)
}
