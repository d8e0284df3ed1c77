package sqlcmd

import (
	"context"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/sql"
)

// signedTables signs each SQL transaction with the key of --sign.
type signedTables struct {
	sql.Vault
	a *cli.App
}

// Commit implements [sql.Ledger].
func (t signedTables) Commit(ctx context.Context, tx *graven.Tx) (*graven.Receipt, error) {
	if err := t.a.Author(tx); err != nil {
		return nil, err
	}
	return t.Vault.Commit(ctx, tx)
}
