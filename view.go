package graven

import (
	"context"
	"io"
	"iter"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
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

// In returns the same position for another key space, such as [record.SpaceSystem].
func (w *View) In(space byte) *View { return (*View)(w.engine().In(space)) }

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

// ListChanged is [View.List] for only the keys that were written between this view's position and that of another
// view of the same vault, which may be earlier or later. Its cost follows what was written between them, or the number
// of keys in the query's range if that is less.
func (w *View) ListChanged(other *View, q Query) iter.Seq2[Entry, error] {
	return entriesOf(w.engine().ListChanged(other.engine(), ledger.Query(q)))
}

// Estimate returns the number of live keys in a query's range, at the cost of two searches. It is exact for the newest
// position. For an earlier one it is the number at the view's checkpoint. It ignores Limit and Deleted.
func (w *View) Estimate(q Query) (uint64, error) { return w.engine().Estimate(ledger.Query(q)) }

// History yields the versions of a key, deletes included, from the newest to the oldest. For a key that never existed
// it yields [ErrNotFound].
func (w *View) History(key []byte) iter.Seq2[Entry, error] { return entriesOf(w.engine().History(key)) }

// Changed reports whether a key in [from, to) was written after the record since. An empty bound is open. It is the
// test of [Tx.RequireUnchanged], and its cost depends on how much was written after since.
func (w *View) Changed(from, to []byte, since uint64) (bool, error) {
	return w.engine().Changed(from, to, since)
}

// NextWritten returns the first key at or after from that was ever written, or nil. All keys before it are absent, in
// this view and in every earlier one, so one call can replace many calls of [View.Get].
func (w *View) NextWritten(from []byte) ([]byte, error) { return w.engine().NextWritten(from) }

// Change is a key that differs between two lists.
type Change struct {
	Before, After *Entry // nil if the key had no value then
}

// Diff yields what differs between two results of [View.List] for one query, in the order of keys. A key that was
// written again with the same bytes has not changed. For two views of an open vault, this gives the same without
// reading the unchanged keys:
//
//	graven.Diff(before.ListChanged(after, q), after.ListChanged(before, q))
func Diff(before, after iter.Seq2[Entry, error]) iter.Seq2[Change, error] {
	in := func(entries iter.Seq2[Entry, error]) iter.Seq2[ledger.Entry, error] {
		return func(yield func(ledger.Entry, error) bool) {
			entries(func(e Entry, err error) bool { return yield(e.engine(), err) })
		}
	}
	out := func(e *ledger.Entry) *Entry {
		if e == nil {
			return nil
		}
		return new(entryOf(e))
	}
	return func(yield func(Change, error) bool) {
		ledger.Diff(in(before), in(after))(func(c ledger.Change, err error) bool {
			return yield(Change{out(c.Before), out(c.After)}, err)
		})
	}
}

// Value is a stored value. Every byte that it returns was verified again, and matches the id in the ledger.
type Value ledger.Value

// StoredValue opens a value as it is stored. For an encrypted value that is its ciphertext, which matches the entry's
// Value and Size, and stays readable after its key is shredded.
func (w *View) StoredValue(e Entry) (*Value, error) {
	v, err := w.engine().StoredValue(e.engine())
	return (*Value)(v), err
}

// StoredValueOf is [View.StoredValueAt] for any version with the bytes of an op.
func (w *View) StoredValueOf(op *record.Op) (*Value, error) {
	v, err := w.engine().StoredValueOf(op)
	return (*Value)(v), err
}

// Value opens the value of an entry, and decrypts it if its class is encrypted. For a delete the error is [ErrNotFound].
// For an erased value it matches [ErrErased], and without the keyring [ErrNoKey].
func (w *View) Value(e Entry) (*Value, error) {
	v, err := w.engine().Value(e.engine())
	return (*Value)(v), err
}

// ValueOf is [View.ValueAt] for any version with the bytes of an op. It succeeds while one of them is not erased.
func (w *View) ValueOf(op *record.Op) (*Value, error) {
	v, err := w.engine().ValueOf(op)
	return (*Value)(v), err
}

// ReadValues calls fn with the value of each entry in turn, and stops at the first error. It verifies values as
// [Value.Bytes] does, but reads those that were written together at once. fn must not change or keep the value.
func (w *View) ReadValues(entries []Entry, fn func(i int, value []byte) error) error {
	const step = 512 // entries, so that their copy stays in the processor's cache
	list := make([]ledger.Entry, min(len(entries), step))
	for from := 0; from < len(entries); from += step {
		some := entries[from:min(from+step, len(entries))]
		for i := range some {
			list[i] = some[i].engine()
		}
		if err := w.engine().ReadValues(list[:len(some)], func(i int, value []byte) error { return fn(from+i, value) }); err != nil {
			return public(err)
		}
	}
	return nil
}

// Size returns the length of the value in bytes.
func (v *Value) Size() uint64 { return (*ledger.Value)(v).Size() }

// Key returns the key that turns the stored bytes into this value, or nil if it is not encrypted. Give it to whoever
// must check the plaintext against a proof. It discloses this value only, but shredding cannot take it back.
func (v *Value) Key() *encryption.ValueKey { return (*ledger.Value)(v).Key() }

// Sealed returns a shared batch of events with its lines still encrypted, and so with the length that its record implies. Any other
// value is returned as it is.
func (v *Value) Sealed() *Value { return (*Value)((*ledger.Value)(v).Sealed()) }

// Bytes returns the whole value, which must not be changed. Above 256 MiB the error is a [*LimitError]; use
// [Value.WriteTo] for large values.
func (v *Value) Bytes() ([]byte, error) {
	b, err := (*ledger.Value)(v).Bytes()
	return b, public(err)
}

// WriteTo writes the whole value. It verifies each chunk before it writes it, so after an error w has a correct prefix.
func (v *Value) WriteTo(w io.Writer) (int64, error) { return (*ledger.Value)(v).WriteTo(w) }

// Prepare verifies a chunk of a large value before it is read, and keeps none of its bytes. The chunk is so many after
// the one that has an offset. It may run during reads, and leaves errors to them.
func (v *Value) Prepare(off int64, ahead int) { (*ledger.Value)(v).Prepare(off, ahead) }

// ReadAt reads a range. It reads and verifies only the chunks that the range touches. Of a chunk that the store has
// written or verified lately, it reads only the units of 128 KiB that the range touches.
func (v *Value) ReadAt(p []byte, off int64) (int, error) { return (*ledger.Value)(v).ReadAt(p, off) }

// Record returns a line of the log, without its line feed. [record.Parse] reads it.
func (w *View) Record(seq uint64) ([]byte, error) { return w.engine().Record(seq) }

// Ops returns the ops of the transaction in a record, also if they are stored outside its line.
func (w *View) Ops(seq uint64) ([]record.Op, error) { return w.engine().Ops(seq) }

// Op returns one of [View.Ops], counted from 0. The error matches [ErrNotFound] if there are fewer. Only the first call for a
// wide transaction reads all of its ops.
func (w *View) Op(seq, number uint64) (record.Op, error) { return w.engine().Op(seq, number) }

// Group is the records that became durable together.
type Group struct {
	First uint64    // the number of its first record
	Lines [][]byte  // its records before the commit line, without line feeds
	ID    record.ID // the SHA-256 of those lines with their line feeds, which the commit line names
}

// End returns the number of the record after the group's commit line.
func (g *Group) End() uint64 { return (*ledger.Group)(g).End() }

// Groups yields the verified groups of the records [from, to). Both bounds must be 0 or follow a commit line. It reads
// a long range much faster than [View.Record] does.
func (w *View) Groups(from, to uint64) iter.Seq2[*Group, error] {
	return func(yield func(*Group, error) bool) {
		w.engine().Groups(from, to)(func(g *ledger.Group, err error) bool { return yield((*Group)(g), err) })
	}
}

// PolicyText returns the policy document that a genesis or policy record names by its hash; see [record.ParsePolicy].
// For any other record the error is [ErrNotFound].
func (w *View) PolicyText(seq uint64) ([]byte, error) { return w.engine().PolicyText(seq) }

// OfKind yields the numbers of the records of one kind under the view's checkpoint, from the newest to the oldest.
// Transactions and commits are not indexed, so those kinds are [ErrInvalid].
func (w *View) OfKind(kind string) iter.Seq2[uint64, error] { return w.engine().OfKind(kind) }

// Records is a log up to some record, such as a [View].
type Records interface {
	Seq() uint64 // of the newest record
	Record(seq uint64) ([]byte, error)
	Ops(seq uint64) ([]record.Op, error) // of a transaction
}

// Hit is an op that wrote a value.
type Hit struct {
	Seq    uint64 // the transaction's record
	Number int    // of the op in the transaction, from 0
	Time   time.Time
	Op     record.Op
}

// Find yields every put and append of a value, from the oldest to the newest. Given a [*View], it uses the value index
// and reads only the hits and the end of the log. Of any other log it reads all transactions.
func Find(ctx context.Context, log Records, value record.ID) iter.Seq2[Hit, error] {
	if w, ok := log.(*View); ok {
		return w.FindCandidates(ctx, value, 0)
	}
	return func(yield func(Hit, error) bool) {
		ledger.Find(ctx, log, value)(func(h ledger.Hit, err error) bool { return yield(Hit(h), err) })
	}
}

// FindCandidates is [Find], and also yields the puts and appends of all encrypted values whose stored size is
// encryptedSize bytes. Only decrypting those tells whether one holds a given plaintext. An encryptedSize of 0 selects none.
func (w *View) FindCandidates(ctx context.Context, value record.ID, encryptedSize uint64) iter.Seq2[Hit, error] {
	return func(yield func(Hit, error) bool) {
		w.engine().Find(ctx, value, encryptedSize)(func(h ledger.Hit, err error) bool { return yield(Hit(h), err) })
	}
}

// RecordQuery selects those of the records from First to Last that any of its other fields selects.
type RecordQuery struct {
	First, Last uint64
	// Reverse asks for the newest record first.
	Reverse bool
	// Actors selects their transactions.
	Actors []string
	// MatchActor, unless it is nil, selects the transactions of the actors that it accepts.
	MatchActor func(actor string) bool
	// Keys and Prefixes select the transactions that put or delete such a key in the view's space.
	Keys, Prefixes [][]byte
	// Kinds selects the records of these kinds.
	Kinds []string
}

// Candidates yields numbers of records up to the view's position, in order. All that a query selects are among them, and
// others may be, so the caller must read each. It uses the indexes, and proves nothing to a client.
func (w *View) Candidates(ctx context.Context, q RecordQuery) iter.Seq2[uint64, error] {
	return w.engine().Candidates(ctx, ledger.RecordQuery(q))
}

// EncryptedValues counts the puts and appends of encrypted values under the view's checkpoint. It uses the value index.
func (w *View) EncryptedValues(ctx context.Context) (uint64, error) {
	return w.engine().EncryptedValues(ctx)
}

// LargestValue returns the stored size, in bytes, of the largest value that was ever put or appended under the view's
// checkpoint. It uses the value index.
func (w *View) LargestValue(ctx context.Context) (uint64, error) { return w.engine().LargestValue(ctx) }

// Size returns the number of records under the view's checkpoint. An earlier view from [View.At] keeps the checkpoint
// of the view that it came from.
func (w *View) Size() uint64 { return w.engine().Size() }

// Head returns the view's checkpoint.
func (w *View) Head() proof.Checkpoint { return w.engine().Head() }

// Checkpoint returns [View.Head] as a note that the log's key has signed.
func (w *View) Checkpoint() []byte { return w.engine().Checkpoint() }

// LogKey returns the verifier key of that signature. After a rotation the vault has a newer one.
func (w *View) LogKey() string { return w.engine().Authority().Vkeys[0] }

// HeadAt returns the checkpoint that the vault had at a size. The error is [ErrFuture] if it is still smaller, and
// [ErrNotFound] if no commit ended there.
func (w *View) HeadAt(size uint64) (proof.Checkpoint, error) { return w.engine().HeadAt(size) }

// Edge returns the roots of the largest complete subtrees over the first size records, from left to right, as
// [merkle.ReadTree] needs them.
func (w *View) Edge(size uint64) ([]merkle.Hash, error) { return w.engine().Edge(size) }

// Cosigned returns the view with more signatures on its checkpoint, also in its proofs: that of the vault's ML-DSA-44
// key, and those from [Vault.Endorse]. Without that key the error is [ErrReadOnly], unless the published checkpoint
// has its signature.
func (w *View) Cosigned() (*View, error) { return viewOf(w.engine().Cosigned()) }

// Endorsed is like [View.Cosigned], but also works without the vault's second key. It adds the signatures in more,
// which the caller must have verified.
func (w *View) Endorsed(more ...proof.NoteSignature) (all *View, err error) {
	return viewOf(w.engine().Endorsed(more...))
}

// ProveKey returns a proof of a key's version in this view, or that the key is absent. [proof.Verifier] checks it
// without the vault, as it does all proofs. From an earlier view, the proof is about that position or time.
// Its subject is the key, or "b64:" and its base64 if it is not plain text; see [proof.Result.Subject].
func (w *View) ProveKey(key []byte) ([]byte, error) {
	return proofOf(prove.Key(w.engine(), key))
}

// ProveHistory returns a proof of all versions of a key up to this view, deletes included.
func (w *View) ProveHistory(key []byte) ([]byte, error) {
	return proofOf(prove.History(w.engine(), key))
}

// ProveList returns a proof that a query has exactly these live keys and versions, up to its limit. From an earlier
// view it proves the state after the last commit at or before that position or time, which it must first rebuild.
func (w *View) ProveList(q Query) ([]byte, error) {
	return proofOf(prove.List(w.engine(), ledger.Query(q)))
}

// ProveCount returns a proof of how many keys of a query are live. The query must not set Limit, Reverse or Compact.
func (w *View) ProveCount(q Query) ([]byte, error) {
	return proofOf(prove.Count(w.engine(), ledger.Query(q)))
}

// ProveRecord returns the C2SP tlog-proof that a record is in the log. Its extra line holds the record.
func (w *View) ProveRecord(seq uint64) ([]byte, error) {
	return proofOf(prove.Record(w.engine(), seq))
}

// ProveOp returns a proof of one op of a transaction, counted from 0, that does not reveal the others of a wide one.
func (w *View) ProveOp(seq, number uint64) ([]byte, error) {
	return proofOf(prove.Op(w.engine(), seq, number))
}

// ProveSigned returns a proof that a transaction has its actor's signature, with all its ops.
// [proof.Result.CheckActor] verifies the signature.
func (w *View) ProveSigned(seq uint64) ([]byte, error) {
	return proofOf(prove.Signed(w.engine(), seq))
}

// ProveConsistency returns a proof that the first oldSize records are unchanged. With an older checkpoint, it shows
// that the log has only grown.
func (w *View) ProveConsistency(oldSize uint64) ([]byte, error) {
	return proofOf(prove.Consistency(w.engine(), oldSize))
}

// ProveTransition returns a proof that the group of records after the first size leads to the state that its commit
// names. size must be 0 or the end of a group that has a successor; otherwise the error is [ErrNotFound]. It is cheap for
// the newest group, and for the one after the group that was proven last. For others it rebuilds the earlier state.
func (w *View) ProveTransition(size uint64) ([]byte, error) {
	return proofOf(prove.Transition(w.engine(), size))
}

// ProveHandover returns a proof of the log's present key, for those who know an older one; see [proof.Verifier.Follow].
func (w *View) ProveHandover() ([]byte, error) {
	return proofOf(prove.Handover(w.engine()))
}

// Prove returns the proof of any kind whose [proof.Result.Subject] is subject.
func (w *View) Prove(subject string) ([]byte, error) {
	return proofOf(prove.Subject(w.engine(), subject))
}

// RecordsPath returns the hashes that lead from several records to the root of [View.Head]. seqs must ascend.
// [merkle.MultiRoot] checks them.
func (w *View) RecordsPath(seqs []uint64) ([]merkle.Hash, error) {
	path, err := merkle.MultiProof(seqs, w.Size(), w.engine().Hashes())
	return path, w.engine().Ledger().Damaged(err)
}

// WithState returns the view with the state of its last commit attached. Use it before many calls of
// [View.ProveList] on an earlier view, each of which may otherwise rebuild that state. The result keeps the state in
// memory.
func (w *View) WithState() (*View, error) { return viewOf(w.engine().WithState()) }

// ReportSigner returns a function that signs the report of an audit package with the log's key, and returns it as a
// signed note. It signs nothing else; see [record.IsAuditReport]. It also works on a vault that was opened for reading,
// and writes nothing. If neither the vault's folder nor [Options.Signer] has the key, the error is [ErrReadOnly].
func (w *View) ReportSigner() (func(text []byte) ([]byte, error), error) {
	return w.engine().ReportSigner()
}

func proofOf(file []byte, err error) ([]byte, error) { return file, public(err) }

// Resource returns what a client of the C2SP tlog-tiles protocol fetches: "checkpoint", "tile/<L>/<N>[.p/<W>]" or
// "tile/entries/<N>[.p/<W>]", and also "handover" for [View.ProveHandover]. Any other path, or one beyond the view's
// size, is [ErrNotFound]. If others cosign the vault's checkpoints, the checkpoint is the newest that they have signed.
func (w *View) Resource(path string) (body []byte, contentType string, err error) {
	return prove.Resource(w.engine(), path)
}

// Supported returns [ErrUnsupported] if a newer release has given the vault a policy or SQL tables that this program
// cannot use.
func (w *View) Supported() error { return w.engine().Supported() }
