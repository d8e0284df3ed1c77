package target

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/server/reads"
)

// InEachVault runs a command about a data subject or a matter in every vault of the store or the server, except read ledgers. A vault
// in which it ends with [base.ErrNotFound] does not know the subject. Another failure does not stop the others, and is
// returned at the end.
func InEachVault(ctx context.Context, a *cli.App, run func(in *cli.App) error) error {
	return eachVault(ctx, a, a.Talk, run)
}

// AskEachVault is [InEachVault] for a check. It does not print the names of the vaults.
func AskEachVault(ctx context.Context, a *cli.App, run func(in *cli.App) error) error {
	return eachVault(ctx, a, func(string, ...any) {}, run)
}

func eachVault(ctx context.Context, a *cli.App, talk func(string, ...any), run func(in *cli.App) error) error {
	if a.Conf.VaultFlag && a.Conf.LogKey == "" {
		return cli.Usage("--all-vaults covers every vault; leave out --vault, unless it names the vault of --vkey")
	}
	list, err := Vaults(ctx, a)
	if err != nil {
		return err
	}
	if list.Gap == nil && list.Warning != "" {
		a.Warn(list.Warning)
	}
	failures, done := slices.Clone(list.Elsewhere), 0
	for _, name := range list.Names {
		if _, isReadLedger := reads.Of(name); isReadLedger {
			continue
		}
		talk("vault %s:", name)
		switch err := run(a.InAnyVault(name)); {
		case err == nil:
			done++
		case ctx.Err() != nil:
			return fmt.Errorf("vault %q, and those after it: %w", name, err)
		case KnowsNoSubject(err):
			talk("left out: %s", cli.OneLine(err.Error()))
		default:
			failures = append(failures, fmt.Errorf("vault %q: %w", name, err))
		}
	}
	if err := errors.Join(append(failures, list.Gap)...); err != nil {
		return fmt.Errorf("the command cannot cover all vaults: %w", err)
	}
	if done == 0 {
		return cli.WithHint(fmt.Errorf("%w in any vault", base.ErrNotFound), "Check the spelling of the data subject or the matter. To release a hold with dates, give only its matter.")
	}
	return nil
}
