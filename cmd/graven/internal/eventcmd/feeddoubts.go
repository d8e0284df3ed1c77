package eventcmd

// This file says what a feed may lack.

import (
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
)

// doubts is what a feed could not see up to a record.
type doubts struct {
	record, untimed uint64
	sentences       []string
}

// doubtLog keeps the notes about doubts few, however long a feed runs.
type doubtLog struct{ now, said doubts }

// update reports whether a note is due: for a further kind of doubt, or because the untimed events have doubled.
func (d *doubtLog) update(now doubts) (due bool) {
	further := len(now.sentences) > len(d.now.sentences)
	d.now = now
	return further || now.untimed >= max(2*d.said.untimed, 1)
}

// say prints the doubts unless they are unchanged.
func (d *doubtLog) say(a *cli.App) {
	if len(d.now.sentences) > 0 && !slices.Equal(d.now.sentences, d.said.sentences) {
		a.Talk("note: up to record %d: %s", d.now.record, cli.OneLine(strings.Join(d.now.sentences, " ")))
	}
	d.said = d.now
}
