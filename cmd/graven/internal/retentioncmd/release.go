package retentioncmd

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// wholeMatter is the selection of a release that has none.
var wholeMatter retention.Scope

func releaseCommand(a *cli.App) *cobra.Command {
	var reason string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "release MATTER [" + scopeSynopsis + "] [--since TIME] [--until TIME] [--all-vaults] (--reason TEXT | --dry-run)",
		Short: "Release a legal hold",
		Long: "Release every hold of MATTER. With a selection, release only the hold that was placed with the same\n" +
			"selection and dates. Periods and the holds of other matters still apply. If the matter holds a data\n" +
			"subject in other vaults too, you must type --all-vaults or --vault.\n\n" +
			"The command says what data the release makes due for destruction. Add --dry-run to see that first.",
		Example: "  graven hold release case-17 --dry-run\n  graven hold release case-17 --reason settled\n" +
			"  graven hold release case-17 --prefix t/ --reason 'out of scope'",
		Args: cli.Args(cobra.ExactArgs(1)),
	}
	scope := addScopeFlags(cmd)
	cli.DatesFlags(cmd)
	cmd.Flags().Lookup("all").Usage = "select the hold that was placed with --all"
	cmd.Flags().Lookup(allVaultsName).Usage = "without a selection, or with --data-subject: do the same in every vault"
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the holds and what their release makes due, and write nothing")
	reasonFlag(cmd, &reason)
	cmd.RunE = func(cmd *cobra.Command, argv []string) error {
		scopes, err := scope.dated(a)
		if err == nil && dryRun {
			err = checkMatter(argv[0])
		} else if err == nil {
			err = checkHold(argv[0], reason)
		}
		if err != nil {
			return err
		}
		if !a.Conf.VaultFlag && !coversAllVaults(cmd) && (len(scopes) == 0 || namesPersonOnly(cmd, a)) {
			if err := refusePersonElsewhere(cmd.Context(), a, argv[0]); err != nil {
				return err
			}
		}
		if len(scopes) == 0 {
			scopes = []retention.Scope{wholeMatter}
		}
		return eachScope(cmd, a, scopes, func(ctx context.Context, at step) error {
			s := &at.scope
			if at.scope == wholeMatter {
				s = nil
			}
			if dryRun {
				return previewRelease(ctx, at.in, argv[0], s)
			}
			return withScope(ctx, at.in, s, func(v target.Ledger) error { return releaseHold(ctx, at.in, v, argv[0], reason, s) })
		})
	}
	return cmd
}

// refusePersonElsewhere makes the user choose if a matter holds data subjects in other vaults. One command may have placed
// them all, but a release lets data be destroyed, so it is never widened unasked.
func refusePersonElsewhere(ctx context.Context, a *cli.App, matter string) error {
	elsewhere, _ := target.OtherHolds(ctx, a, matter) // what cannot be found stays held
	maps.DeleteFunc(elsewhere, func(_ string, holds []retention.Hold) bool {
		return !slices.ContainsFunc(holds, func(h retention.Hold) bool {
			s, _ := h.Scope.Dates()
			return s.Kind == retention.OfPseudonym
		})
	})
	if len(elsewhere) == 0 {
		return nil
	}
	return cli.WithHint(fmt.Errorf("%w: the matter %q also holds data subjects in the vaults %q", base.ErrDenied, matter, slices.Sorted(maps.Keys(elsewhere))),
		"Nothing was released. For every vault, add --all-vaults. For this vault alone, add --vault "+cli.Quote(a.Conf.Vault)+".")
}

var releaseHint = notice.Of("See the holds that are in force with: ", notice.Run("graven hold list"), ". To release all of a matter, give no selection.")

// releaseHold releases all holds of a matter if s is nil.
func releaseHold(ctx context.Context, a *cli.App, v target.Ledger, matter, reason string, s *retention.Scope) error {
	action, err := releaseAction(ctx, v.Retention(), matter, s)
	effect := forecast{err: err}
	if err == nil {
		effect = forecastOf(ctx, v.Retention(), action)
	}
	if ctx.Err() != nil { // the count can be long, and an interrupt does not reach the change
		return cli.IfInterrupted(ctx.Err(), "The hold was not released.")
	}
	return changeIn(ctx, a, v, reason, func(ctx context.Context, m retention.Administrator, by retention.Change) (uint64, error) {
		seq, err := m.ReleaseHold(ctx, matter, s, by)
		if seq == 0 && err == nil {
			return 0, nil
		}
		defer effect.say(a, err)
		if err == nil && s == nil {
			a.Talk("The legal hold %q is released.", matter)
		} else if err == nil {
			a.Talk("The legal hold %q is released for %s.", matter, cli.OneLine(s.String()))
		}
		return seq, notFound(err, releaseHint)
	})
}

func releaseAction(ctx context.Context, m retention.Administrator, matter string, s *retention.Scope) (retention.Action, error) {
	key := retain.HoldPrefix + matter
	if s != nil {
		stored, err := storedScope(ctx, m, *s)
		if err != nil {
			return retention.Action{}, err
		}
		key = retain.HoldKey(matter, stored)
	}
	return retention.Action{Kind: retention.ActionRelease, Target: strings.TrimPrefix(key, retain.Prefix)}, nil
}

func previewRelease(ctx context.Context, a *cli.App, matter string, s *retention.Scope) error {
	return target.WithLedgerAt(ctx, a, "", func(v target.Ledger, _ target.View) error {
		if err := resolve(ctx, v, s); err != nil {
			return err
		}
		action, err := releaseAction(ctx, v.Retention(), matter, s)
		if err != nil {
			return notFound(err, "Only a subject with encrypted values can be previewed. Preview the whole matter instead.")
		}
		text, err := explainRelease(ctx, v.Retention(), retain.Prefix+action.Target)
		if err != nil {
			return notFound(err, releaseHint)
		}
		f := forecastOf(ctx, v.Retention(), action)
		if f.err != nil {
			return f.err
		}
		a.Unverified("this count")
		return a.Print(map[string]any{"dry_run": true, "action": action, "effect": f.effect}, func(w io.Writer) {
			fmt.Fprintf(w, "dry run: %s\n%v\n", text, f)
		})
	})
}
