package target

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/server/othervaults"
)

// OtherVaults returns the search of a store's other vaults, for a shred. It is nil for a server, which searches by itself.
func OtherVaults(v Ledger) *othervaults.Search {
	if stored, is := v.(Stored); is {
		return &othervaults.Search{Vaults: stored.Store.Vaults, Open: stored.Store.Vault}
	}
	return nil
}

// PlanErasure searches all vaults for the data of a subject, and changes nothing.
func PlanErasure(ctx context.Context, a *cli.App, subject string) (r *retention.Report, err error) {
	err = WithLedger(ctx, a, true, func(v Ledger) (err error) {
		r, err = v.Retention().Shred(ctx, retention.ShredRequest{DataSubject: subject, DryRun: true, Partial: true})
		if others := OtherVaults(v); others != nil {
			err = others.Annotate(ctx, v.Name(), subject, r, err)
		}
		return err
	})
	// A server of 0.5.0 names other vaults only in the text of a warning, and sends no kinds.
	if r != nil && slices.ContainsFunc(r.Warnings, notice.Kind("").Is) && HasOtherVaults(ctx, a) {
		r.Elsewhere = true
	}
	return r, err
}

// RefuseElsewhere refuses to act on a subject in a vault that nobody has named, if a plan shows that others may have it.
func RefuseElsewhere(a *cli.App, subject string, plan *retention.Report) error {
	if plan == nil || !plan.Elsewhere || a.Conf.VaultFlag {
		return nil
	}
	hint := "If it is the same person everywhere, add --all-vaults. For this vault alone, add --vault " + cli.Quote(a.Conf.Vault) + "."
	for _, warning := range plan.Warnings {
		if warning.Kind == notice.OtherVault {
			hint += fmt.Sprintf("\nVault %q has the subject.", warning.Vault)
		}
	}
	return cli.WithHint(fmt.Errorf("%w: other vaults than %q may have the data subject %q too", base.ErrDenied, a.Conf.Vault, subject), hint)
}

// KnowsNoSubject reports whether an error says that a vault has nothing of a subject or a matter.
func KnowsNoSubject(err error) bool {
	return errors.Is(err, base.ErrNotFound) && !errors.Is(err, errreason.StaysReadable)
}

// AcceptUnreached lets a partial shred or export of all vaults leave out one whose data of the subject are all beyond its reach.
func AcceptUnreached(err error, partial bool) error {
	if !partial || !errors.Is(err, base.ErrNotFound) || KnowsNoSubject(err) {
		return err
	}
	return &AnsweredError{Text: err.Error(), Kind: base.ErrNotFound}
}
