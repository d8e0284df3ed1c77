package retentioncmd

// A person is not bound to one vault, so each command about a data subject can act on all.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

const allVaultsName = "all-vaults"

func allVaultsFlag(cmd *cobra.Command) {
	cmd.Flags().Bool(allVaultsName, false, "with --data-subject: do the same in every vault that has the subject")
}

func coversAllVaults(cmd *cobra.Command) bool {
	all, _ := cmd.Flags().GetBool(allVaultsName) // false for a command without the flag
	return all
}

func requireSubject(cmd *cobra.Command) error {
	if coversAllVaults(cmd) && !cmd.Flags().Changed(string(retention.OfDataSubject)) {
		return cli.Usage("--all-vaults requires --data-subject")
	}
	return nil
}

// inChosenVaults runs a command in the chosen vault, or with --all-vaults in each.
func inChosenVaults(cmd *cobra.Command, a *cli.App, run func(in *cli.App) error) error {
	if err := requireSubject(cmd); err != nil {
		return err
	}
	return inVaults(cmd.Context(), a, coversAllVaults(cmd), run)
}

// refuseIdleEvent keeps --all-vaults from recording an event, which is for good, in a vault that it does not concern.
func refuseIdleEvent(ctx context.Context, a *cli.App, s retention.Scope) error {
	return read(ctx, a, func(m retention.Administrator) error {
		o, err := m.Overview(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(o.Classes, func(c retention.Class) bool { return c.FromEvent }) {
			return fmt.Errorf("a class that waits for an event: %w", base.ErrNotFound)
		}
		_, err = m.Shred(ctx, retention.ShredRequest{DataSubject: s.Value, DryRun: true})
		return err
	})
}

// refuseIdleShred keeps --all-vaults from failing in a vault that cannot be written, but has nothing of the subject.
func refuseIdleShred(ctx context.Context, a *cli.App, r retention.ShredRequest) error {
	r.DryRun = true
	return read(ctx, a, func(m retention.Administrator) error {
		_, err := m.Shred(ctx, r)
		return err
	})
}

// refuseKeptAnywhere makes a shred in all vaults erase nothing while one of them must keep a value of the subject, or
// cannot be asked.
func refuseKeptAnywhere(ctx context.Context, a *cli.App, r retention.ShredRequest) error {
	r.DryRun = true
	a.Talk("Searching all vaults for what must be kept.")
	err := target.InEachVault(ctx, a, func(in *cli.App) error {
		return read(ctx, in, func(m retention.Administrator) error {
			report, err := m.Shred(ctx, r)
			switch {
			case err != nil:
				return err
			case len(report.Blocked) == 0:
				if err = retain.Incomplete(base.ErrDenied, r, report); err != nil { // the refusal refers to the report
					err = errors.Join(err, printReport(in, in.Conf.Vault, report, r))
				}
				return err
			}
			return fmt.Errorf("%w: %w", base.ErrDenied, retain.Retained(countValues(report.Blocked)+" of the subject", report.Blocked[0].Rules))
		})
	})
	if err != nil && !target.KnowsNoSubject(err) && ctx.Err() == nil {
		return fmt.Errorf("nothing was shredded in any vault, because %w", err)
	}
	return err
}
