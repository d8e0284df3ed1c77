package reads

import (
	"errors"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/sql/syntax"
)

// Encrypts reports whether a vault has an encrypted class. Its events about SQL must then be concealed, because the read
// ledger can erase nothing. If the answer cannot be read, it is true.
func Encrypts(w *ledger.View) bool {
	_, err := w.In(record.SpaceSystem).Get([]byte(retain.PseudonymKey))
	return !errors.Is(err, base.ErrNotFound)
}

// Conceal makes statements of SQL the event's query, without their literals, comments and parameters. It also withholds
// the hash of the answer, which would confirm a guess of its rows. Set Outcome first.
func (e *Event) Conceal(answer *Items, statements ...string) {
	concealed := make([]string, len(statements))
	for i, text := range statements {
		text, _, _ = strings.Cut(text, "\n$1 = ") // the values of parameters follow, and are not escaped
		concealed[i] = syntax.WithoutValues(text, e.Outcome != "")
	}
	e.Query, answer.withheld = strings.Join(concealed, "\n"), true
}
