package main

import (
	"context"
	"io"
	"iter"
	"time"

	"graven"
	"graven/proof"
	"graven/record"
	"graven/server"
	"graven/sql/changes"
)

// ledger is a vault as commands have it before them, so that each is written once: one of the
// store, or one of a server (remote.go).
type ledger interface {
	Name() string
	Origin() string
	VKeys() []string
	View() view
	Status() (graven.Status, error)

	// Begin begins a transaction of whoever the settings say. An empty id is none.
	Begin(id string) (transaction, error)
	Stage(ctx context.Context, r io.Reader) (content, error)
	Commit(ctx context.Context, tx transaction) (*graven.Receipt, error)
	// Admits says whether the vault would take a transaction, and which record its id stands
	// for already, if any.
	Admits(tx transaction) (seq uint64, used bool, err error)

	Snapshots() ([]graven.SnapshotInfo, error)
	Snapshot(ctx context.Context) (graven.SnapshotInfo, error)
	DropSnapshot(ctx context.Context, number uint64) error
	Grants() ([]server.Grant, error)
	Grant(ctx context.Context, g server.Grant) (seq uint64, err error)
	Revoke(ctx context.Context, credential string) (seq uint64, err error)
}

// view is a ledger at one position; see [graven.View].
type view interface {
	Seq() uint64
	Size() uint64
	Head() proof.Checkpoint
	Checkpoint() []byte
	At(seq uint64) (view, error)
	AtTime(t time.Time) (view, error)
	Cosigned() (view, error)

	Get(key []byte) (graven.Entry, error)
	List(q graven.Query) iter.Seq2[graven.Entry, error]
	History(key []byte) iter.Seq2[graven.Entry, error]
	Record(seq uint64) ([]byte, error)
	Ops(seq uint64) ([]record.Op, error)
	Value(e graven.Entry) (value, error)
	// ValueOf opens the value of an op of a record.
	ValueOf(seq uint64, number int, op *record.Op) (value, error)
	Prove(subject string) ([]byte, error)
	// Tables reads the space of SQL, at this position and earlier ones.
	Tables() changes.Source
}

// value is a value, of which no byte comes that was not hashed.
type value interface {
	io.WriterTo
	io.ReaderAt
	Size() uint64
}

// content is a value on its way into a transaction.
type content interface {
	ID() record.ID
	Size() uint64
	Discard()
}

// transaction is one under construction; see [graven.Tx].
type transaction interface {
	// Put sets a key to a value; nil: one without a byte.
	Put(key []byte, c content, o graven.PutOptions)
	Append(c content, mediaType string)
	Delete(key []byte, o graven.DeleteOptions)
	Require(key []byte, c record.Cond)
	RequireUnchanged(from, to []byte, since uint64)
	Len() int
}

// stored is a vault of the store.
type stored struct {
	*graven.Vault
	a *app
}

func (v stored) View() view                     { return storedView{v.Vault.View()} }
func (v stored) Status() (graven.Status, error) { return v.Vault.Status(), nil }

func (v stored) Begin(id string) (transaction, error) {
	tx := &graven.Tx{ID: id}
	return storedTx{tx}, v.a.author(tx)
}

func (v stored) Stage(ctx context.Context, r io.Reader) (content, error) {
	return v.Vault.Stage(ctx, r)
}

func (v stored) Commit(ctx context.Context, tx transaction) (*graven.Receipt, error) {
	return v.Vault.Commit(ctx, tx.(storedTx).Tx)
}

func (v stored) Admits(tx transaction) (seq uint64, used bool, err error) {
	t := tx.(storedTx).Tx
	if err := v.Vault.Admits(t); err != nil || t.ID == "" {
		return 0, false, err
	}
	return v.Used(t.Actor, t.ID)
}

func (v stored) Grants() ([]server.Grant, error) { return server.Grants(v.Vault) }

func (v stored) Grant(ctx context.Context, g server.Grant) (uint64, error) {
	return g.Put(ctx, v.Vault, v.a.conf.Actor)
}

func (v stored) Revoke(ctx context.Context, credential string) (uint64, error) {
	return server.Revoke(ctx, v.Vault, v.a.conf.Actor, credential)
}

// storedTx is a transaction for the store.
type storedTx struct{ *graven.Tx }

func (t storedTx) Put(key []byte, c content, o graven.PutOptions) {
	v, ok := c.(graven.Content)
	if !ok {
		v = graven.Bytes(nil)
	}
	t.Tx.Put(key, v, o)
}

func (t storedTx) Append(c content, mediaType string) { t.Tx.Append(c.(graven.Content), mediaType) }

// storedView is a position of a vault of the store.
type storedView struct{ *graven.View }

func asView(w *graven.View, err error) (view, error) {
	if err != nil {
		return nil, err
	}
	return storedView{w}, nil
}

func (w storedView) At(seq uint64) (view, error)      { return asView(w.View.At(seq)) }
func (w storedView) AtTime(t time.Time) (view, error) { return asView(w.View.AtTime(t)) }
func (w storedView) Cosigned() (view, error)          { return asView(w.View.Cosigned()) }

func (w storedView) Value(e graven.Entry) (value, error) { return asValue(w.View.Value(e)) }

func (w storedView) ValueOf(_ uint64, _ int, op *record.Op) (value, error) {
	return asValue(w.View.ValueOf(op))
}

func asValue(v *graven.Value, err error) (value, error) {
	if err != nil {
		return nil, err
	}
	return v, nil
}
