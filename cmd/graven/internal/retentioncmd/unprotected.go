package retentioncmd

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/record/retention"
	"graven/internal/util/progress"
)

func coverageCommand(a *cli.App) *cobra.Command {
	var prefix string
	cmd := &cobra.Command{
		Use:   "coverage [--prefix PREFIX]",
		Short: "List what is unprotected, by key prefix and by table",
		Long: "Read the whole log, and count the versions of values that are not erased. A key prefix or a table is\n" +
			"listed if some of its values lack a protection:\n\n" +
			"  CLEAR TEXT      they are not encrypted, so they cannot be shredded\n" +
			"  NO SUBJECT      the erasure of a data subject does not reach them\n" +
			"  NOT KEPT        no period, lock or legal hold is in force\n" +
			"  NO BINDING      their class depends on the writer\n" +
			"  BEFORE BINDING  they are older than their binding, and lack what it demands\n\n" +
			"Keys are grouped up to their first slash, or the first one after PREFIX. Keys, primary keys and indexed\n" +
			"columns are always in clear text, and are not counted.",
		Example: "  graven retention coverage\n  graven retention coverage --prefix patients/ -o json",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			var key []byte
			if prefix != "" {
				if key, err = cli.ParseKey(prefix); err != nil {
					return err
				}
			}
			return target.WithLedgerAt(cmd.Context(), a, "", func(v target.Ledger, _ target.View) error {
				c, err := countCoverage(cmd.Context(), a, v, string(key))
				if err != nil {
					return err
				}
				a.Unverified("this coverage")
				return a.PrintReport(c, func(w io.Writer) { printCoverage(w, c) })
			})
		},
	}
	cmd.Flags().StringVar(&prefix, "prefix", "", "count only the keys with this prefix")
	return cmd
}

// countCoverage shows its progress, because without a prefix it reads the whole log.
func countCoverage(ctx context.Context, a *cli.App, v target.Ledger, prefix string) (*retention.Coverage, error) {
	bar := a.NewProgress("counted the values of")
	defer bar.End()
	if _, remote := v.(*target.Remote); remote {
		defer bar.AwaitServer("counting the values")()
	}
	return v.Retention().Coverage(progress.With(ctx, bar.ShowRecords), prefix)
}

func printCoverage(w io.Writer, c *retention.Coverage) {
	table, others := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0), c.Values
	if len(c.Groups) > 0 {
		fmt.Fprintln(table, "WHERE\tVALUES\tCLEAR TEXT\tNO SUBJECT\tNOT KEPT\tNO BINDING\tBEFORE BINDING")
	}
	for _, g := range c.Groups {
		where := g.Kind + " " + g.Name
		if where == "prefix " {
			where = "keys without a slash"
		}
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\t%d\n", cli.OneLine(where), g.Values, g.Clear, g.NoSubject, g.NotKept, g.Unbound, g.BeforeBinding)
		others -= g.Values
	}
	_ = table.Flush() // w remembers its error
	fmt.Fprintf(w, "%s up to record %d, of which %d in fully protected places\n", cli.CountOf(c.Values, "value"), c.Seq, others)
}
