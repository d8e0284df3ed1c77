package sql

import (
	"context"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// View is a vault at one position, in one key space: all that SQL reads.
type View = tables.View

// valueKey returns the key of an encrypted row.
func (db *DB) valueKey(e ledger.Entry) (*encryption.ValueKey, error) {
	key, err := db.ledger.View().In(record.SpaceSQL).ValueKey(e)
	if err == nil && key == nil {
		return nil, sqlstate.New(sqlstate.DataCorrupted, "the row at %q is not encrypted, although its table is", e.Key)
	}
	return key, tables.LedgerError(err)
}

// Vault is a vault of this process as a [Ledger].
type Vault struct{ *vault.Vault }

// View implements [Ledger].
func (v Vault) View() View { return tables.Stored(v.Vault.View()) }

// Await implements [Ledger].
func (v Vault) Await(ctx context.Context, seq uint64) error {
	_, err := v.Vault.Await(ctx, seq+1)
	return err
}

// view is the newest position.
func (db *DB) view() tables.View { return db.memo.Wrap(db.ledger.View()) }
