package pgfmt

import (
	"encoding/json"
	"strconv"
	"strings"

	"graven/sql/sqlstate"
	"graven/sql/types"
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
		return orderJSON(types.ReadJSON(a.(string)), types.ReadJSON(b.(string)), true)
	}
	return types.CompareArrays(a.([]any), b.([]any), func(x, y any) int { return Order(t.Elem(), x, y) })
}

// orderJSON compares documents as PostgreSQL does: null, strings, numbers, booleans, arrays, objects; then by how many
// parts they have, and then by these. At the top a scalar counts as an array of one, which is less than another one.
func orderJSON(a, b any, top bool) int {
	x, y := kindOfJSON(a), kindOfJSON(b)
	const array = 4
	if top && x < array && y == array {
		return -orderJSON(b, a, true)
	}
	if top && x == array && y < array {
		if n := len(a.([]any)); n != 1 {
			return n - 1
		}
		return 1
	}
	if x != y {
		return x - y
	}
	switch x := a.(type) {
	case string:
		return strings.Compare(x, b.(string))
	case json.Number:
		return compareNumeric(x.String(), b.(json.Number).String())
	case bool:
		return types.Cmp(types.Of(types.Bool), x, b)
	case []any:
		y := b.([]any)
		if len(x) != len(y) {
			return len(x) - len(y)
		}
		for i := range x {
			if c := orderJSON(x[i], y[i], false); c != 0 {
				return c
			}
		}
	case map[string]any:
		y := b.(map[string]any)
		if len(x) != len(y) {
			return len(x) - len(y)
		}
		names, theirs := types.MemberNames(x), types.MemberNames(y)
		for i, name := range names {
			if c := strings.Compare(name, theirs[i]); c != 0 {
				return c
			}
			if c := orderJSON(x[name], y[name], false); c != 0 {
				return c
			}
		}
	}
	return 0
}

func kindOfJSON(v any) int {
	switch v.(type) {
	case string:
		return 1
	case json.Number:
		return 2
	case bool:
		return 3
	case []any:
		return 4
	case map[string]any:
		return 5
	}
	return 0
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
