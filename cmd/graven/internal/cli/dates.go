package cli

import (
	"time"

	"github.com/spf13/cobra"

	"graven/internal/format/record/retention"
)

// DatesFlags adds --since and --until to a command. [App.Dates] reads them.
func DatesFlags(cmd *cobra.Command) {
	cmd.Flags().String("since", "", "only what was written from this point on: a time, a date (its start in UTC) or an age (2h)")
	cmd.Flags().String("until", "", "only what was written up to this point: a time, a date (its end in UTC) or an age (2h)")
}

// Dates returns the range of the flags of [DatesFlags], in UTC. It includes both ends, and is open without the flags.
func (a *App) Dates(cmd *cobra.Command) (d retention.Dates, err error) {
	if err := RefuseEmpty(cmd, "since", "until"); err != nil {
		return d, err
	}
	p, err := ParsePeriod(cmd.Flag("since").Value.String(), cmd.Flag("until").Value.String(), a.Now)
	if err != nil {
		return d, err
	}
	if p.Since != nil {
		d.From = p.Since.UTC()
	}
	if p.Until != nil {
		d.Before = p.Until.Add(time.Nanosecond).UTC()
	}
	if d.Before.Year() > 9999 { // RFC 3339 cannot spell the end of 9999-12-31
		d.Before = time.Time{}
	}
	if d.From.Year() < 1 || d.From.Year() > 9999 || p.Until != nil && p.Until.UTC().Year() < 1 {
		return d, Usage("--since and --until must be in the years 1 to 9999")
	}
	return d, nil
}
