package graven

import (
	"context"
	"io"
	"iter"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/library"
	"graven/internal/storage/index"
)

// View is a vault at one position. It never changes, is safe for concurrent use, and needs no closing. All that one
// view returns is from the same moment. It can be used until its store is closed.
type View ledger.View

func (w *View) engine() *ledger.View { return (*ledger.View)(w) }

func viewOf(w *ledger.View, err error) (*View, error) { return (*View)(w), err }

// Seq returns the number of the newest record that is visible in this view.
func (w *View) Seq() uint64 { return w.engine().Seq() }

// Time returns the time of that record, by the clock of the vault's host.
func (w *View) Time() (time.Time, error) { return w.engine().Time() }

// At returns the vault as it was right after a record. A record after [View.Seq] is [ErrFuture].
func (w *View) At(seq uint64) (*View, error) { return viewOf(w.engine().At(seq)) }

// AtTime returns the vault as it was after the last record whose time is not after t. Its proofs of keys, lists and
// counts are about t, not about that record. If no record of w is later than t, the result is w itself. A time
// before the first record is [ErrNotFound].
func (w *View) AtTime(t time.Time) (*View, error) { return viewOf(w.engine().AtTime(t)) }

// AsOf is [View.At] or [View.AtTime], whichever m gives. For the zero moment it returns w.
func (w *View) AsOf(m record.Moment) (*View, error) { return viewOf(w.engine().AsOf(m)) }

// Entry is one version of a key.
type Entry struct {
	Key    []byte     // without the byte of its key space
	Seq    uint64     // the record that wrote the version
	N      uint64     // the version's number, from 1
	Prev   uint64     // the record that wrote the previous version; 0 if there is none
	Live   bool       // false if the version is a delete
	Value  record.ID  // the SHA-256 of the stored value, which may be ciphertext; zero for a delete
	Size   uint64     // of the stored value, in bytes; encryption adds [encryption.Overhead]
	Type   string     // the media type, if one was given
	Chunks *record.ID // the list of chunks of a large value

	place *index.ValuePlace
}

func entryOf(e *ledger.Entry) Entry {
	return Entry{e.Key, e.Seq, e.N, e.Prev, e.Live, e.Value, e.Size, e.Type, e.Chunks, e.Place}
}

func (e *Entry) engine() ledger.Entry {
	return ledger.Entry{
		Key: e.Key, Seq: e.Seq, N: e.N, Prev: e.Prev, Live: e.Live, Value: e.Value, Size: e.Size, Type: e.Type, Chunks: e.Chunks, Place: e.place,
	}
}

func entriesOf(entries iter.Seq2[ledger.Entry, error]) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		entries(func(e ledger.Entry, err error) bool { return yield(entryOf(&e), err) })
	}
}

// Get returns the version of a key in this view. If the key never existed or is deleted, the error is [ErrNotFound].
func (w *View) Get(key []byte) (Entry, error) {
	e, err := w.engine().Get(key)
	return entryOf(&e), err
}

// Query selects the keys in [From, To) that begin with Prefix, in byte order.
type Query struct {
	Prefix, From, To []byte // an empty bound is open
	Reverse          bool   // from the last key down
	Limit            int    // at most so many keys; 0 means all
	Deleted          bool   // include deleted keys
	// Compact makes the proof of a list smaller. It replaces runs of deleted keys with what the log says about how many
	// keys are live there. The list is the same.
	Compact bool
}

// List yields the entries of a query. Do not change their keys. An error is the last thing that it yields.
func (w *View) List(q Query) iter.Seq2[Entry, error] {
	return entriesOf(w.engine().List(ledger.Query(q)))
}

// History yields the versions of a key, deletes included, from the newest to the oldest. For a key that never existed
// it yields [ErrNotFound].
func (w *View) History(key []byte) iter.Seq2[Entry, error] { return entriesOf(w.engine().History(key)) }

// Value is a stored value. Every byte that it returns was verified again, and matches the id in the ledger.
type Value ledger.Value

// Value opens the value of an entry, and decrypts it if its class is encrypted. For a delete the error is [ErrNotFound].
// For an erased value it matches [ErrErased], and without the keyring [ErrNoKey].
func (w *View) Value(e Entry) (*Value, error) {
	v, err := w.engine().Value(e.engine())
	return (*Value)(v), err
}

// Size returns the length of the value in bytes.
func (v *Value) Size() uint64 { return (*ledger.Value)(v).Size() }

// Key returns the key that turns the stored bytes into this value, or nil if it is not encrypted. Give it to whoever
// must check the plaintext against a proof. It discloses this value only, but shredding cannot take it back.
func (v *Value) Key() *encryption.ValueKey { return (*ledger.Value)(v).Key() }

// Bytes returns the whole value, which must not be changed. Above 256 MiB the error is a [*LimitError]; use
// [Value.WriteTo] for large values.
func (v *Value) Bytes() ([]byte, error) {
	return (*ledger.Value)(v).Bytes()
}

// WriteTo writes the whole value. It verifies each chunk before it writes it, so after an error w has a correct prefix.
func (v *Value) WriteTo(w io.Writer) (int64, error) { return (*ledger.Value)(v).WriteTo(w) }

// ReadAt reads a range. It reads and verifies only the chunks that the range touches.
func (v *Value) ReadAt(p []byte, off int64) (int, error) { return (*ledger.Value)(v).ReadAt(p, off) }

// Authorship returns who wrote the transaction in a record, when and why. Pass the Seq of an [Entry]. An encrypted reason is
// decrypted, and an erased one is no error. If the record is not a transaction, the error is [ErrNotFound].
func (w *View) Authorship(seq uint64) (record.Authorship, error) { return w.engine().Authorship(seq) }

// Record returns a line of the log, without its line feed. [record.Parse] reads it.
func (w *View) Record(seq uint64) ([]byte, error) { return w.engine().Record(seq) }

// Ops returns the ops of the transaction in a record, also if they are stored outside its line.
func (w *View) Ops(seq uint64) ([]record.Op, error) { return w.engine().Ops(seq) }

// Hit is an op that wrote a value: its transaction's Seq and Time, its Number there, and the Op.
type Hit = library.Hit

// Find yields every put and append of a value, from the oldest to the newest. An encrypted value is found by the id of its
// ciphertext.
func (w *View) Find(ctx context.Context, value record.ID) iter.Seq2[Hit, error] {
	return func(yield func(Hit, error) bool) {
		w.engine().Find(ctx, value, 0)(func(h ledger.Hit, err error) bool { return yield(Hit(h), err) })
	}
}

// Size returns the number of records under the view's checkpoint. An earlier view from [View.At] keeps the checkpoint
// of the view that it came from.
func (w *View) Size() uint64 { return w.engine().Size() }

// Head returns the view's checkpoint.
func (w *View) Head() proof.Checkpoint { return w.engine().Head() }

// Checkpoint returns [View.Head] as a note that the log's key has signed.
func (w *View) Checkpoint() []byte { return w.engine().Checkpoint() }

// ProveKey returns a proof of a key's version in this view, or that the key is absent. [proof.Verifier] checks it
// without the vault, as it does all proofs. From an earlier view, the proof is about that position or time.
// Its subject is the key, or "b64:" and its base64 if it is not plain text; see [proof.Result.Subject].
func (w *View) ProveKey(key []byte) ([]byte, error) {
	return prove.Key(w.engine(), key)
}

// ProveHistory returns a proof of all versions of a key up to this view, deletes included.
func (w *View) ProveHistory(key []byte) ([]byte, error) {
	return prove.History(w.engine(), key)
}

// ProveList returns a proof that a query has exactly these live keys and versions, up to its limit. From an earlier
// view it proves the state after the last commit at or before that position or time, which it must first rebuild.
func (w *View) ProveList(q Query) ([]byte, error) {
	return prove.List(w.engine(), ledger.Query(q))
}

// ProveCount returns a proof of how many keys of a query are live. The query must not set Limit, Reverse or Compact.
func (w *View) ProveCount(q Query) ([]byte, error) {
	return prove.Count(w.engine(), ledger.Query(q))
}

// ProveRecord returns the C2SP tlog-proof that a record is in the log. Its extra line holds the record.
func (w *View) ProveRecord(seq uint64) ([]byte, error) {
	return prove.Record(w.engine(), seq)
}

// ProveConsistency returns a proof that the first oldSize records are unchanged. With an older checkpoint, it shows
// that the log has only grown.
func (w *View) ProveConsistency(oldSize uint64) ([]byte, error) {
	return prove.Consistency(w.engine(), oldSize)
}

// ProveHandover returns a proof of the log's present key, for those who know an older one; see [proof.Verifier.Follow].
func (w *View) ProveHandover() ([]byte, error) {
	return prove.Handover(w.engine())
}

// Prove returns the proof of any kind whose [proof.Result.Subject] is subject.
func (w *View) Prove(subject string) ([]byte, error) {
	return prove.Subject(w.engine(), subject)
}
