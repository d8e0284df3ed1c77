package target

// A hold on a person may be in several vaults. Whoever releases or hands over its matter in one must learn of the others.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record/retention"
	"graven/internal/server/reads"
)

// HoldsOfMatter returns the holds of a matter that are in force. A server is asked for no others, as each needs a proof.
func HoldsOfMatter(ctx context.Context, m retention.Administrator, matter string) ([]retention.Hold, error) {
	if r, is := m.(remoteRetention); is {
		return r.HoldsOf(ctx, matter)
	}
	holds, err := m.Holds(ctx, 0)
	return slices.DeleteFunc(holds, func(h retention.Hold) bool { return h.Matter != matter }), err
}

func holdsOf(ctx context.Context, a *cli.App, matter string) (holds []retention.Hold, err error) {
	err = WithLedgerAt(ctx, a, "", func(v Ledger, _ View) (err error) {
		holds, err = HoldsOfMatter(ctx, v.Retention(), matter)
		return err
	})
	return holds, err
}

// otherVaults returns the names of all vaults but the chosen one and read ledgers. The error says why there may be more.
func otherVaults(ctx context.Context, a *cli.App) ([]string, error) {
	list, err := Vaults(ctx, a)
	names := slices.DeleteFunc(list.Names, func(name string) bool {
		_, isReadLedger := reads.Of(name)
		return isReadLedger || name == a.Conf.Vault
	})
	return names, errors.Join(append(list.Elsewhere, err, list.Gap)...)
}

// HasOtherVaults reports whether the store has another vault than the chosen one, or may have.
func HasOtherVaults(ctx context.Context, a *cli.App) bool {
	names, err := otherVaults(ctx, a)
	return len(names) > 0 || err != nil
}

// OtherHolds returns the holds that a matter has outside the chosen vault, by vault. The error says why there may be more.
func OtherHolds(ctx context.Context, a *cli.App, matter string) (map[string][]retention.Hold, error) {
	names, err := otherVaults(ctx, a)
	found := map[string][]retention.Hold{}
	for _, name := range names {
		if holds, unread := holdsOf(ctx, a.InAnyVault(name), matter); unread != nil {
			err = errors.Join(err, fmt.Errorf("vault %q: %w", name, unread))
		} else if len(holds) > 0 {
			found[name] = holds
		}
	}
	return found, err
}
