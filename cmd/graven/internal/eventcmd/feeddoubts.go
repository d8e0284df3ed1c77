package eventcmd

// This file says what a feed may lack.

import (
	"context"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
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

// warnOfAdoptions names each restore after which the number in --after was used again. The number does not tell from which
// history it is, so the reader must decide by the time.
func (f *feed) warnOfAdoptions(ctx context.Context, w target.View) error {
	var count uint64
	err := f.ask(ctx, func() (err error) {
		count, err = target.CountAdoptions(ctx, w, f.search.Stream)
		return err
	})
	if err != nil {
		return err
	}
	after := f.reached.record
	for epoch := range count {
		adoption, err := target.FindAdoption(w, epoch)
		if err != nil {
			f.app.Talk("warning: the vault was restored and adopted. If position %d is from before that, it may SKIP events. To learn the safe "+
				"position, repeat this command with a grant for the whole vault, or use --after 0 (%s)", after, cli.OneLine(err.Error()))
			break
		}
		if adoption.Last >= after {
			break
		}
		f.app.Talk("warning: the vault was restored up to record %d, and adopted at %s. If position %d is from before that time, it belongs to "+
			"lost records and may SKIP events; the safe position is --after %d", adoption.Last, adoption.Time.UTC().Format(time.RFC3339), after, adoption.Last)
	}
	return nil
}

// ask reads once, or with --follow until the server answers.
func (f *feed) ask(ctx context.Context, read func() error) error {
	if f.follows {
		return f.patience.do(ctx, read)
	}
	return read()
}
