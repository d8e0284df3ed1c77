package trust

import (
	"cmp"
	"context"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/service/unrecorded"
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
