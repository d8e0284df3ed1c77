package retentioncmd

// Each selection of a command line is a change of its own. So the command checks all of them before it makes the first.

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/keyprefix"
	"graven/internal/format/retain"
	"graven/internal/service/ruleadvice"
	"graven/record/retention"
)

// eachScope runs a change for some scopes, and stops at the first error. check, unless it is nil, is the vault's check of
// their keys. A caller that may not list those learns of a mistake only from the change.
func eachScope(ctx context.Context, a *cli.App, scopes []retention.Scope, check func(retention.Scope, keyprefix.Keys) error, apply func(retention.Scope) error) (err error) {
	if len(scopes) > 1 && check != nil {
		err = target.WithLedgerAt(ctx, a, "", func(_ target.Ledger, w target.View) error {
			for _, s := range scopes {
				if err := check(s, ruleadvice.Keys(w.List)); errors.As(err, new(keyprefix.Mistake)) {
					return fmt.Errorf("%w: %w", graven.ErrInvalid, err)
				}
			}
			return nil
		})
	}
	for i := 0; err == nil && i < len(scopes); i++ {
		err = apply(scopes[i])
	}
	return err
}

func futureFlag(cmd *cobra.Command) {
	cmd.Flags().Bool("future", false, "accept a selection that has no values yet")
	cmd.Flags().Lookup(allVaultsName).Usage = "with --data-subject: also in the vaults that have no values of the subject yet"
}

// namesPersonOnly reports whether a command selects data subjects, and the user has typed no vault.
func namesPersonOnly(cmd *cobra.Command, a *cli.App) bool {
	return cmd.Flags().Changed(string(retention.OfDataSubject)) && !a.Conf.VaultFlag && !coversAllVaults(cmd)
}

// whereKept is [inChosenVaults] for a hold or an extension, where only a typed --vault narrows a data subject to one vault. It
// does not open other vaults if none of them has the subject, and refuses if only vaults that the caller cannot list may have it.
func whereKept(cmd *cobra.Command, a *cli.App, s retention.Scope, run func(in *cli.App) error) error {
	if s, _ = s.Dates(); namesPersonOnly(cmd, a) {
		switch plan, _ := target.PlanErasure(cmd.Context(), a, s.Value); { // without a plan, each vault is asked
		case plan != nil && !plan.Elsewhere:
			return run(a)
		case target.HasOtherVaults(cmd.Context(), a):
			return target.InEachVault(cmd.Context(), a, run)
		case plan != nil:
			return cli.WithHint(fmt.Errorf("%w: vaults that you do not administer may have %v too", graven.ErrDenied, s),
				"Nothing was written. For this vault alone, add --vault "+cli.Quote(a.Conf.Vault)+".")
		}
	}
	return inChosenVaults(cmd, a, run)
}

// keepEach places a hold or an extension on each scope.
func keepEach(cmd *cobra.Command, a *cli.App, scopes []retention.Scope, keep func(in *cli.App, s retention.Scope, future bool) error) error {
	future, _ := cmd.Flags().GetBool("future")
	if len(scopes) > 1 || coversAllVaults(cmd) && !future || a.Conf.Server != "" && namesPersonOnly(cmd, a) { // a vault's key may be unknown
		for _, s := range scopes {
			if err := whereKept(cmd, a, s, func(in *cli.App) error { return checkKept(cmd.Context(), in, s, future) }); err != nil {
				return err
			}
		}
	}
	return eachScope(cmd.Context(), a, scopes, nil, func(s retention.Scope) error {
		return whereKept(cmd, a, s, func(in *cli.App) error {
			err := keep(in, s, future || coversAllVaults(cmd))
			if errors.Is(err, graven.ErrConflict) && (coversAllVaults(cmd) || namesPersonOnly(cmd, a) || len(scopes) > 1) { // so the command can be repeated with more
				in.Talk("%s", cli.OneLine(err.Error()))
				return nil
			}
			return err
		})
	})
}

// checkKept foresees the vault's refusal of the scope of a hold or an extension.
func checkKept(ctx context.Context, a *cli.App, s retention.Scope, future bool) error {
	return target.WithLedgerAt(ctx, a, "", func(v target.Ledger, w target.View) error {
		if err := resolve(ctx, v, &s); err != nil {
			return err
		}
		s, _ = s.Dates()
		empty, err := retain.CheckKept(s, ruleadvice.Keys(w.List), future)
		switch s.Kind {
		case retention.OfTable:
			empty = tableCoverage(w, s.Value).noTable
		case retention.OfDataSubject:
			c := subjectCoverage(ctx, v.Retention(), s.Value)
			empty = c.known && c.empty
		case retention.OfClass:
			if _, err := v.Retention().Shred(ctx, retention.ShredRequest{Expired: true, Class: s.Value, DryRun: true}); errors.Is(err, graven.ErrNotFound) {
				return notFound(err, scopeHint)
			}
		}
		if errors.As(err, new(keyprefix.Mistake)) {
			return fmt.Errorf("%w: %w", graven.ErrInvalid, err)
		}
		if err == nil && empty && !future {
			return notFound(retain.NothingSelected(s, graven.ErrNotFound), "")
		}
		return nil
	})
}
