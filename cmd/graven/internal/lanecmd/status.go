package lanecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/lanes"
)

func statusCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show what a lane has not merged, or the lanes of a home",
		Long: "On a device, show the lane, its home, and how many of its transactions are unmerged or in conflict as of\n" +
			"the last refresh. At home, list each lane with its last merged record, its open conflicts and its key.",
		Example: "  graven --store laptop lane status",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return status(cmd.Context(), a) },
	}
}

func status(ctx context.Context, a *cli.App) error {
	list := a.Listing().Titled("LANE", "MERGED UP TO", "OPEN CONFLICTS", "KEY")
	return withHomeView(ctx, a, func(w lanes.Reader, lane *lanes.Lane) error {
		if lane != nil {
			return deviceStatus(a, lane, lane.Where)
		}
		return list.End(homeStatus(a, w, list.Table))
	})
}

func deviceStatus(a *cli.App, l *lanes.Lane, home string) error {
	w, err := l.View()
	if err != nil {
		return err
	}
	unmerged, err := w.Unmerged()
	if err != nil {
		return err
	}
	counts, err := lanes.CountConflicts(lanes.Stored{View: w.Home()})
	if err != nil {
		return err
	}
	seq, conflicts := w.Home().Seq(), counts[l.ID()]
	out := map[string]any{"lane": l.Name, "id": l.ID(), "key": l.Key, "home": home, "home_seq": seq, "unmerged": unmerged, "conflicts": conflicts}
	if err := a.Print(out, func(o io.Writer) {
		fmt.Fprintf(o, "lane       %s\nhome       %s, up to record %d\nunmerged   %d\nconflicts  %d\n", l.Name, cli.OneLine(home), seq, unmerged, conflicts)
	}); err != nil {
		return err
	}
	if err := w.Forked(); err != nil {
		return cli.WithHint(err, target.ForkedLaneHint)
	}
	return nil
}

func homeStatus(a *cli.App, w lanes.Reader, table *cli.Table) error {
	known, err := lanes.Registrations(w)
	if err != nil {
		return err
	}
	if len(known) == 0 {
		a.Talk("Vault %q is not a lane, and no lane has been merged into it.", a.Conf.Vault)
	}
	counts, err := lanes.CountConflicts(w)
	if err != nil {
		return err
	}
	for _, l := range known {
		key := cmp.Or(l.Key, "(its registration is erased or unreadable)")
		if table != nil {
			if err := table.Add(l.Name, l.Merged, counts[l.Lane], key); err != nil {
				return err
			}
			continue
		}
		out := map[string]any{"lane": l.Name, "id": l.Lane, "key": l.Key, "merged": l.Merged, "conflicts": counts[l.Lane]}
		if err := a.Print(out, func(o io.Writer) {
			fmt.Fprintf(o, "%s  merged up to its record %d, %s  %s\n", cli.OneLine(l.Name), l.Merged, cli.CountOf(counts[l.Lane], "open conflict"), cli.OneLine(key))
		}); err != nil {
			return err
		}
	}
	return nil
}

func originCommand(a *cli.App) *cobra.Command {
	var at, out string
	cmd := &cobra.Command{
		Use:   "origin KEY [--at AT] [--prove FILE]",
		Short: "Show and prove which lane wrote a key",
		Long: "Show which lane wrote the newest version of KEY, after verifying the proof that home has kept. --prove\n" +
			"writes that proof. It is signed by the lane, and \"graven verify\" checks it offline with the lane's\n" +
			"verifier key. The exit code is 3 if the version was written at home.",
		Example: "  graven --store /srv/ledger lane origin notes/a --prove a.proof\n  graven verify a.proof --vkey @laptop.vkey --value a.txt",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := cli.ParseKey(argv[0])
			if err != nil {
				return err
			}
			return target.WithKeyValuesAt(cmd.Context(), a, at, func(_ target.Ledger, w target.View) error {
				o, err := lanes.OriginOf(target.LaneReader{View: w}, key)
				if errors.Is(err, base.ErrNotFound) {
					return cli.WithHint(err, "See the key's versions with ", notice.Run("graven history KEY"), ", and choose one with --at SEQ.")
				}
				if err == nil && out != "" {
					err = cli.WriteFile(cmd.Context(), out, cli.BytesTo(o.Proof))
				}
				if err != nil {
					return err
				}
				return printOrigin(a, o)
			})
		},
	}
	cli.AtFlag(cmd, &at)
	cmd.Flags().StringVar(&out, "prove", "", "write the lane's proof of the write to this file")
	return cmd
}

func printOrigin(a *cli.App, o *lanes.Origin) error {
	how := "merged"
	if o.Resolved {
		how = "taken from a conflict"
	}
	out := map[string]any{"lane": o.Name, "key": o.Key, "lane_seq": o.Op.Seq, "op": o.Op.Number, "seq": o.Seq, "resolved": o.Resolved}
	return a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "lane %s, record %d, %s as record %d\n%s\n", o.Name, o.Op.Seq, how, o.Seq, cli.OneLine(o.Key))
	})
}
