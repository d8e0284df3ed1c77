// Package slicex has what package slices lacks.
package slicex

// Map converts the elements of a list, in order. The result is never nil, so that it is a list in JSON too.
func Map[From, To any](list []From, convert func(From) To) []To {
	out := make([]To, len(list))
	for i, item := range list {
		out[i] = convert(item)
	}
	return out
}
