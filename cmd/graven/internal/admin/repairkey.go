package admin

import (
	"context"
	"slices"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
)

// repairUnderKey is repairFrom with the user's verifier key, which may be nil. The repair needs the key only if the
// vault cannot name its own, so the vault is compared with it afterwards, when it opens.
func repairUnderKey(ctx context.Context, a *cli.App, s *graven.Store, key *target.TrustedKey, vault, from string, o graven.RepairOptions) (*graven.RepairReport, error) {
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
