package ledger

import (
	"fmt"

	"graven/internal/format/notice"
)

// Did remembers, for Status, what the open put right.
func (l *Ledger) Did(format string, args ...any) {
	l.Notes.Recovered = append(l.Notes.Recovered, l.warn(format, args...))
}

// Note remembers, for Status, what the open met and left as it is.
func (l *Ledger) Note(format string, args ...any) { l.Notice(notice.Sprintf(format, args...)) }

// Notice is [Ledger.Note] for a note of a kind.
func (l *Ledger) Notice(n notice.Notice) {
	l.warn("%s", n)
	l.Notes.Found = notice.Add(l.Notes.Found, n) // the open before that of a reader may have it
}

func (l *Ledger) warn(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	l.Options.Logger.Warn("recovery", "vault", l.Name, "found", text)
	return text
}

// All returns what the open put right, and then what it left as it is.
func (n *Notes) All() []notice.Notice { return append(notice.Plain(n.Recovered), n.Found...) }
