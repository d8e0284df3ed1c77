package target

import (
	"context"
	"net/http"

	"graven"
	"graven/cmd/graven/internal/cli"
)

// WithOldestRelease is [WithLedger] for reading. It also gives fn the oldest release that can use the whole store, or nil
// if a server does not tell this caller.
func WithOldestRelease(ctx context.Context, a *cli.App, fn func(Ledger, *graven.OldestRelease) error) error {
	if a.Conf.Server != "" {
		return WithLedger(ctx, a, true, func(v Ledger) error {
			var status struct{ OldestRelease *graven.OldestRelease }
			if err := AskNode(ctx, a, http.MethodGet, "/status?release=true", nil, &status); err != nil {
				return fn(v, nil) // an older server or a proxy may refuse it, and the vault's status does not depend on it
			}
			return fn(v, status.OldestRelease)
		})
	}
	return withVaultAndStore(ctx, a, true, func(s *graven.Store, v *graven.Vault) error {
		oldest, err := s.OldestRelease(ctx)
		if err != nil {
			return err
		}
		return fn(Stored{v, a}, &oldest)
	})
}
