package appendonly

import (
	"math"
	"strconv"
	"strings"
)

// unbounded stands for a length, precision or scale that a type does not state.
const unbounded = math.MaxInt

// columnType is a type name such as "timestamp(3) with time zone[]", taken apart.
type columnType struct {
	name        string // without the modifiers and brackets
	size, scale int
	array       bool
}

func parseType(text string) (t columnType, ok bool) {
	t.size, t.scale = unbounded, unbounded
	t.name, t.array = strings.CutSuffix(text, "[]")
	before, rest, has := strings.Cut(t.name, "(")
	if !has {
		return t, true
	}
	modifiers, after, closed := strings.Cut(rest, ")")
	size, scale, two := strings.Cut(modifiers, ",")
	if !two {
		scale = "0"
	}
	var sizeErr, scaleErr error
	t.name = before + after
	t.size, sizeErr = strconv.Atoi(size)
	t.scale, scaleErr = strconv.Atoi(scale)
	return t, closed && sizeErr == nil && scaleErr == nil
}

// integerDigits returns how many digits a value of an integer type can have, or 0 for any other type.
func integerDigits(name string) int {
	return map[string]int{"smallint": 5, "integer": 10, "bigint": 19}[name]
}

// Widens reports whether every stored value of the type from is also a value of the type to, with the same
// text. Both are type names as a definition has them. inKey says that the column is part of the primary key,
// so the values must also be spelled the same in keys.
func Widens(from, to string, inKey bool) bool {
	if from == to {
		return true
	}
	a, okFrom := parseType(from)
	b, okTo := parseType(to)
	if !okFrom || !okTo || a.array != b.array {
		return false
	}
	digits := integerDigits(a.name)
	switch {
	case digits > 0 && b.name == "numeric":
		return !inKey && (b.size == unbounded || b.size >= digits && b.scale == 0)
	case digits > 0:
		return b.size == unbounded && integerDigits(b.name) >= digits
	}
	switch a.name {
	case "text", "character varying":
		return (b.name == "text" && b.size == unbounded || b.name == "character varying") && b.size >= a.size
	case "numeric":
		return b.name == a.name && (b.size == unbounded || b.size >= a.size && b.scale == a.scale)
	case "time without time zone", "timestamp without time zone", "timestamp with time zone":
		const finest = 6
		return b.name == a.name && b.size >= min(a.size, finest)
	}
	return false
}
