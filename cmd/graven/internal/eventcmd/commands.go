// Package eventcmd implements graven events, which adds to event streams and searches them.
package eventcmd

import (
	"context"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record/events"
	"graven/internal/oversight/pack"
)

// Prover writes the audit package of a selection at a record into a new folder.
type Prover func(ctx context.Context, a *cli.App, dir string, s pack.Selection, at uint64, unsigned bool) error

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App, prove Prover) []*cobra.Command {
	cmd := &cobra.Command{
		Use:   "events",
		Short: "Keep audit logs, and search them with a proof that no match is left out",
		Long: "A stream keeps events, which are lines of JSON or of text. They are stored byte for byte, and cannot be\n" +
			"changed or deleted; only the rules of their retention class can erase them. A stream needs no set-up.\n" +
			"Without a subcommand, list the streams. See \"graven manual events\".",
		Example: "  journalctl -f --all -o json | graven events add system -\n" +
			"  graven events search app --since 2027-03-01 --until 2027-03-31 --where user=u-17 --prove march/\n" +
			"  graven verify march/ --vkey @log.vkey",
	}
	list := listCommand(a)
	cmd.Args, cmd.RunE, cmd.Annotations = list.Args, list.RunE, list.Annotations
	for _, sub := range []*cobra.Command{addCommand(a), searchCommand(a, prove), setCommand(a), list} {
		sub.DisableFlagsInUseLine = true
		cmd.AddCommand(sub)
	}
	return []*cobra.Command{cmd}
}

func checkName(stream string) error {
	if err := events.CheckName(stream); err != nil {
		return cli.Usage("%w", err)
	}
	return nil
}
