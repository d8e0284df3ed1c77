package syntax

import "strings"

// ReplaceLiterals returns a text in which some string literals have other contents. contents has these by the
// offsets of the literals, which count from base bytes before the start of the text.
func ReplaceLiterals(text string, contents map[int]string, base int) string {
	return replaceLiterals(text, contents, base, "")
}

// CastLiterals is [ReplaceLiterals], and casts each replaced literal to a type.
func CastLiterals(text string, contents map[int]string, base int, typeName string) string {
	return replaceLiterals(text, contents, base, "::"+typeName)
}

func replaceLiterals(text string, contents map[int]string, base int, suffix string) string {
	var b strings.Builder
	copied := 0
	for l := (&lexer{text: text}); ; {
		t, err := l.next()
		if err != nil || t.kind == end {
			return b.String() + text[copied:]
		}
		if content, ok := contents[t.at+base]; ok && t.kind == literal {
			b.WriteString(text[copied:t.at] + "'" + strings.ReplaceAll(content, "'", "''") + "'" + suffix)
			copied = l.at
		}
	}
}
