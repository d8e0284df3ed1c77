// Package jsontext reads valid JSON in place. It builds no tree, so the cost of a document follows its length and not the
// number of its parts, at any depth.
//
//	for name, value := range jsontext.Of(`{"a": [1, 2]}`).Members() {
//		fmt.Println(name.Unquote(), value.Len())
//	}
//
// The caller checks the text first, for example with [encoding/json.Valid]. It must be shorter than 2 GiB. The values of one
// document are for one goroutine at a time.
//
// [Count] bounds the size of JSON before encoding/json decodes it.
//
// Verifiers of SQL rows import this package, so it uses only the standard library.
package jsontext

import (
	"iter"
	"strings"
)

// Kind is the type of a value. The kinds ascend in the order in which PostgreSQL sorts them.
type Kind int

// The kinds. None is that of the zero [Value].
const (
	None Kind = iota
	Null
	String
	Number
	Bool
	Array
	Object
)

// String returns the usual name of the kind, such as "boolean".
func (k Kind) String() string {
	return [...]string{"", "null", "string", "number", "boolean", "array", "object"}[k]
}

// Value is a part of a document. The zero value stands for a part that does not exist.
type Value struct {
	doc               *document
	start, end, depth int32
}

// Of returns the value that a text is, without the white space around it.
func Of(text string) Value {
	text = strings.Trim(text, " \t\r\n")
	return Value{doc: &document{text: text}, end: int32(len(text))}
}

// Text returns the value as it is written.
func (v Value) Text() string {
	if v.doc == nil {
		return ""
	}
	return v.doc.text[v.start:v.end]
}

// Replaced returns the whole document, with another text in place of v.
func (v Value) Replaced(text string) string { return v.doc.text[:v.start] + text + v.doc.text[v.end:] }

// Depth returns the number of arrays and objects around v.
func (v Value) Depth() int { return int(v.depth) }

// Kind returns the type of v.
func (v Value) Kind() Kind {
	if v.start == v.end {
		return None
	}
	switch v.doc.text[v.start] {
	case 'n':
		return Null
	case '"':
		return String
	case 't', 'f':
		return Bool
	case '[':
		return Array
	case '{':
		return Object
	}
	return Number
}

// Unquote returns the content of a string.
func (v Value) Unquote() string {
	text := v.Text()
	if strings.IndexByte(text, '\\') < 0 {
		return strings.Trim(text, `"`)
	}
	return string(AppendUnquoted(make([]byte, 0, len(text)), []byte(text)))
}

// First returns the first element of an array, or the name of an object's first member.
func (v Value) First() Value {
	if v.Kind() < Array {
		return Value{}
	}
	return v.doc.valueAt(int(v.start)+1, v.depth+1)
}

// Next returns what follows v in its array or object. In an object, names and values take turns.
func (v Value) Next() Value {
	if v.doc == nil {
		return v
	}
	return v.doc.valueAt(int(v.end), v.depth)
}

// Members yields the names and values of an object, or the elements of an array with zero names.
func (v Value) Members() iter.Seq2[Value, Value] {
	return func(yield func(name, value Value) bool) {
		named := v.Kind() == Object
		for part := v.First(); part.doc != nil; part = part.Next() {
			var name Value
			if named {
				name, part = part, part.Next()
			}
			if !yield(name, part) {
				return
			}
		}
	}
}

// Len counts the members of an object, or the elements of an array.
func (v Value) Len() (n int) {
	for range v.Members() {
		n++
	}
	return n
}

// Member returns the value of an object's last member with a name.
func (v Value) Member(name string) (last Value) {
	if v.Kind() != Object {
		return Value{}
	}
	for other, value := range v.Members() {
		if other.Unquote() == name {
			last = value
		}
	}
	return last
}

// Element returns an element of an array. A negative index counts from the end.
func (v Value) Element(index int64) Value {
	if index < 0 {
		index += int64(v.Len())
	}
	if v.Kind() != Array || index < 0 {
		return Value{}
	}
	element := v.First()
	for ; index > 0 && element.doc != nil; index-- {
		element = element.Next()
	}
	return element
}
