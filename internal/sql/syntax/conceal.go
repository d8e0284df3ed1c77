package syntax

import "strings"

// WithoutValues returns statements with a question mark for each string and number, and without comments. Names stay.
//
// Set failed if the statements did not run. Their author may then have misplaced quotes, so quoted names are replaced
// too. Of a text that cannot be parsed, only a leading key word stays.
func WithoutValues(text string, failed bool) string {
	var b strings.Builder
	var err error
	if failed {
		_, err = Parse(text)
	}
	for l := (&lexer{text: text}); err == nil; {
		last := l.at
		var t token
		if t, err = l.next(); t.kind == end && err == nil {
			return b.String()
		}
		if t.at > last && b.Len() > 0 {
			b.WriteByte(' ')
		}
		if err != nil || t.kind == literal || t.kind == number || t.kind == quoted && failed {
			b.WriteByte('?')
		} else {
			b.WriteString(text[t.at:l.at])
		}
	}
	switch t, _ := (&lexer{text: text}).next(); t.text {
	case "select", "insert", "update", "delete", "with", "copy", "create", "alter", "drop", "connect":
		return strings.ToUpper(t.text) + " ?"
	}
	return "?"
}
