package target

import (
	"context"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/internal/service/othervaults"
)

// WithOtherVaults is [WithLedger] for a shred. others is nil with a server, which searches its vaults by itself.
func WithOtherVaults(ctx context.Context, a *cli.App, readOnly bool, fn func(v Ledger, others *othervaults.Search) error) error {
	if Served(a) {
		return WithLedger(ctx, a, readOnly, func(v Ledger) error { return fn(v, nil) })
	}
	return withVaultAndStore(ctx, a, readOnly, func(s *graven.Store, v *graven.Vault) error {
		return fn(Stored{v, a}, &othervaults.Search{Vaults: s.Vaults, Open: s.Vault})
	})
}
