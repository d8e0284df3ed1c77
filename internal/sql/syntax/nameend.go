package syntax

// NameEnd returns the offset after the token that begins at an offset of a text. If that token begins a qualified
// name, it returns the end of the whole name.
func NameEnd(text string, at int) int {
	_, end := lastNamePart(text, at)
	return end
}

// LastNamePart returns the offset of the last part of the qualified name that begins at an offset of a text.
func LastNamePart(text string, at int) int {
	start, _ := lastNamePart(text, at)
	return start
}

func lastNamePart(text string, at int) (from, to int) {
	l := &lexer{text: text, at: at}
	for {
		part, err := l.next()
		if err != nil {
			return at, len(text)
		}
		last := l.at
		if t, err := l.next(); err != nil || t.kind != punctuation || t.text != "." {
			return part.at, last
		}
	}
}
