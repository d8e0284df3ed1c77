package types

import (
	"slices"
	"strconv"
	"strings"

	"graven/sql/sqlstate"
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

// arrayReader takes the text of an array apart into strings.
type arrayReader struct {
	all, rest string
	size      int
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
	list, shape, err := r.list(1)
	if err != nil {
		return nil, err
	}
	if strings.Trim(r.rest, blanks) != "" || declared != nil && !slices.Equal(declared, shape) {
		return nil, r.malformed()
	}
	if list, err = MapArray(list, func(text any) (any, error) { return parse(t.Elem(), text.(string)) }); err != nil {
		return nil, err
	}
	return list, nil
}

// list reads what follows an opening brace.
func (r *arrayReader) list(depth int) (list []any, shape []int, err error) {
	if depth > MaxDimensions {
		return nil, nil, tooManyDimensions()
	}
	if depth == 1 && r.takes("}") {
		return nil, nil, nil
	}
	for {
		var v any
		var inner []int
		if r.takes("{") {
			v, inner, err = r.list(depth + 1)
			list, r.size = append(list, v), r.size+header
		} else if v, err = r.element(); err == nil {
			list, err = Append(list, v, &r.size)
		}
		if err != nil {
			return nil, nil, err
		}
		if len(list) > 1 && !slices.Equal(inner, shape) {
			return nil, nil, r.malformed()
		}
		if shape = inner; r.takes("}") {
			return list, append([]int{len(list)}, shape...), nil
		}
		if !r.takes(",") {
			return nil, nil, r.malformed()
		}
	}
}

// element reads a string or NULL.
func (r *arrayReader) element() (any, error) {
	quoted := r.takes(`"`)
	var text []byte
	kept, escaped := 0, false // kept excludes the blanks at the end
	for i := 0; i < len(r.rest); i++ {
		switch c := r.rest[i]; {
		case c == '\\' && i+1 < len(r.rest):
			i++
			text = append(text, r.rest[i])
			kept, escaped = len(text), true
		case quoted && c == '"':
			r.rest = r.rest[i+1:]
			return string(text), nil
		case !quoted && (c == ',' || c == '}') && kept > 0:
			if r.rest = r.rest[i:]; !escaped && strings.EqualFold(string(text[:kept]), "NULL") {
				return nil, nil
			}
			return string(text[:kept]), nil
		case !quoted && strings.IndexByte(`{}",`, c) >= 0:
			return nil, r.malformed()
		default:
			if text = append(text, c); strings.IndexByte(blanks, c) < 0 {
				kept = len(text)
			}
		}
	}
	return nil, r.malformed()
}
