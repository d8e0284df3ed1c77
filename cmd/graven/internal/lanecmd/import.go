package lanecmd

import (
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

func importCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "import OLD",
		Short: "Take over the unmerged writes of a lane that home refuses",
		Long: "Copy the unmerged transactions of the lane in the store OLD into this lane. Each keeps the versions that\n" +
			"it was based on, so the merge reports a conflict for a key that has changed at home since then.\n\n" +
			"This lane's copy of home decides what is unmerged, so use a new lane or refresh it first. OLD is only\n" +
			"read, and must not be merged afterwards. It is safe to repeat the command.",
		Example: "  graven --store new lane init --home /srv/ledger\n  graven --store new lane import copy\n" +
			"  graven --store /srv/ledger lane merge new",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			ctx, dir := cmd.Context(), argv[0]
			if cli.Same(dir, a.Conf.Store) {
				return cli.Usage("OLD and --store are the same directory; --store must name a new lane")
			}
			return target.WithVaultInStore(ctx, a, false, target.LaneOrVault(ctx, func(v target.Stored, l *lanes.Lane) error {
				if l == nil {
					return notALane(v.Vault, a.Conf.Store)
				}
				return importLane(ctx, a, l, dir)
			}))
		},
	}
}

func importLane(ctx context.Context, a *cli.App, l *lanes.Lane, dir string) error {
	s, err := openSource(ctx, a, dir)
	if err != nil {
		return err
	}
	return closing(s, func() error {
		old, err := s.Vault(ctx, a.Conf.Vault)
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
		r, err := l.Import(ctx, old.View())
		switch {
		case errors.Is(err, lanes.ErrNoLane):
			return cli.Usage("vault %q of %s is not a lane; OLD must name the store of the lane that home refuses", old.Name(), dir)
		case errors.Is(err, base.ErrFork):
			return cli.WithHint(err, target.ForkedLaneHint)
		case errors.Is(err, base.ErrConflict):
			return cli.WithHint(err, "Import it into a lane of its own home.")
		case err != nil:
			return err
		}
		for _, seq := range r.Unusable {
			a.Talk("warning: record %d was not imported, because it was written directly to the lane's vault; see it with: %s", seq, notice.Run("graven --store %s show %d", cli.Quote(cli.OneLine(dir)), seq))
		}
		out := map[string]any{"lane": r.From, "imported": r.Copied, "earlier": r.Earlier, "skipped": len(r.Unusable)}
		err = a.Print(out, func(w io.Writer) {
			fmt.Fprintf(w, "%s: %s imported, %d imported earlier, %d skipped\n", r.From, cli.CountOf(r.Copied, "transaction"), r.Earlier, len(r.Unusable))
		})
		if err == nil && len(r.Unusable) > 0 {
			return cli.Usage("%s could not be imported; keep %s until you have repeated those writes", cli.CountOf(len(r.Unusable), "record"), dir)
		}
		return err
	})
}
