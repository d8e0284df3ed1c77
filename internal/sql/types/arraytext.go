package types

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/jsonb"
	"graven/internal/sql/sqlstate"
)

// MaxDimensions is how many dimensions an array can have. An array of several is a list of arrays of the same shape.
const MaxDimensions = 6

// Dimensions returns the length of an array in each dimension. An empty array has no dimensions.
func Dimensions(list []any) (lengths []int) {
	for len(list) > 0 {
		lengths = append(lengths, len(list))
		list, _ = list[0].([]any)
	}
	return lengths
}

// IsNested reports whether an array has more than one dimension.
func IsNested(list []any) bool {
	if len(list) == 0 {
		return false
	}
	_, nested := list[0].([]any)
	return nested
}

// Elements returns the elements of an array of any number of dimensions, in order. The result may share memory with list.
func Elements(list []any) []any {
	if !IsNested(list) {
		return list
	}
	var all []any
	for _, inner := range list {
		all = append(all, Elements(inner.([]any))...)
	}
	return all
}

// MapArray returns an array of the same shape in which change has replaced each element that is not NULL.
func MapArray(list []any, change func(v any) (any, error)) ([]any, error) {
	size := 0
	var walk func(list []any) ([]any, error)
	walk = func(list []any) (out []any, err error) {
		out = make([]any, 0, len(list))
		for _, v := range list {
			if inner, nested := v.([]any); nested {
				v, err = walk(inner)
				out = append(out, v)
			} else {
				if v != nil {
					v, err = change(v)
				}
				if err == nil {
					out, err = Append(out, v, &size)
				}
			}
			if err != nil {
				return nil, err
			}
		}
		return out, nil
	}
	return walk(list)
}

// CompareArrays orders two arrays by their elements, among which NULL is the greatest, and then by their shapes.
func CompareArrays(a, b []any, compare func(x, y any) int) int {
	c := slices.CompareFunc(Elements(a), Elements(b), func(x, y any) int {
		if x == nil || y == nil {
			return boolInt(x == nil) - boolInt(y == nil)
		}
		return compare(x, y)
	})
	if c != 0 || !IsNested(a) && !IsNested(b) {
		return c
	}
	x, y := Dimensions(a), Dimensions(b)
	if len(x) != len(y) {
		return len(x) - len(y)
	}
	return slices.Compare(x, y)
}

func tooManyDimensions() error {
	return sqlstate.New(sqlstate.LimitExceeded, "number of array dimensions exceeds the maximum allowed (%d)", MaxDimensions)
}

func otherLowerBound() error {
	return sqlstate.New(sqlstate.FeatureNotSupported, "an array with a lower bound other than 1 is not supported")
}

// blanks may surround an element of an array, and mean nothing.
const blanks = " \t\n\r\v\f"

// arrayReader takes the text of an array apart. A first pass checks its shape, so that the second allocates only the result.
type arrayReader struct {
	all, rest string
	size      int    // of the array so far, in memory
	text      []byte // of the last element
}

func (r *arrayReader) malformed() error {
	return sqlstate.New(sqlstate.BadText, "malformed array literal: %.60q", r.all)
}

// takes skips blanks, and then the character if it comes next.
func (r *arrayReader) takes(c string) (found bool) {
	r.rest, found = strings.CutPrefix(strings.TrimLeft(r.rest, blanks), c)
	return found
}

// ParseArray reads the text of an array, and calls parse for the text of each element.
func ParseArray(t Type, s string, parse func(t Type, s string) (any, error)) (any, error) {
	r := arrayReader{all: s, rest: s}
	var declared []int
	for r.takes("[") { // [1:2]={a,b}
		bounds, rest, _ := strings.Cut(r.rest, "]")
		low, high, both := strings.Cut(bounds, ":")
		if !both {
			low, high = "1", low
		}
		first, err1 := strconv.Atoi(low)
		last, err2 := strconv.Atoi(high)
		if err1 != nil || err2 != nil {
			return nil, r.malformed()
		}
		if first != 1 {
			return nil, otherLowerBound()
		}
		r.rest, declared = rest, append(declared, last)
	}
	if declared != nil && !r.takes("=") || !r.takes("{") {
		return nil, r.malformed()
	}
	start := r.rest
	shape, err := r.shape(1)
	if err != nil {
		return nil, err
	}
	if strings.Trim(r.rest, blanks) != "" || declared != nil && !slices.Equal(declared, shape) {
		return nil, r.malformed()
	}
	if shape == nil {
		return []any{}, nil
	}
	r.rest, r.size = start, 0
	return r.build(shape, func(text string) (any, error) { return parse(t.Elem(), text) })
}

// shape checks what follows an opening brace, and returns its length in each dimension.
func (r *arrayReader) shape(depth int) (shape []int, err error) {
	if depth > MaxDimensions {
		return nil, tooManyDimensions()
	}
	if depth == 1 && r.takes("}") {
		return nil, nil
	}
	for n := 1; ; n++ {
		var inner []int
		if r.takes("{") {
			inner, err = r.shape(depth + 1)
		} else {
			_, err = r.element()
		}
		r.size += header
		switch {
		case err != nil:
			return nil, err
		case r.size > maxArray:
			return nil, arrayTooLarge()
		case n > 1 && !slices.Equal(inner, shape):
			return nil, r.malformed()
		case r.takes("}"):
			return append([]int{n}, inner...), nil
		case !r.takes(","):
			return nil, r.malformed()
		}
		shape = inner
	}
}

// build converts what follows an opening brace, which is known to have the shape.
func (r *arrayReader) build(shape []int, parse func(text string) (any, error)) (_ any, err error) {
	list := make([]any, shape[0])
	for i := range list {
		if r.takes("{") {
			list[i], err = r.build(shape[1:], parse)
		} else {
			list[i], err = r.value(parse)
		}
		if err != nil {
			return nil, err
		}
		r.takes(",")
	}
	r.takes("}")
	return list, nil
}

// value converts the next element.
func (r *arrayReader) value(parse func(text string) (any, error)) (v any, err error) {
	null, err := r.element()
	if err == nil && !null {
		v, err = parse(string(r.text))
	}
	r.size += header + Size(v)
	if r.size > maxArray {
		return nil, arrayTooLarge()
	}
	if err != nil {
		return nil, err
	}
	return v, jsonb.CheckGrowth(r.size, len(r.all)-len(r.rest))
}

// element reads NULL, or a string into r.text.
func (r *arrayReader) element() (null bool, err error) {
	quoted := r.takes(`"`)
	text := r.text[:0]
	kept, escaped := 0, false // kept excludes the blanks at the end
	for i := 0; i < len(r.rest); i++ {
		switch c := r.rest[i]; {
		case c == '\\' && i+1 < len(r.rest):
			i++
			text = append(text, r.rest[i])
			kept, escaped = len(text), true
		case quoted && c == '"':
			r.rest, r.text = r.rest[i+1:], text
			return false, nil
		case !quoted && (c == ',' || c == '}') && kept > 0:
			r.rest, r.text = r.rest[i:], text[:kept]
			return !escaped && bytes.EqualFold(r.text, []byte("NULL")), nil
		case !quoted && strings.IndexByte(`{}",`, c) >= 0:
			return false, r.malformed()
		default:
			if text = append(text, c); strings.IndexByte(blanks, c) < 0 {
				kept = len(text)
			}
		}
	}
	return false, r.malformed()
}
