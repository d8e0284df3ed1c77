package graven

import (
	"context"
	"io"
	"iter"
	"time"

	"graven/internal/engine/ledger"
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
