package target

// A hold on a person may be in several vaults. Whoever releases or hands over its matter in one must learn of the others.

import (
	"context"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/reads"
	"graven/record/retention"
)

// HoldsPerson reports whether a matter has a hold on a data subject in the chosen vault. It reports false after an error,
// which the command meets again.
func HoldsPerson(ctx context.Context, a *cli.App, matter string) bool {
	holds, _ := holdsOf(ctx, a, matter)
	return slices.ContainsFunc(holds, func(h retention.Hold) bool {
		s, _ := h.Scope.Dates()
		return s.Kind == retention.OfPseudonym
	})
}

func holdsOf(ctx context.Context, a *cli.App, matter string) (holds []retention.Hold, err error) {
	err = WithLedgerAt(ctx, a, "", func(v Ledger, _ View) (err error) {
		holds, err = v.Retention().Holds(ctx, 0)
		return err
	})
	return slices.DeleteFunc(holds, func(h retention.Hold) bool { return h.Matter != matter }), err
}

// WarnOfOtherHolds names the other vaults in which a matter has holds, as far as the caller may see them.
func WarnOfOtherHolds(ctx context.Context, a *cli.App, matter string) {
	list, _ := Vaults(ctx, a) // a caller that may not list them gets none
	var having, unknown []string
	for _, name := range list.Names {
		if _, isReadLedger := reads.Of(name); isReadLedger || name == a.Conf.Vault {
			continue
		}
		if holds, err := holdsOf(ctx, a.InAnyVault(name), matter); err != nil {
			unknown = append(unknown, name)
		} else if len(holds) > 0 {
			having = append(having, name)
		}
	}
	if len(having) > 0 {
		a.Talk("warning: the matter %q also has holds in the vaults %q; to cover those too, add --all-vaults", matter, having)
	}
	if len(unknown) > 0 {
		a.Talk("note: the vaults %q could not be searched for holds of the matter %q", unknown, matter)
	}
}
