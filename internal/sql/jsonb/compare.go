package jsonb

import (
	"cmp"
	"context"
	"strings"

	"graven/internal/util/jsontext"
)

// Compare orders documents as PostgreSQL does: null, strings, numbers, booleans, arrays, objects; then by how many parts they
// have, and then by these. At the top, an empty array is less than any scalar.
func Compare(a, b string) int {
	switch {
	case a == b:
		return 0
	case a == "[]":
		return -1
	case b == "[]":
		return 1
	}
	return compare(jsontext.Of(a), jsontext.Of(b))
}

func compare(a, b jsontext.Value) int {
	switch kind := a.Kind(); {
	case kind != b.Kind():
		return cmp.Compare(kind, b.Kind())
	case kind == jsontext.String:
		return strings.Compare(a.Unquote(), b.Unquote())
	case kind == jsontext.Number:
		return compareNumbers(a.Text(), b.Text())
	case kind < jsontext.Array:
		return strings.Compare(a.Text(), b.Text())
	}
	order := cmp.Compare(a.Len(), b.Len())
	for a, b = a.First(), b.First(); order == 0 && a.Kind() != jsontext.None; a, b = a.Next(), b.Next() {
		order = compare(a, b)
	}
	return order
}

func compareNumbers(a, b string) int {
	switch {
	case a[0] == '-' && b[0] == '-':
		a, b = b[1:], a[1:]
	case a[0] == '-', b[0] == '-':
		return cmp.Compare(a[0], b[0]) // the sign precedes the digits
	}
	wholeA, fractionA, _ := strings.Cut(a, ".")
	wholeB, fractionB, _ := strings.Cut(b, ".")
	return cmp.Or(CompareNames(wholeA, wholeB), strings.Compare(strings.TrimRight(fractionA, "0"), strings.TrimRight(fractionB, "0")))
}

// Contains reports whether all of b is in a. At the top, an array contains a scalar that is one of its elements. Two arrays take
// the product of their lengths, so it ends with the error of ctx.
func Contains(ctx context.Context, a, b string) (bool, error) {
	x, y := jsontext.Of(a), jsontext.Of(b)
	if x.Kind() == jsontext.Array && y.Kind() < jsontext.Array {
		return hasElement(ctx, x, y), ctx.Err()
	}
	return contains(ctx, x, y), ctx.Err()
}

func contains(ctx context.Context, a, b jsontext.Value) bool {
	switch kind := a.Kind(); {
	case kind != b.Kind():
		return false
	case kind == jsontext.Number:
		return compareNumbers(a.Text(), b.Text()) == 0
	case kind == jsontext.Object:
		return hasMembers(ctx, a, b)
	case kind != jsontext.Array:
		return a.Text() == b.Text()
	}
	for _, wanted := range b.Members() {
		if !hasElement(ctx, a, wanted) {
			return false
		}
	}
	return true
}

func hasElement(ctx context.Context, array, wanted jsontext.Value) bool {
	for e := array.First(); e.Kind() != jsontext.None && ctx.Err() == nil; e = e.Next() {
		if contains(ctx, e, wanted) {
			return true
		}
	}
	return false
}

// hasMembers reads each object once, because their names have the same order.
func hasMembers(ctx context.Context, a, b jsontext.Value) bool {
	name := a.First()
	for wanted, value := range b.Members() {
		for name.Kind() != jsontext.None && name.Text() != wanted.Text() {
			name = name.Next().Next()
		}
		if !contains(ctx, name.Next(), value) {
			return false
		}
	}
	return true
}
