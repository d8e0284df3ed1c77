package retentioncmd

// Each selection of a command line is a record of its own, in each vault. So the vaults judge all of them before the first
// is written. Only a failure or another writer can then stop the command halfway.

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// step is the change for one selection in one vault.
type step struct {
	in    *cli.App
	scope retention.Scope
	// spread is set if the selection may concern several vaults, and future if it need not select a value in this one.
	spread, future bool
}

// stepFunc makes the change of a step. In a context of [retain.Rehearsing], it writes and prints nothing.
type stepFunc func(context.Context, step) error

// eachScope makes a change for each scope, in the chosen vault or with --all-vaults in each. A dry run is not rehearsed.
func eachScope(cmd *cobra.Command, a *cli.App, scopes []retention.Scope, run stepFunc) error {
	ctx, spread := cmd.Context(), coversAllVaults(cmd)
	dryRun, _ := cmd.Flags().GetBool("dry-run")
	if err := requireSubject(cmd); err != nil && scopes[0] != wholeMatter {
		return err
	}
	if !dryRun && (spread || len(scopes) > 1) {
		ctx = retain.Rehearsing(ctx)
	}
	var steps []step
	for _, s := range scopes {
		err := inVaults(ctx, a, spread, func(in *cli.App) error {
			next := step{in: in, scope: s, spread: spread}
			err := run(ctx, next)
			if err == nil && retain.IsRehearsal(ctx) {
				steps = append(steps, next)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return takeSteps(cmd.Context(), steps, run)
}

// inVaults calls run for the chosen vault, or if spread is set for each. A rehearsal prints nothing about them.
func inVaults(ctx context.Context, a *cli.App, spread bool, run func(in *cli.App) error) error {
	switch {
	case !spread:
		return run(a)
	case retain.IsRehearsal(ctx):
		return target.AskEachVault(ctx, a, run)
	}
	return target.InEachVault(ctx, a, run)
}

func takeSteps(ctx context.Context, steps []step, run stepFunc) error {
	for i, s := range steps {
		if s.spread {
			s.in.Talk("vault %s:", s.in.Conf.Vault)
		}
		if err := run(ctx, s); err != nil && i > 0 {
			return s.in.Own(cli.WithHint(fmt.Errorf("vault %q, %v: %w", s.in.Conf.Vault, s.scope, err),
				fmt.Sprintf("The first %d of %d changes are in force. Repeat the command for the others.", i, len(steps))))
		} else if err != nil {
			return s.in.Own(err)
		}
	}
	return nil
}

func futureFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("future", false, "accept a selection that has no values yet")
	cmd.Flags().Lookup(allVaultsName).Usage = "with --data-subject: also in the vaults that have no values of the subject yet"
}

// namesPersonOnly reports whether a command selects data subjects, and the user has typed no vault.
func namesPersonOnly(cmd *cobra.Command, a *cli.App) bool {
	return cmd.Flags().Changed(string(retention.OfDataSubject)) && !a.Conf.VaultFlag && !coversAllVaults(cmd)
}

// spreads reports whether a hold or an extension may concern other vaults. Only a typed --vault narrows a data subject to
// one. It refuses if only vaults that the caller cannot list may have the subject.
func spreads(cmd *cobra.Command, a *cli.App, s retention.Scope) (bool, error) {
	if s, _ = s.Dates(); !namesPersonOnly(cmd, a) {
		return coversAllVaults(cmd), requireSubject(cmd)
	}
	switch plan, _ := target.PlanErasure(cmd.Context(), a, s.Value); { // without a plan, each vault is asked
	case plan != nil && !plan.Elsewhere:
		return false, nil
	case target.HasOtherVaults(cmd.Context(), a):
		return true, nil
	case plan != nil:
		return false, cli.WithHint(fmt.Errorf("%w: vaults that you do not administer may have %v too", base.ErrDenied, s),
			"Nothing was written. For this vault alone, add --vault "+cli.Quote(a.Conf.Vault)+".")
	}
	return false, nil
}

// keepEach is [eachScope] for a hold or an extension.
func keepEach(cmd *cobra.Command, a *cli.App, scopes []retention.Scope, keep stepFunc) error {
	future, _ := cmd.Flags().GetBool("future")
	repeatable := coversAllVaults(cmd) || namesPersonOnly(cmd, a) || len(scopes) > 1 // with more selections or vaults
	run := func(ctx context.Context, s step) error {
		err := keep(ctx, s)
		if !repeatable || !errors.Is(err, errreason.AlreadyHeld) {
			return err
		}
		if !retain.IsRehearsal(ctx) {
			s.in.Talk("%s", cli.OneLine(err.Error()))
		}
		return nil
	}
	var steps []step
	for _, s := range scopes {
		spread, err := spreads(cmd, a, s)
		planned := []step{{a, s, spread, future}}
		if err == nil && (spread || len(scopes) > 1) {
			planned, err = rehearseKeeping(cmd, planned[0], run)
		}
		if err != nil {
			return err
		}
		steps = append(steps, planned...)
	}
	return takeSteps(cmd.Context(), steps, run)
}

// rehearseKeeping returns the steps for one selection. It must select a value in one vault, and is then also placed in those
// whose values are all outside its dates, and with --all-vaults in those that have none.
func rehearseKeeping(cmd *cobra.Command, asked step, run stepFunc) (steps []step, err error) {
	ctx, selects := retain.Rehearsing(cmd.Context()), false
	var empty error
	err = inVaults(ctx, asked.in, asked.spread, func(in *cli.App) error {
		s := step{in, asked.scope, asked.spread, asked.future}
		err := run(ctx, s)
		selects = selects || err == nil
		if errors.Is(err, errreason.EmptyDates) || coversAllVaults(cmd) && errors.Is(err, base.ErrNotFound) {
			if empty == nil || errors.Is(err, errreason.EmptyDates) {
				empty = err
			}
			s.future = true
			err = run(ctx, s)
		}
		if err == nil {
			steps = append(steps, s)
		}
		return err
	})
	switch {
	case err == nil && !selects:
		return nil, empty
	case err != nil && asked.spread && !target.KnowsNoSubject(err):
		return nil, fmt.Errorf("%w; nothing was written, and --vault narrows the command to one vault", err)
	}
	return steps, err
}

// author completes the change of a hold or an extension. The command visits each vault by itself, to verify its record.
func (s step) author(by retention.Change) retention.Change {
	inner, _ := s.scope.Dates()
	by.Future, by.OneVault = s.future, inner.Kind == retention.OfDataSubject && (s.spread || s.in.Conf.VaultFlag)
	return by
}
