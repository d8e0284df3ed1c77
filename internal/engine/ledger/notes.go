package ledger

import (
	"fmt"
	"slices"
)

// Did remembers, for Status, what the open put right.
func (l *Ledger) Did(format string, args ...any) {
	l.Notes.Recovered = append(l.Notes.Recovered, l.warn(format, args...))
}

// Note remembers, for Status, what the open met and left as it is.
func (l *Ledger) Note(format string, args ...any) {
	if text := l.warn(format, args...); !slices.Contains(l.Notes.Found, text) { // by the open before that of a reader
		l.Notes.Found = append(l.Notes.Found, text)
	}
}

func (l *Ledger) warn(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	l.Options.Logger.Warn("recovery", "vault", l.Name, "found", text)
	return text
}
