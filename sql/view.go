package sql

import (
	"context"

	"graven"
	"graven/sql/internal/tables"
)

// View is a vault at one position, in one key space: all that SQL reads. It may read the ledger's own files,
// or answers that an untrusted server proves. Its methods are those of [graven.View]:
//
//	Seq() uint64
//	In(space byte) View
//	At(seq uint64) (View, error)
//	AtTime(t time.Time) (View, error)
//	Get(key []byte) (graven.Entry, error)
//	List(q graven.Query) iter.Seq2[graven.Entry, error]
//	History(key []byte) iter.Seq2[graven.Entry, error]
//	Bytes(e graven.Entry) ([]byte, error)
//	Record(seq uint64) ([]byte, error)
//	ProveKey(key []byte) ([]byte, error)
//	ProveList(q graven.Query) ([]byte, error)
type View = tables.View

// Vault is a vault of this process as a [Ledger].
type Vault struct{ *graven.Vault }

// View implements [Ledger].
func (v Vault) View() View { return tables.Stored(v.Vault.View()) }

// Await implements [Ledger].
func (v Vault) Await(ctx context.Context, seq uint64) error {
	_, err := v.Vault.Await(ctx, seq+1)
	return err
}

// view is the newest position.
func (db *DB) view() View { return db.memo.Wrap(db.ledger.View()) }
