package pgfmt

import (
	"strconv"
	"strings"

	"graven/internal/sql/jsonb"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// Collate says how the engine compares values of a type that it has as strings; empty: as such.
func Collate(t types.Type) string {
	switch {
	case t.Kind == types.Enum: // the engine has the positions of the labels
		return Collate(types.Type{Kind: types.Int4, Array: t.Array})
	case t.Kind == types.Numeric && !t.Array:
		return " COLLATE numeric"
	case IsSelfPadded(t) && !t.Array:
		return " COLLATE padded"
	case t.Array, t.Kind == types.IntervalKind, t.Kind == types.JSONB, t.Kind == types.Inet, t.Kind == types.CIDR:
		return " COLLATE c" + strconv.Itoa(int(t.Plain().OID()))
	}
	return ""
}

// Collations are all of them, by name.
func Collations() map[string]func(a, b string) int {
	all := map[string]func(a, b string) int{"numeric": compareNumeric, "padded": compareUnpadded, "padded_json": compareUnpaddedJSON}
	add := func(t types.Type) {
		if name, ok := strings.CutPrefix(Collate(t), " COLLATE "); ok && t.OID() != 0 && all[name] == nil {
			all[name] = func(a, b string) int {
				x, err1 := types.Parse(t, a)
				y, err2 := types.Parse(t, b)
				if err1 != nil || err2 != nil {
					return strings.Compare(a, b)
				}
				return Order(t, x, y)
			}
		}
	}
	for _, t := range append(types.All(), types.Int2Vector, types.OIDVector) {
		add(t)
		add(types.ArrayOf(t))
	}
	return all
}

// Order compares two values.
func Order(t types.Type, a, b any) int {
	if t.Kind != types.JSONB {
		return types.Cmp(t, a, b)
	}
	if !t.Array {
		return jsonb.Compare(a.(string), b.(string))
	}
	return types.CompareArrays(a.([]any), b.([]any), func(x, y any) int { return Order(t.Elem(), x, y) })
}

// Comparable says why values of a type have no order that the engine knows; nil: they have.
func Comparable(t types.Type) error {
	switch {
	case t.Kind == types.JSON:
		return sqlstate.New(sqlstate.UndefinedFunction, "could not identify an ordering operator for type %s", t)
	case t.Kind == types.Record:
		return sqlstate.New(sqlstate.FeatureNotSupported, "ordering or grouping by rows is not supported")
	}
	return nil
}
