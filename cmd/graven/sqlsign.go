package main

import (
	"context"

	"graven"
	"graven/sql"
)

// signedTables signs each SQL transaction with the key of --sign.
type signedTables struct {
	sql.Vault
	a *app
}

// Commit implements [sql.Ledger].
func (t signedTables) Commit(ctx context.Context, tx *graven.Tx) (*graven.Receipt, error) {
	if err := t.a.author(tx); err != nil {
		return nil, err
	}
	return t.Vault.Commit(ctx, tx)
}
