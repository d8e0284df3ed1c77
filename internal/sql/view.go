package sql

import (
	"context"
	"iter"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// View is a vault at one position, in one key space: all that SQL reads. It may read the ledger's own files,
// or answers that an untrusted server proves.
//
// Errors are those of package graven: [base.ErrNotFound] for a key without a value.
type View interface {
	// Seq is the newest record that is visible.
	Seq() uint64
	// In is the same position in another space; [vault.Vault.View] has that of users' keys.
	In(space byte) View
	At(seq uint64) (View, error)
	AtTime(t time.Time) (View, error)

	Get(key []byte) (ledger.Entry, error)
	List(q ledger.Query) iter.Seq2[ledger.Entry, error]
	History(key []byte) iter.Seq2[ledger.Entry, error]
	// Bytes reads the value of an entry that this view gave.
	Bytes(e ledger.Entry) ([]byte, error)
	// Record is a line of the log.
	Record(seq uint64) ([]byte, error)

	ProveKey(key []byte) ([]byte, error)
	ProveList(q ledger.Query) ([]byte, error)
}

// ValueKeys is a [View] that also gives the keys of encrypted values. Without it, encrypted rows cannot be proven.
type ValueKeys interface {
	// ValueKey returns the key of an entry's value, or nil if that is not encrypted. The entry may be of an earlier position.
	ValueKey(e ledger.Entry) (*encryption.ValueKey, error)
}

// valueKey returns the key of an encrypted row.
func (db *DB) valueKey(e ledger.Entry) (key *encryption.ValueKey, err error) {
	var w any = db.ledger.View().In(record.SpaceSQL)
	if own, is := w.(ownView); is {
		w = own.View
	}
	keys, has := w.(ValueKeys)
	if !has {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "the rows of an encrypted table cannot be proven here")
	}
	if key, err = keys.ValueKey(e); err == nil && key == nil {
		return nil, sqlstate.New(sqlstate.DataCorrupted, "the row at %q is not encrypted, although its table is", e.Key)
	}
	return key, tables.LedgerError(err)
}

// Vault is a vault of this process as a [Ledger].
type Vault struct{ *vault.Vault }

// View implements [Ledger].
func (v Vault) View() View { return ownView{tables.Stored(v.Vault.View())} }

// Await implements [Ledger].
func (v Vault) Await(ctx context.Context, seq uint64) error {
	_, err := v.Vault.Await(ctx, seq+1)
	return err
}

// view is the newest position.
func (db *DB) view() tables.View { return db.memo.Wrap(internalView(db.ledger.View())) }

// Package tables cannot name [View], and has an interface of its own with the same methods. Those that return a view
// differ in their result, so the two need adapters.

// ownView is a view of package tables as a [View].
type ownView struct{ tables.View }

func (w ownView) In(space byte) View { return ownView{w.View.In(space)} }

func (w ownView) At(seq uint64) (View, error) { return asOwn(w.View.At(seq)) }

func (w ownView) AtTime(t time.Time) (View, error) { return asOwn(w.View.AtTime(t)) }

func asOwn(w tables.View, err error) (View, error) {
	if err != nil {
		return nil, err
	}
	return ownView{w}, nil
}

// givenView is another implementation of [View] as package tables reads it.
type givenView struct{ View }

// remoteView is a givenView that fetches keys ahead.
type remoteView struct {
	givenView
	fetcher tables.Ahead
}

func (w remoteView) Ahead(keys [][]byte) { w.fetcher.Ahead(keys) }

// KeysWritten implements [tables.WriteLister].
func (w remoteView) KeysWritten(first, last uint64) (keys []string, known bool, err error) {
	if lister, can := w.View.(tables.WriteLister); can {
		return lister.KeysWritten(first, last)
	}
	return nil, false, nil
}

func internalView(w View) tables.View {
	switch own := w.(type) {
	case nil:
		return nil
	case ownView:
		return own.View
	case tables.Ahead:
		return remoteView{givenView{w}, own}
	}
	return givenView{w}
}

func (w givenView) In(space byte) tables.View { return internalView(w.View.In(space)) }

func (w givenView) At(seq uint64) (tables.View, error) {
	past, err := w.View.At(seq)
	return internalView(past), err
}

func (w givenView) AtTime(t time.Time) (tables.View, error) {
	past, err := w.View.AtTime(t)
	return internalView(past), err
}
