package trust

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/ledger"
	"graven/internal/server/unrecorded"
)

// warnUnrecorded names the periods that a report does not cover. The time before recording began goes without saying,
// unless the report claims that there are no other reads.
func warnUnrecorded(ctx context.Context, a *cli.App, during cli.Period, claimsNone bool) {
	periods, err := target.UnrecordedPeriods(ctx, a, readLedgerName(a))
	if err != nil {
		a.Talk("warning: this report may leave out periods in which reads were not recorded: %s", cli.OneLine(err.Error()))
	}
	for _, p := range periods {
		switch {
		case !during.Overlaps(p.From, cmp.Or(p.To, time.Now())):
		case p.Cause != unrecorded.NotYetOn:
			a.Talk("warning: %s", cli.OneLine(p.Text))
		case claimsNone:
			a.Talk("note: %s", cli.OneLine(p.Text))
		}
	}
}

// endsBeforeKeys reports whether a period ended before the first key of a range was written.
func endsBeforeKeys(w target.View, q ledger.Query, p unrecorded.Period) bool {
	if p.To.IsZero() {
		return false
	}
	then, err := w.AtTime(p.To)
	if err != nil {
		return false
	}
	q.Deleted, q.Limit = true, 1
	for range then.List(q) { // after an error too, the period is shown
		return false
	}
	return true
}

// printUnrecorded makes the periods for which a report does not hold part of its result. CSV has no place for them but
// a cell, which it returns.
func printUnrecorded(a *cli.App, periods []unrecorded.Period) (cell string, err error) {
	var texts []string
	for _, p := range periods {
		if texts = append(texts, p.Text); !a.CSV() {
			err = errors.Join(err, a.Print(map[string]any{"unrecorded": p}, func(w io.Writer) { fmt.Fprintln(w, "unrecorded:", p.Text) }))
		}
	}
	return strings.Join(texts, "; "), err
}
