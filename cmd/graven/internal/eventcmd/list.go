package eventcmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/record/events"
)

func listCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the event streams and their settings",
		Long: "List the event streams, each with its time field, its field for the data subject, and its class. Its other\n" +
			"settings and the time at which events last arrived go to standard error, or are fields with -o json.",
		Example:     "  graven events list",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			out := a.Listing("name", "time", "subject", "class").
				Titled("STREAM", "TIME FIELD", "SUBJECT FIELD", "CLASS", "LAST ARRIVAL (UTC)", "RULES")
			return out.End(target.WithLedger(cmd.Context(), a, true, func(v target.Ledger) error {
				streams, err := target.Streams(cmd.Context(), v)
				if err == nil {
					a.Unverified("the list of streams")
				}
				for i := 0; err == nil && i < len(streams); i++ {
					err = printActivity(out, &streams[i])
				}
				return err
			}))
		},
	}
}

// printActivity keeps standard output at one line for each stream, which scripts rely on.
func printActivity(out *cli.Listing, s *events.Activity) error {
	if out.Table != nil {
		return out.Table.Add(s.Name, cmp.Or(s.TimeField, "(automatic)"), s.SubjectField, s.Class, s.LastArrival, describeRules(&s.Stream))
	}
	return out.Print(s, func(w io.Writer) {
		fmt.Fprintln(w, describe(&s.Stream))
		if rules := describeRules(&s.Stream); rules != "" {
			out.App.Talk("  %s: %s", cli.OneLine(s.Name), cli.OneLine(rules))
		}
		if !s.LastArrival.IsZero() {
			out.App.Talk("  %s: last arrival %s", cli.OneLine(s.Name), cli.FormatTime(s.LastArrival))
		}
	}, s.Name, s.TimeField, s.SubjectField, s.Class)
}
