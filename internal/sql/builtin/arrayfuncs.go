package builtin

import (
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

const badSubscript = "2202E"

// lengthIn is the length of an array in a dimension, counted from 1. It is 0 if the array lacks that dimension.
func lengthIn(list []any, dimension int64) int64 {
	if lengths := types.Dimensions(list); dimension >= 1 && dimension <= int64(len(lengths)) {
		return int64(lengths[dimension-1])
	}
	return 0
}

// arraySizes adds the functions that take arrays of any type.
func arraySizes(m Registry) {
	add := func(name, args, ret string, do func(list []any, a []any) (any, error)) {
		m.Add(name, args, ret, nil).Do = func(_ *Env, a []any) (any, error) { return do(a[0].([]any), a) }
	}
	for _, name := range []string{"array_length", "array_upper", "array_lower"} {
		add(name, "any[] integer", "integer", func(list, a []any) (any, error) {
			switch n := lengthIn(list, a[1].(int64)); {
			case n == 0:
				return nil, nil
			case name == "array_lower":
				return int64(1), nil
			default:
				return n, nil
			}
		})
	}
	add("array_ndims", "any[]", "integer", func(list, _ []any) (any, error) {
		if len(list) == 0 {
			return nil, nil
		}
		return int64(len(types.Dimensions(list))), nil
	})
	add("array_dims", "any[]", "text", func(list, _ []any) (any, error) {
		if len(list) == 0 {
			return nil, nil
		}
		text := ""
		for _, n := range types.Dimensions(list) {
			text += "[1:" + strconv.Itoa(n) + "]"
		}
		return text, nil
	})
	add("cardinality", "any[]", "integer", func(list, _ []any) (any, error) { return int64(len(types.Elements(list))), nil })
	add("trim_array", "any[] integer", "any[]", func(list, a []any) (any, error) {
		n := a[1].(int64)
		if n < 0 || n > int64(len(list)) {
			return nil, sqlstate.New(badSubscript, "number of elements to trim must be between 0 and %d", len(list))
		}
		return list[:len(list)-int(n)], nil
	})
}

// vectorFunctions adds the functions that return a subscript for int2vector and oidvector, whose subscripts begin with 0.
func vectorFunctions(m Registry) {
	for _, t := range []types.Type{types.Int2Vector, types.OIDVector} {
		own := Registry{}
		arraySizes(own)
		ArrayFunctions(own, t.Plain().Elem())
		for _, name := range []string{"array_lower", "array_upper", "array_position"} {
			f, ordinary := own[name][0], own[name][0].Do
			f.Args[0], f.Do = t, func(e *Env, a []any) (any, error) {
				v, err := ordinary(e, a)
				if n, ok := v.(int64); ok {
					return n - 1, nil
				}
				return v, err
			}
			m[name] = append(m[name], f)
		}
	}
}

func listOf(v any) []any {
	list, _ := v.([]any)
	return list
}

// Concatenate is || of two arrays, either of which may be NULL. An array with one dimension less becomes an element of the other.
func Concatenate(_ *Env, a []any) (any, error) {
	x, y := listOf(a[0]), listOf(a[1])
	switch {
	case a[1] == nil || len(y) == 0 && a[0] != nil:
		return a[0], nil
	case len(x) == 0:
		return y, nil
	}
	switch left, right := types.Dimensions(x), types.Dimensions(y); {
	case slices.Equal(left[1:], right):
		y = []any{y}
	case slices.Equal(left, right[1:]):
		x = []any{x}
	case !slices.Equal(left[1:], right[1:]):
		return nil, sqlstate.New(badSubscript, "cannot concatenate incompatible arrays")
	}
	if err := Short(16 * (len(types.Elements(x)) + len(types.Elements(y)))); err != nil {
		return nil, err
	}
	return slices.Concat(x, y), nil
}

// AppendElement is array || element, either of which may be NULL.
func AppendElement(e *Env, a []any) (any, error) {
	if types.IsNested(listOf(a[0])) {
		return nil, sqlstate.New("22000", "argument must be empty or one-dimensional array")
	}
	return Concatenate(e, []any{a[0], a[1:2]})
}

// PrependElement is element || array, either of which may be NULL.
func PrependElement(e *Env, a []any) (any, error) {
	if types.IsNested(listOf(a[1])) {
		return nil, sqlstate.New("22000", "argument must be empty or one-dimensional array")
	}
	return Concatenate(e, []any{[]any{a[0]}, a[1]})
}

// Stack is ARRAY[…] of arrays, which must have one shape.
func Stack(_ *Env, a []any) (any, error) {
	shape := types.Dimensions(listOf(a[0]))
	switch {
	case slices.ContainsFunc(a, func(v any) bool { return !slices.Equal(types.Dimensions(listOf(v)), shape) }):
		return nil, sqlstate.New(badSubscript, "multidimensional arrays must have array expressions with matching dimensions")
	case len(shape) == 0:
		return []any{}, nil
	case len(shape) >= types.MaxDimensions:
		return nil, tooManyDimensions()
	}
	return slices.Clone(a), nil
}

func tooManyDimensions() error {
	return sqlstate.New(sqlstate.LimitExceeded, "number of array dimensions exceeds the maximum allowed (%d)", types.MaxDimensions)
}

// Slice cuts an array. bounds has the first and the last subscript for each of the leading dimensions.
func Slice(list []any, bounds []int64) []any {
	if len(bounds) == 0 {
		return list
	}
	low, high := max(bounds[0]-1, 0), min(bounds[1], int64(len(list)))
	if low >= high || len(bounds) > 2 && !types.IsNested(list) {
		return []any{}
	}
	if list = list[low:high]; len(bounds) == 2 {
		return list
	}
	out := make([]any, len(list))
	for i, inner := range list {
		part := Slice(inner.([]any), bounds[2:])
		if len(part) == 0 {
			return part
		}
		out[i] = part
	}
	return out
}

// ArrayFunctions adds the functions that change and search arrays of one element type. They find NULL, too.
func ArrayFunctions(m Registry, t types.Type) {
	list, number, text := types.ArrayOf(t), types.Of(types.Int4), types.Of(types.Text)
	add := func(name string, ret types.Type, do Function, args ...types.Type) {
		m[name] = append(m[name], &Overload{Args: args, AsText: make([]bool, len(args)), Ret: ret, Do: do, Lenient: true, Stable: name == "array_to_string"})
	}
	same := func(a, b any) bool {
		if a == nil || b == nil {
			return a == nil && b == nil
		}
		return pgfmt.Order(t, a, b) == 0
	}
	joined := func(e *Env, a []any) (any, error) { return joinElements(e, t, a) }
	add("array_to_string", text, joined, list, text)
	add("array_to_string", text, joined, list, text, text)
	add("array_fill", list, fill, t, types.ArrayOf(number))
	add("array_append", list, AppendElement, list, t)
	add("array_prepend", list, PrependElement, t, list)
	add("array_cat", list, Concatenate, list, list)
	add("array_remove", list, flatOnly("array_remove", func(_ *Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		return slices.DeleteFunc(slices.Clone(a[0].([]any)), func(v any) bool { return same(v, a[1]) }), nil
	}), list, t)
	var replace Function
	replace = func(e *Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		out := slices.Clone(a[0].([]any))
		for i, v := range out {
			if _, nested := v.([]any); nested {
				out[i], _ = replace(e, []any{v, a[1], a[2]}) // it never fails
			} else if same(v, a[1]) {
				out[i] = a[2]
			}
		}
		return out, nil
	}
	add("array_replace", list, replace, list, t, t)
	position := flatOnly("array_position", func(_ *Env, a []any) (any, error) {
		from := int64(1)
		if len(a) > 2 {
			if a[2] == nil {
				return nil, sqlstate.New(sqlstate.NullNotAllowed, "initial position must not be null")
			}
			from = a[2].(int64)
		}
		for i, v := range listOf(a[0]) {
			if int64(i+1) >= from && same(v, a[1]) {
				return int64(i + 1), nil
			}
		}
		return nil, nil
	})
	add("array_position", number, position, list, t)
	add("array_position", number, position, list, t, number)
	add("array_positions", types.ArrayOf(number), flatOnly("array_positions", func(_ *Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		found := []any{}
		for i, v := range a[0].([]any) {
			if same(v, a[1]) {
				found = append(found, int64(i+1))
			}
		}
		return found, nil
	}), list, t)
}

// joinElements is array_to_string.
func joinElements(e *Env, t types.Type, a []any) (any, error) {
	if a[0] == nil || a[1] == nil {
		return nil, nil
	}
	var parts []string
	size := 0
	for _, v := range types.Elements(a[0].([]any)) {
		switch {
		case v != nil:
			named, err := e.WithNames(t, v)
			if err != nil {
				return nil, err
			}
			parts = append(parts, e.Format(t, named))
		case len(a) > 2 && a[2] != nil:
			parts = append(parts, a[2].(string))
		default:
			continue
		}
		size += len(parts[len(parts)-1]) + len(a[1].(string))
		if err := Short(size); err != nil {
			return nil, err
		}
	}
	return strings.Join(parts, a[1].(string)), nil
}

// fill is array_fill.
func fill(_ *Env, a []any) (any, error) {
	lengths := listOf(a[1])
	switch {
	case a[1] == nil || slices.Contains(lengths, nil):
		return nil, sqlstate.New(sqlstate.NullNotAllowed, "dimension array or low bound array cannot be null")
	case types.IsNested(lengths):
		return nil, sqlstate.New(badSubscript, "wrong number of array subscripts")
	case len(lengths) > types.MaxDimensions:
		return nil, tooManyDimensions()
	case len(lengths) == 0 || slices.Contains(lengths, any(int64(0))):
		return []any{}, nil
	}
	v, total := a[0], int64(1)
	for _, n := range slices.Backward(lengths) {
		if total *= n.(int64); total < 0 || total > MaxValue/16 {
			return nil, sqlstate.New(sqlstate.LimitExceeded, "an array cannot have %d elements", total)
		}
		v = slices.Repeat([]any{v}, int(n.(int64)))
	}
	return v, nil
}
