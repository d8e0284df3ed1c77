package target

import (
	"context"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// WithSigningReader is [With] for a reader that signs with the log's key. It opens the store read-only, so it
// works while a server writes. Unlike other readers, it may ask for the passphrase of the signing keys.
func WithSigningReader(ctx context.Context, a *cli.App, served func(*Remote) error, fn func(*vault.Vault) error) error {
	if Served(a) {
		return With(ctx, a, true, served, nil)
	}
	o, err := WithKeys(ctx, a, base.Options{ReadOnly: true, LockWait: a.LockWait(), SnapshotCommits: -1, SnapshotEvery: -1})
	if err != nil {
		return err
	}
	if !a.Conf.Passphrase().Given() {
		o.OpenKey = (&typedPassphrase{app: a, ctx: ctx}).openKey
	}
	return withOptions(ctx, a, o, inVault(ctx, a, true, fn))
}
