package eventcmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/record/events"
)

func listCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the event streams and their settings",
		Long: "List the event streams, each with its time field, its field for the data subject, its class, and the time\n" +
			"at which events last arrived.",
		Example:     "  graven events list",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			out := a.Listing("name", "time", "subject", "class", "last_arrival")
			return out.End(target.WithLedger(cmd.Context(), a, true, func(v target.Ledger) error {
				streams, err := target.Streams(cmd.Context(), v)
				if err == nil && a.Conf.Server != "" {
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

func printActivity(out *cli.Listing, s *events.Activity) error {
	var arrival string
	if !s.LastArrival.IsZero() {
		arrival = cli.FormatTime(s.LastArrival)
	}
	return out.Print(s, func(w io.Writer) {
		fmt.Fprintln(w, describe(&s.Stream))
		if rules := describeRules(&s.Stream); rules != "" {
			fmt.Fprintln(w, " ", cli.OneLine(rules))
		}
		if arrival != "" {
			fmt.Fprintln(w, "  last arrival", arrival)
		}
	}, s.Name, s.TimeField, s.SubjectField, s.Class, arrival)
}
