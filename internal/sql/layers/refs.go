package layers

import (
	"iter"
	"slices"
	"strings"
)

// Ref is a column reference of the form rN.name.
type Ref struct {
	Text     string
	Relation int // N
	at       int
}

// Refs yields the references in a text from left to right. It skips string literals.
func Refs(text string) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		for i := 0; i < len(text); {
			switch {
			case text[i] == '\'': // a doubled quote reads as two adjacent literals
				n := strings.IndexByte(text[i+1:], '\'')
				if n < 0 {
					return
				}
				i += n + 2
			case !inName(text[i]):
				i++
			default:
				start := i
				i = endOfName(text, i)
				n, ok := relation(text[start:i])
				if !ok || i+1 >= len(text) || text[i] != '.' || !inName(text[i+1]) {
					continue
				}
				i = endOfName(text, i+1)
				if !yield(Ref{text[start:i], n, start}) {
					return
				}
			}
		}
	}
}

// Rewrite replaces each reference in a text.
func Rewrite(text string, replace func(Ref) string) string {
	var out strings.Builder
	done := 0
	for r := range Refs(text) {
		if other := replace(r); other != r.Text {
			out.WriteString(text[done:r.at])
			out.WriteString(other)
			done = r.at + len(r.Text)
		}
	}
	if done == 0 {
		return text
	}
	out.WriteString(text[done:])
	return out.String()
}

// Uses reports whether a text refers to a relation with a number from first to last.
func Uses(text string, first, last int) bool {
	for r := range Refs(text) {
		if r.Relation >= first && r.Relation <= last {
			return true
		}
	}
	return false
}

// Mentions reports whether a text has a word outside its string literals.
func Mentions(text, word string) bool {
	for i, part := range strings.Split(text, "'") {
		if i%2 == 0 && slices.Contains(strings.FieldsFunc(part, func(c rune) bool { return c > 'z' || !inName(byte(c)) }), word) {
			return true
		}
	}
	return false
}

func inName(c byte) bool {
	return c|0x20 >= 'a' && c|0x20 <= 'z' || c >= '0' && c <= '9' || c == '_'
}

func endOfName(text string, i int) int {
	for i < len(text) && inName(text[i]) {
		i++
	}
	return i
}

func relation(name string) (n int, ok bool) {
	if len(name) < 2 || name[0] != 'r' {
		return 0, false
	}
	for _, c := range []byte(name[1:]) {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int(c-'0')
	}
	return n, true
}
