package admin

import (
	"context"
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/repair"
	"graven/internal/engine/store"
)

// repairUnderKey is repairFrom with the user's verifier key, which may be nil. The repair needs the key only if the
// vault cannot name its own, so the vault is compared with it afterwards, when it opens.
func repairUnderKey(ctx context.Context, a *cli.App, s *store.Store, key *target.TrustedKey, vault, from string, o repair.Options) (*repair.Report, error) {
	if key == nil {
		return repairFrom(ctx, a, s, vault, from, o)
	}
	if vault == a.Conf.Vault && s.Identify(vault).ID == "" { // without its first record, nothing else names the log's key
		o.VKey = key.Keys[0]
	}
	r, err := repairFrom(ctx, a, s, vault, from, o)
	isListed := slices.ContainsFunc(s.Origins(ctx, vault), func(origin string) bool { return key.For(origin) != "" })
	if err == nil && !r.Failed() && (vault == a.Conf.Vault || isListed) {
		err = target.CompareStore(ctx, a.InVault(vault))
	}
	return r, err
}
