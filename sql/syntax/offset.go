package syntax

// StatementOffset returns the byte of text at which list[i] begins, after any comments before it.
// The list must be what [Parse] returned for text.
func StatementOffset(text string, list []Parsed, i int) int {
	l := &lexer{text: text}
	for _, st := range list[:i] {
		l.skipSeparators()
		l.at += len(st.Text)
	}
	l.skipSeparators()
	return l.at
}

// skipSeparators passes over what may lie between two statements.
func (l *lexer) skipSeparators() {
	for l.skip() == nil && l.at < len(l.text) && l.text[l.at] == ';' {
		l.at++
	}
}
