package target

import (
	"context"
	"errors"

	"graven"
	"graven/cmd/graven/internal/cli"
)

// WithSigningReader is [WithVault] for a reader that signs with the log's key. It opens the store read-only, so it
// works while a server writes. Unlike other readers, it may ask for the passphrase of the signing keys.
func WithSigningReader(ctx context.Context, a *cli.App, fn func(*graven.Vault) error) (err error) {
	o, err := WithKeys(ctx, a, graven.Options{ReadOnly: true, LockWait: a.LockWait(), SnapshotCommits: -1, SnapshotEvery: -1})
	if err != nil {
		return err
	}
	if !a.Conf.Passphrase().Given() {
		o.OpenKey = (&typedPassphrase{app: a, ctx: ctx}).openKey
	}
	s, err := OpenWith(ctx, a, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return inVault(ctx, a, true, fn)(s)
}
