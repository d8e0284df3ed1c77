// Package timestampcmd implements the commands for RFC 3161 time stamps and RFC 4998 evidence records.
//
// They are written against [stamping.Manager], so they work on a local store and through a server alike. An authority
// that fails is a warning on standard error. A command fails only if none answers.
package timestampcmd

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
	"graven/internal/format/record/stamping"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	cmd := &cobra.Command{
		Use:   "timestamp",
		Short: "Have the vault's records stamped by a time-stamp authority",
		Long: "A time stamp is an RFC 3161 authority's signature over a hash and a time. One stamp covers all records\n" +
			"and values since the previous one, and is stored in the ledger. The authority sees only one hash.\n\n" +
			"graven serve stamps on a schedule. Without a server, run graven timestamp now. Without a subcommand,\n" +
			"this prints the status.",
		Example: "  graven timestamp set --tsa https://tsa.example.com/tsr --tsa-root ca.pem\n  graven timestamp now\n  graven timestamp",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return printStatus(cmd.Context(), a) },
	}
	for _, c := range []*cobra.Command{setCommand(a), offCommand(a), statusCommand(a), rootsCommand(a), nowCommand(a), renewCommand(a)} {
		c.DisableFlagsInUseLine = true
		cmd.AddCommand(c)
	}
	return []*cobra.Command{cmd, evidenceCommand(a)}
}

// field writes one labelled line, as graven status does.
func field(w io.Writer, label, format string, args ...any) {
	cli.Fprintf(w, "%-10s %s\n", label, notice.Sprintf(format, args...).Map(cli.OneLine))
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func warnOfFailures(a *cli.App, failures []stamping.Failure) {
	for _, f := range failures {
		a.Talk("warning: the authority %s gave no valid token: %s", cli.OneLine(f.URL), cli.OneLine(f.Error))
	}
}
