package retentioncmd

import (
	"context"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record/retention"
)

func holdConfirmCommand(a *cli.App) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "confirm [--reason TEXT]",
		Short: "Confirm the legal holds after a restore, so that values can be destroyed again",
		Long: "A restored vault lacks the holds, extensions and longer periods that were set after its backup. So it\n" +
			"refuses every shred, disposal, deletion of an S3 version and removal until you confirm them.\n\n" +
			"Compare \"graven hold list\" and \"graven retention list\" with your own records, and add what is missing.\n" +
			"Then run this command for each restored vault. It writes a record with your name and reason, which\n" +
			"counts until the vault is adopted again.",
		Example: "  graven hold confirm --reason 'compared with the register of matters'",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return change(cmd.Context(), a, reason, nil, func(ctx context.Context, m retention.Administrator, by retention.Change) (uint64, error) {
				seq, err := m.ConfirmHolds(ctx, by)
				if err == nil && !a.JSON() {
					a.Talk("The holds of vault %s are confirmed. Shreds and disposals may run in this vault. Each other restored vault needs its own confirmation, with --vault.", a.Conf.Vault)
				}
				return seq, err
			})
		},
	}
	reasonFlag(cmd, &reason)
	return cmd
}
