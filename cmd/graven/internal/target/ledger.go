package target

import (
	"context"
	"io"
	"iter"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/ingest"
	"graven/internal/maintenance/check"
	"graven/internal/server"
	"graven/internal/sql"
	"graven/internal/sql/changes"
)

// Ledger is a vault as commands have it before them, so that each is written once: one of the
// store, or one of a server (remote.go).
type Ledger interface {
	Name() string
	Origin() string
	VKeys() []string
	View() View
	// Refresh makes View include what others have written.
	Refresh(ctx context.Context) error
	// SQLTables returns the SQL tables, for an importer. Close the result before the vault.
	SQLTables(ctx context.Context) (*ingest.DB, error)
	Status() (vault.Status, error)

	// Begin begins a transaction of whoever the settings say. An empty id is none.
	Begin(id string, f Filing) (Transaction, error)
	// StageKey reads the value of a key for a transaction, or an appended value if key is empty.
	StageKey(ctx context.Context, r io.Reader, f Filing, key []byte) (Content, error)
	// Encrypted gives one value a class or a data subject of its own; see [vault.Content.Encrypted].
	Encrypted(c Content, f Filing) Content
	// Commit also prints the warnings of the receipt.
	Commit(ctx context.Context, tx Transaction) (*vault.Receipt, error)
	// Admits says whether the vault would take a transaction, and which record its id stands
	// for already, if any.
	Admits(tx Transaction) (seq uint64, used bool, err error)

	Snapshots() ([]vault.SnapshotInfo, error)
	Snapshot(ctx context.Context) (vault.SnapshotInfo, error)
	DropSnapshot(ctx context.Context, number uint64) error
	VerifySnapshot(ctx context.Context, number uint64, o check.SnapshotOptions) (*check.SnapshotReport, error)
	Grants() ([]server.Grant, error)
	// Grant stores g, sets its Seq, and prints the warnings. If its credential is only [server.S3Credential], Grant
	// completes that with a new access key, and returns the key's secret.
	Grant(ctx context.Context, g *server.Grant) (secret string, err error)
	Revoke(ctx context.Context, credential string) (seq uint64, err error)

	// Retention administers classes, holds and erasure. Its errors match those of a local store. After a change,
	// View includes the new record.
	Retention() retention.Administrator
	// Timestamps administers time stamps and evidence records. Its errors match those of a local store.
	Timestamps() stamping.Manager
	// ProveTimed returns a proof with a time stamp or an anchor; see package [graven/internal/format/proof/timed].
	ProveTimed(ctx context.Context, subject string, o client.TimedOptions) ([]byte, error)
}

// Filing names the retention class and the data subject of values, and the reason for writing them. Without a class or a
// subject, the vault's bindings and its default class decide.
type Filing struct{ Class, DataSubject, Reason string }

// Named reports whether there is a class or a data subject.
func (f Filing) Named() bool { return f.Class != "" || f.DataSubject != "" }

// View is a ledger at one position; see [ledger.View].
type View interface {
	Seq() uint64
	Size() uint64
	Head() proof.Checkpoint
	Checkpoint() []byte
	At(seq uint64) (View, error)
	AtTime(t time.Time) (View, error)
	Cosigned() (View, error)

	Get(key []byte) (ledger.Entry, error)
	List(q ledger.Query) iter.Seq2[ledger.Entry, error]
	History(key []byte) iter.Seq2[ledger.Entry, error]
	Record(seq uint64) ([]byte, error)
	Ops(seq uint64) ([]record.Op, error)
	Value(e ledger.Entry) (Value, error)
	// ValueOf opens the value of an op of a record.
	ValueOf(seq uint64, number int, op *record.Op) (Value, error)
	// LocateEntry says where a version is now that Get, List or History has returned, and LocateOp one that a [Finder] has.
	// With a server the answer is unverified.
	LocateEntry(e ledger.Entry) (retention.Whereabouts, error)
	LocateOp(seq uint64, op *record.Op) (retention.Whereabouts, error)
	Prove(subject string) ([]byte, error)
	// Tables reads the space of SQL, at this position and earlier ones.
	Tables() changes.Source
}

// Value is a value, of which no byte comes that was not hashed.
type Value interface {
	io.WriterTo
	io.ReaderAt
	Size() uint64 // of the plaintext
	// Key returns the key of an encrypted value, and nil for any other.
	Key() *encryption.ValueKey
}

// Content is a value on its way into a transaction.
type Content interface {
	ID() record.ID
	Size() uint64
	Discard()
}

// Transaction is one under construction; see [vault.Tx].
type Transaction interface {
	// Put sets a key to a value; nil: one without a byte.
	Put(key []byte, c Content, o vault.PutOptions)
	Append(c Content, mediaType string)
	Delete(key []byte, o vault.DeleteOptions)
	Require(key []byte, c record.Cond)
	RequireUnchanged(from, to []byte, since uint64)
	Len() int
}

// Stored is a vault of the store.
type Stored struct {
	*vault.Vault
	App   *cli.App
	Store *store.Store // the open store that has the vault
}

func (v Stored) View() View                    { return StoredView{v.Vault.View()} }
func (v Stored) Refresh(context.Context) error { return nil }
func (v Stored) Status() (vault.Status, error) {
	st := v.Vault.Status()
	st.Damage = v.KnownDamage(context.Background()) // with the keys
	return st, nil
}

func (v Stored) Begin(id string, f Filing) (Transaction, error) {
	tx := &vault.Tx{ID: id, Class: f.Class, DataSubject: f.DataSubject, Reason: f.Reason}
	return storedTx{tx}, v.App.Author(tx)
}

func (v Stored) StageKey(ctx context.Context, r io.Reader, f Filing, key []byte) (Content, error) {
	if f.DataSubject != "" { // it must not reach the disk in clear text, even if this key has no binding
		return v.StageFor(ctx, r, f.Class)
	}
	return v.Vault.StageKey(ctx, r, f.Class, key)
}

func (v Stored) Encrypted(c Content, f Filing) Content {
	return c.(vault.Content).Encrypted(f.Class, f.DataSubject)
}

func (v Stored) VerifySnapshot(ctx context.Context, number uint64, o check.SnapshotOptions) (*check.SnapshotReport, error) {
	return check.VerifySnapshot(ctx, v.Vault, number, o)
}

func (v Stored) Retention() retention.Administrator { return sql.Retention(v.Vault) }

func (v Stored) Commit(ctx context.Context, tx Transaction) (*vault.Receipt, error) {
	r, err := v.Vault.Commit(ctx, tx.(storedTx).Tx)
	if err == nil {
		v.App.Warn(r.Warnings...)
	}
	return r, err
}

func (v Stored) Admits(tx Transaction) (seq uint64, used bool, err error) {
	t := tx.(storedTx).Tx
	if err := v.Vault.Admits(t); err != nil || t.ID == "" {
		return 0, false, err
	}
	return v.Used(t.Actor, t.ID)
}

// storedTx is a transaction for the store.
type storedTx struct{ *vault.Tx }

func (t storedTx) Put(key []byte, c Content, o vault.PutOptions) {
	v, ok := c.(vault.Content)
	if !ok {
		v = vault.Bytes(nil)
	}
	t.Tx.Put(key, v, o)
}

func (t storedTx) Append(c Content, mediaType string) { t.Tx.Append(c.(vault.Content), mediaType) }

// StoredView is a position of a vault of the store.
type StoredView struct{ *ledger.View }

func asView(w *ledger.View, err error) (View, error) {
	if err != nil {
		return nil, err
	}
	return StoredView{w}, nil
}

func (w StoredView) At(seq uint64) (View, error)      { return asView(w.View.At(seq)) }
func (w StoredView) AtTime(t time.Time) (View, error) { return asView(w.View.AtTime(t)) }
func (w StoredView) Cosigned() (View, error)          { return asView(w.View.Cosigned()) }

func (w StoredView) Prove(subject string) ([]byte, error) { return prove.Subject(w.View, subject) }

func (w StoredView) Value(e ledger.Entry) (Value, error) { return asValue(w.View.Value(e)) }

func (w StoredView) ValueOf(seq uint64, _ int, op *record.Op) (Value, error) {
	return asValue(w.ValueAt(seq, op))
}

func asValue(v *ledger.Value, err error) (Value, error) {
	if err != nil {
		return nil, err
	}
	return v, nil
}
