package events

// This file finds the values of a field in valid JSON. It reads a byte once for each name in the field, however deeply arrays
// nest, and keeps only the members whose names begin the field.

import (
	"bytes"
	"slices"
)

// leadsTo reports whether a member's name is a field, or the part of it before a dot.
func leadsTo(name []byte, field string) bool {
	n := len(name)
	if n < len(field) && field[n] == '.' {
		field = field[:n]
	}
	return string(name) == field
}

// lastMembers appends the last member of each wanted name in the object at i, in their order, and returns the object's end.
func lastMembers(found []member, b []byte, i int, wanted func(name []byte) bool) (_ []member, end int) {
	for i = skipSpace(b, i+1); b[i] != '}'; i = skipComma(b, end) {
		name, start := readName(b, i, true)
		end = endOfValue(b, start, 0)
		if wanted(name) {
			found = slices.DeleteFunc(found, func(earlier member) bool { return bytes.Equal(earlier.name, name) })
			found = append(found, member{name, b[start:end]})
		}
	}
	return found, i + 1
}

// skipComma goes from the end of a value to the next member, or to the closing bracket.
func skipComma(b []byte, i int) int {
	i = skipSpace(b, i)
	if b[i] == ',' {
		return skipSpace(b, i+1)
	}
	return i
}

func visitMembers(members []member, field string, stop func([]byte) bool) bool {
	for i := range members {
		m := &members[i] // copying each member takes a tenth of a search
		if !leadsTo(m.name, field) || hasName(members[i+1:], m.name) {
			continue
		}
		if _, stopped := visitValue(m.value, 0, field[len(m.name):], stop); stopped {
			return true
		}
	}
	return false
}

func hasName(members []member, name []byte) bool {
	for i := range members {
		if bytes.Equal(members[i].name, name) {
			return true
		}
	}
	return false
}

// visitValue follows the rest of a field, which is empty or begins with a dot, into the value at i. Unless it is stopped, it
// returns the value's end.
func visitValue(b []byte, i int, rest string, stop func([]byte) bool) (end int, stopped bool) {
	switch {
	case b[i] == '[':
		for i = skipSpace(b, i+1); b[i] != ']'; i = skipComma(b, end) {
			if end, stopped = visitValue(b, i, rest, stop); stopped {
				return 0, true
			}
		}
		return i + 1, false
	case b[i] == '{' && rest != "":
		var few [4]member
		members, end := lastMembers(few[:0], b, i, func(name []byte) bool { return leadsTo(name, rest[1:]) })
		return end, visitMembers(members, rest[1:], stop)
	}
	end = endOfValue(b, i, 0)
	return end, rest == "" && stop(b[i:end])
}
