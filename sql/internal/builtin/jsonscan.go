package builtin

import (
	"iter"
	"strings"

	"graven/sql/types"
)

// The operators that take one part of a document pass over the others without decoding them. The text of a json or
// jsonb value was checked when it was read.

const jsonBlanks = " \t\r\n"

// jsonParts yields the elements of an array, or the names and values of an object in turn, as they are written.
func jsonParts(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		depth, from := 0, 1
		for i := 1; i < len(text); i++ {
			switch c := text[i]; {
			case c == '"':
				for i++; i < len(text) && text[i] != '"'; i++ {
					if text[i] == '\\' {
						i++
					}
				}
			case c == '{' || c == '[':
				depth++
			case c == '}' || c == ']':
				if depth--; depth >= 0 {
					break
				}
				fallthrough
			case depth == 0 && (c == ',' || c == ':'):
				if part := strings.Trim(text[from:i], jsonBlanks); part == "" || !yield(part) {
					return
				}
				from = i + 1
			}
		}
	}
}

// jsonMember returns the value of the last member of an object that has a name, or "".
func jsonMember(object, name string) (value string) {
	isName, matches := true, false
	for part := range jsonParts(object) {
		if isName {
			matches = jsonString(part) == name
		} else if matches {
			value = part
		}
		isName = !isName
	}
	return value
}

// jsonElement returns an element of an array, or "". A negative index counts from the end.
func jsonElement(array string, index int64) string {
	if index < 0 {
		for range jsonParts(array) {
			index++
		}
	}
	for part := range jsonParts(array) {
		if index == 0 {
			return part
		}
		index--
	}
	return ""
}

// jsonString decodes a string of JSON.
func jsonString(quoted string) string {
	if len(quoted) >= 2 && quoted[len(quoted)-1] == '"' && !strings.Contains(quoted, `\`) {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := types.ReadJSON(quoted).(string)
	return text
}

// JSONElements returns the texts of the elements of a JSON array.
func JSONElements(array string) (list []any) {
	for part := range jsonParts(array) {
		list = append(list, part)
	}
	return list
}
