// Package ingestcmd implements graven ingest, which brings the data of another database into a vault. The scheme of the
// URL chooses the source, and each source has a file here and a package under internal/ingest.
package ingestcmd

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/ingest"
)

// source is one kind of database.
type source struct {
	schemes []string
	help    string // a paragraph of the command's help
	example string // lines that begin with two spaces
	flags   *pflag.FlagSet
	// run gets the URL as it was typed. It may contain a password, so it must not be shown.
	run func(ctx context.Context, address, reason string) error
}

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	sources := []source{
		postgresSource(a),
		immudbSource(a),
	}
	var reason string
	cmd := &cobra.Command{
		Use:   "ingest URL",
		Short: "Keep a ledger of a PostgreSQL database, or import from immudb",
		Long:  "Bring the data of another database into the vault. The same command resumes after an interruption.",
		Args:  cli.Args(cobra.ExactArgs(1)),
		RunE:  func(cmd *cobra.Command, argv []string) error { return dispatch(a, cmd, sources, argv[0], reason) },
	}
	cli.WriteReasonFlag(cmd, &reason)
	var examples []string
	for _, s := range sources {
		cmd.Long += "\n\n" + s.help
		examples = append(examples, s.example)
		cmd.Flags().AddFlagSet(s.flags)
	}
	cmd.Example = strings.Join(examples, "\n")
	cli.IsPath.Mark(cmd.Flags(), "source-ca")
	cli.IsAtPath.Mark(cmd.Flags(), "state")
	cli.YieldTo(cmd.Flags(), "once resync slot debug-listen reason compare-every retype retire copy-missing", "compare drop-slot")
	return []*cobra.Command{a.MarkService(cmd)}
}

// dispatch runs the source that the URL names, and refuses the flags of the others.
func dispatch(a *cli.App, cmd *cobra.Command, sources []source, address, reason string) (err error) {
	scheme, _, _ := strings.Cut(address, "://")
	chosen := slices.IndexFunc(sources, func(s source) bool { return slices.Contains(s.schemes, scheme) })
	var known []string
	for i, s := range sources {
		known = append(known, s.schemes...)
		s.flags.VisitAll(func(f *pflag.Flag) {
			switch origin := a.Conf.Origin(f.Name); {
			case !f.Changed, i == chosen:
			case origin != "":
				a.Talk("warning: %s has no effect unless the URL begins with %s://", cli.OneLine(origin), s.schemes[0])
			default:
				err = cli.Usage("--%s works only with a URL that begins with %s://", f.Name, s.schemes[0])
			}
		})
	}
	if chosen < 0 {
		return cli.Usage("the URL must begin with one of %s://", strings.Join(known, "://, "))
	}
	if err != nil {
		return err
	}
	return sources[chosen].run(cmd.Context(), address, reason)
}

// openTables returns the tables of a ledger, whose warnings go to standard error.
func openTables(ctx context.Context, a *cli.App, l target.Ledger, reason string) (*ingest.DB, error) {
	db, err := l.SQLTables(ctx)
	if err != nil {
		return nil, err
	}
	db.Warn = func(text string) { a.Talk("warning: %s", cli.OneLine(text)) }
	if err := db.SetReason(reason); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}
