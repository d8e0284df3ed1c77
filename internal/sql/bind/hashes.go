package bind

import (
	"database/sql/driver"
	"hash/maphash"
	"math"
	"strings"

	"graven/internal/sql/engine"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/types"
	"graven/internal/util/jsontext"
)

// Hashed makes a table searchable by equal values in its first columns, which have the given types. columns is its
// declaration for the engine.
func Hashed(space *hashjoin.Space, t engine.Table, columns string, kinds []types.Type) *hashjoin.Table {
	h := &hashjoin.Table{Source: t, Width: strings.Count(columns, ",") + 1, Space: space}
	for _, kind := range kinds {
		h.Hashes = append(h.Hashes, hashFor(kind))
	}
	return h
}

var hashSeed = maphash.MakeSeed()

// hashFor returns the hash of engine values of a type, or nil if they have no equality.
func hashFor(t types.Type) hashjoin.Hash {
	switch {
	case t.Kind == types.Unknown || pgfmt.Comparable(t) != nil:
		return nil
	case pgfmt.Collate(t) == "":
		return hashPlain
	case t.Kind == types.Numeric && !t.Array:
		return func(v driver.Value) int64 {
			if text, is := v.(string); is {
				return hashDigits(text)
			}
			return hashDigits(literalOf(v))
		}
	}
	return func(v driver.Value) int64 { return hashValue(t.Elem(), FromEngine(t, v)) }
}

// hashPlain hashes a value that the engine compares without a collation.
func hashPlain(v driver.Value) int64 {
	switch x := v.(type) {
	case int64:
		return int64(maphash.Comparable(hashSeed, x))
	case float64:
		if x == math.Trunc(x) && x >= math.MinInt64 && x < math.MaxInt64 { // the engine takes 1 and 1.0 as equal
			return hashPlain(int64(x))
		}
		return hashPlain(int64(math.Float64bits(x)))
	case string:
		return int64(maphash.String(hashSeed, x))
	case []byte:
		return int64(maphash.Bytes(hashSeed, x))
	}
	return 0
}

// hashDigits hashes the text of a number, whatever its scale.
func hashDigits(text string) int64 {
	if strings.ContainsAny(text, "eE") {
		if d, err := types.ParseNumeric(text); err == nil {
			text = d.String()
		}
	}
	if strings.Contains(text, ".") {
		text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	}
	if text == "-0" {
		text = "0"
	}
	return int64(maphash.String(hashSeed, text))
}

// hashValue hashes a value of type t, or an array of them.
func hashValue(t types.Type, v any) (hash int64) {
	switch x := v.(type) {
	case nil:
		return 0
	case []any:
		for _, e := range x {
			hash = hash*31 + hashValue(t, e) + 1
		}
		return hash
	case string:
		if t.Kind == types.JSONB {
			return hashJSON(jsontext.Of(x))
		}
		if t.Kind == types.Padded {
			x = strings.TrimRight(x, " ")
		}
		return hashPlain(x)
	}
	key, _ := types.AppendKey(nil, t, v) // a type without keys has one hash
	return hashPlain(key)
}

func hashJSON(v jsontext.Value) (hash int64) {
	switch v.Kind() {
	case jsontext.String:
		return int64(maphash.String(hashSeed, v.Unquote()))
	case jsontext.Number:
		return hashDigits(v.Text())
	case jsontext.Array:
		for _, e := range v.Members() {
			hash = hash*31 + hashJSON(e) + 1
		}
	case jsontext.Object:
		for name, e := range v.Members() {
			hash += hashPlain(hashJSON(name) + hashJSON(e))
		}
	default:
		return int64(maphash.String(hashSeed, v.Text()))
	}
	return hash
}
