// Package lanecmd implements "graven lane": the commands of a device that writes offline, and those that merge its
// writes at home. Package [graven/internal/lanes] has the rules; this package finds the two ends and moves the data.
package lanecmd

import (
	"context"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/lanes"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	cmd := &cobra.Command{
		Use:   "lane [init | refresh | send | import | merge | conflicts | resolve | origin | status]",
		Short: "Write on devices that are offline, and merge their writes",
		Long: "A lane is a device's own signed vault, together with a copy of the vault that it works for, its home.\n" +
			"On the device, put, delete, append, apply, import and capture write to the lane. get, list, history and\n" +
			"export see home with those writes on top.\n\n" +
			"Home merges each transaction of a lane exactly once, and keeps the lane's proof of it. If one of its\n" +
			"keys has changed meanwhile, home records a conflict with both sides instead. See \"graven manual lanes\".",
		Example: "  graven --store laptop lane init --home /srv/ledger\n  graven --store laptop put notes/a a.txt\n" +
			"  graven --store /srv/ledger lane merge laptop\n  graven --store laptop lane refresh",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return status(cmd.Context(), a) },
	}
	cmd.AddCommand(
		initCommand(a), refreshCommand(a), sendCommand(a), importCommand(a),
		mergeCommand(a), conflictsCommand(a), resolveCommand(a), originCommand(a), statusCommand(a),
	)
	return []*cobra.Command{cmd}
}

// withHomeView runs fn with home, or on a device with its copy of home. lane is nil at home.
func withHomeView(ctx context.Context, a *cli.App, fn func(w lanes.Reader, lane *lanes.Lane) error) error {
	return target.With(ctx, a, true, func(r *target.Remote) error {
		return a.Buffered(func() error { return fn(target.LaneReader{View: r.View()}, nil) })
	}, target.LaneOrVault(ctx, func(v target.Stored, l *lanes.Lane) error {
		if l != nil {
			return fn(lanes.Stored{View: l.Mirror.View()}, l)
		}
		return fn(lanes.Stored{View: v.Vault.View()}, nil)
	}))
}
