package pgfmt

import (
	"strings"

	"graven/internal/sql/types"
)

// A value of char(n) has no trailing spaces, and its type says how many to show. That fails where values of different
// lengths meet, as in coalesce(code, 'none'). Such an expression is self-padded: its values keep their trailing spaces,
// and comparisons ignore them. Clients see the type bpchar, and no table has such a column.

// SelfPadded returns the self-padded form of a character type, or of an array of one.
func SelfPadded(t types.Type) types.Type {
	return types.Type{Kind: types.Padded, Array: t.Array, Mod: -1}
}

// IsSelfPadded reports whether the values or elements of a type keep their trailing spaces.
func IsSelfPadded(t types.Type) bool { return t.Kind == types.Padded && t.Mod < 0 }

// Declarable returns bpchar for a self-padded type, and any other type as it is.
func Declarable(t types.Type) types.Type {
	if IsSelfPadded(t) {
		return t.Plain()
	}
	return t
}

func compareUnpadded(a, b string) int {
	return strings.Compare(strings.TrimRight(a, " "), strings.TrimRight(b, " "))
}

// CollateJSON is [Collate] for the JSON text of the values of a type.
func CollateJSON(t types.Type) string {
	if IsSelfPadded(t) {
		return " COLLATE padded_json"
	}
	return Collate(types.Of(types.JSONB))
}

func compareUnpaddedJSON(a, b string) int {
	return compareUnpadded(strings.TrimSuffix(a, `"`), strings.TrimSuffix(b, `"`))
}
