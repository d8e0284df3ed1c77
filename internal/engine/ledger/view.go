package ledger

import (
	"fmt"
	"iter"
	"math/bits"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/index"
	"graven/internal/storage/tilestore"
)

// View is a vault at one position. It never changes, may be used by any
// number of goroutines, and holds nothing that must be closed. Everything that
// one view says (sizes, roots, values, lists, proofs) is from one moment.
type View struct {
	ledger   *Ledger
	head     proof.Checkpoint  // of the commit that this view stands on
	note     []byte            // head, signed by the log's key
	both     []byte            // and by the cosigner's, as it was published; nil: see Cosigned
	at       time.Time         // of the commit
	commit   []byte            // the commit line, record head.Size-1
	pos      uint64            // the newest record that is visible
	state    state.Map         // after commit
	earlier  PastState         // the one before, unless an open made the view; its commit is 0 then
	tree     *tilestore.Reader // at least head.Size leaves
	height   uint64            // commits so far
	epoch    uint64
	policy   *rules.Policy // in force behind commit
	space    byte          // of the keys that it is asked for
	versions uint64        // of keys
	newest   bool          // pos is the commit itself: proofs of keys can be made
	// asked is the time that cut the view off at pos, which proofs are then about;
	// zero: none did. Invariant: the record behind pos is there, and of a later time.
	asked time.Time

	authority *rules.Authority // in force behind commit; it has signed head
	witnesses *rules.Witnesses // who are to cosign head; nil: there never were any
	retention *Retention       // after commit; nil: not read yet
}

// SignedCheckpoint is a checkpoint with its notes, as a [View] has them.
type SignedCheckpoint struct {
	Head proof.Checkpoint
	Note []byte // signed by the log's key
	Both []byte // and by the cosigner's, as it was published; may be nil
}

// ViewAt returns the view of a durable commit. t is the tip after its commit line.
func (l *Ledger) ViewAt(t *Tip, commit []byte, c SignedCheckpoint) *View {
	return &View{
		ledger: l, head: c.Head, note: c.Note, both: c.Both, at: t.Time, commit: commit, pos: t.Next - 1,
		state: t.State, tree: l.Tiles.Snapshot(), height: t.Height, epoch: t.Epoch, policy: t.Policy, authority: t.Authority, witnesses: t.Witnesses, retention: t.Retention, space: record.SpaceUser, versions: t.Versions, newest: true,
	}
}

// RememberEarlier gives a view, before anyone else has it, the state of the commit before its own.
func (w *View) RememberEarlier(before *Tip) { w.earlier = PastState{before.Next - 1, before.State} }

// SignedAt returns the view of an earlier commit line, with a checkpoint that is signed again. It serves proofs of
// records; its state is still that of w.
func (w *View) SignedAt(f record.Frame, line []byte) (*View, error) {
	root, err := merkle.RootFrom(f.Seq+1, TreeHashes{w})
	if err != nil {
		return nil, w.ledger.Damaged(err)
	}
	then := *w
	then.head.Size, then.head.Root, then.commit, then.newest, then.pos = f.Seq+1, root, line, false, f.Seq
	then.both, then.at = nil, f.Time
	then.note, err = w.authority.Hands.Signer.SignCheckpoint(then.head)
	return &then, err
}

// WithNotes returns the view with other signatures under its checkpoint.
func (w *View) WithNotes(own, both []byte) *View {
	other := *w
	other.note, other.both = own, both
	return &other
}

// OnPages returns the view with an equal state that stands on newer pages. It holds no memory of the earlier ones.
func (w *View) OnPages(m state.Map) *View {
	other := *w
	other.state, other.earlier = m, PastState{}
	return &other
}

// WithoutTime returns the view as if it had been asked for by its position, not by a time.
func (w *View) WithoutTime() *View {
	other := *w
	other.asked = time.Time{}
	return &other
}

// Size is the size of the tree that the view's checkpoint is over, in records.
func (w *View) Size() uint64 { return w.head.Size }

// Seq is the newest record that is visible in this view.
func (w *View) Seq() uint64 { return w.pos }

// Head is the checkpoint that the view stands on.
func (w *View) Head() proof.Checkpoint { return w.head }

// Checkpoint is Head as a signed note, with the signature of the log's key.
func (w *View) Checkpoint() []byte { return slices.Clone(w.note) }

// In is the view for keys of another space than users', such as [record.SpaceSystem].
func (w *View) In(space byte) *View {
	other := *w
	other.space = space
	return &other
}

// Cosigned is the view with a checkpoint, also in its proofs, that bears the
// cosignature of the vault's ML-DSA-44 key besides the log's signature, and those of
// others that [vault.Vault.Endorse] brought. Without that key it is [base.ErrReadOnly], unless the
// checkpoint was published with it.
func (w *View) Cosigned() (*View, error) {
	c := *w
	if c.both == nil && w.authority.Hands.Cosigner == nil {
		return nil, fmt.Errorf("cosignature: %w: %s is missing, and the published checkpoint is not cosigned by that key", base.ErrReadOnly, vaultdir.CosignerKey)
	}
	if c.both == nil {
		var err error
		if c.both, err = w.authority.Hands.Cosigner.Cosign(w.note, vaultdir.CosignTime(w.at)); err != nil {
			return nil, err
		}
		if c.both, err = w.endorsedBy(w.ledger.Endorsed.Load(), c.both); err != nil {
			return nil, err
		}
	}
	c.note = c.both
	return &c, nil
}

// Time is the time of the newest visible record, as the vault's host told it.
func (w *View) Time() (time.Time, error) { return w.TimeOf(w.pos) }

func (w *View) TimeOf(seq uint64) (time.Time, error) {
	line, err := w.Record(seq)
	if err != nil {
		return time.Time{}, err
	}
	f, err := record.ParseFrame(line)
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
	}
	return f.Time, nil
}

// At is the vault as it was right after record seq.
func (w *View) At(seq uint64) (*View, error) {
	if seq > w.pos {
		return nil, fmt.Errorf("seq %d: %w: the newest record is %d", seq, base.ErrFuture, w.pos)
	}
	past := *w
	past.pos = seq
	past.newest = w.newest && seq == w.pos
	past.asked = time.Time{}
	return &past, nil
}

// AtTime is the vault after the last record whose time is not after t. The view's
// proofs of keys, lists and counts are about t, and not about that record's
// position; if no record of w is of a later time, the view is w itself, as are its
// proofs.
func (w *View) AtTime(t time.Time) (*View, error) {
	// Times never go back, so the records can be searched by halves: lo is
	// always a record at or before t, hi one after it.
	first, err := w.TimeOf(0)
	if err != nil {
		return nil, err
	}
	if first.After(t) {
		return nil, fmt.Errorf("%s: %w: the vault begins at %s", t.Format(time.RFC3339Nano), base.ErrNotFound, first.Format(time.RFC3339Nano))
	}
	lo, hi := uint64(0), w.pos+1
	for hi-lo > 1 {
		mid := roundestBetween(lo, hi)
		at, err := w.TimeOf(mid)
		if err != nil {
			return nil, err
		}
		if at.After(t) {
			hi = mid
		} else {
			lo = mid
		}
	}
	if hi > w.pos {
		return w, nil
	}
	past, err := w.At(lo)
	if err != nil {
		return nil, err
	}
	past.asked = t.UTC().Round(0)
	return past, nil
}

// roundestBetween returns the number with the most trailing zero bits among those
// above lo and below hi; there must be one. A search that probes there takes as
// many steps as one by halves, and meets the records whose position in the log
// is indexed before any other.
func roundestBetween(lo, hi uint64) uint64 {
	last := hi - 1
	return last &^ (1<<(bits.Len64(lo^last)-1) - 1)
}

// Entry is a version of a key.
type Entry struct {
	Key    []byte     // without the space byte
	Seq    uint64     // the record that wrote the version
	N      uint64     // its number, from 1
	Prev   uint64     // seq of the version before; 0: none
	Live   bool       // false: the version is a delete
	Value  record.ID  // zero for a delete
	Size   uint64     // of the value in bytes
	Type   string     // media type; empty if none was given
	Chunks *record.ID // the list of a chunked value

	Place *index.ValuePlace // of the value, if the index has it
}

func entryOf(key []byte, v index.Version) Entry {
	return Entry{
		Key: key[1:], Seq: v.Seq, N: v.N, Prev: v.Prev, Live: v.Live, Value: v.Value,
		Size: v.Size, Type: v.Type, Chunks: v.Chunks, Place: v.Place,
	}
}

// Stored is a key of the view's space as index and state have it.
func (w *View) Stored(key []byte) []byte {
	return append(append(make([]byte, 0, 1+len(key)), w.space), key...)
}

// Get finds the version of key that is in force in this view. If the key was
// never there, or is deleted, the error is [base.ErrNotFound] and says which.
func (w *View) Get(key []byte) (Entry, error) {
	stored := w.Stored(key)
	ver, ok, err := w.NewestVersion(stored, w.pos)
	if err != nil {
		return Entry{}, w.ledger.Damaged(err)
	}
	if !ok {
		return Entry{}, &absentError{stored}
	}
	if !ver.Live {
		return Entry{}, fmt.Errorf("key %s: %w: it was deleted by record %d", base.KeyText(key), base.ErrNotFound, ver.Seq)
	}
	return entryOf(stored, ver), nil
}

// Query says what to list: the keys of [From, To) that start with Prefix, in
// byte order.
type Query struct {
	Prefix, From, To []byte // empty From: the first key; empty To: no upper end
	Reverse          bool   // from the last key down
	Limit            int    // at most so many; 0: all
	Deleted          bool   // list deleted keys too
	// Compact is for proofs of lists: runs of deleted keys are left out of the file,
	// by what the log says of how many keys live there. What is listed is the same.
	Compact bool
}

// List yields the entries of a query. The keys are the index's own: do not change them.
func (w *View) List(q Query) iter.Seq2[Entry, error] {
	from, to := q.bounds(w.space)
	return func(yield func(Entry, error) bool) {
		n, more := 0, true
		err := w.ledger.Index.Scan(from, to, w.pos, q.Reverse, func(it index.Item) bool {
			if !it.Version.Live && !q.Deleted {
				return true
			}
			n++
			more = yield(entryOf(it.Key, it.Version), nil)
			return more && (q.Limit <= 0 || n < q.Limit)
		})
		if err != nil && more {
			yield(Entry{}, w.ledger.Damaged(err))
		}
	}
}

// Estimate counts the live keys of a query's range in the state of the view's commit.
func (w *View) Estimate(q Query) (uint64, error) {
	r := proof.Covered(record.RangeSubject{Space: w.space, Prefix: q.Prefix, From: q.From, To: q.To}, 0, nil, nil)
	return w.state.Count(r)
}

// bounds are the stored keys between which a query's answers lie.
func (q Query) bounds(space byte) (from, to []byte) {
	r := proof.Covered(record.RangeSubject{Space: space, Prefix: q.Prefix, From: q.From, To: q.To}, 0, nil, nil)
	if r.To == nil {
		r.To = SpaceEnd(space)
	}
	return r.From, r.To
}

// History yields the versions of a key that are visible, the newest first,
// deletes among them.
func (w *View) History(key []byte) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		stored := w.Stored(key)
		none := true
		for ver, err := range w.ledger.Index.History(stored, w.pos) {
			none = false
			if err != nil {
				yield(Entry{}, w.ledger.Damaged(err))
				return
			}
			if !yield(entryOf(stored, ver), nil) {
				return
			}
		}
		if none {
			yield(Entry{}, fmt.Errorf("key %s: %w", base.KeyText(key), base.ErrNotFound))
		}
	}
}

// Record returns the bytes of record seq: the leaf, without the newline.
func (w *View) Record(seq uint64) ([]byte, error) {
	if seq >= w.head.Size {
		return nil, fmt.Errorf("record %d: %w: the newest is %d", seq, base.ErrNotFound, w.head.Size-1)
	}
	line, err := w.ledger.Journal.Line(seq)
	if err != nil {
		return nil, w.ledger.Damaged(err)
	}
	if err := w.checkLeaf(seq, line); err != nil {
		return nil, w.ledger.Damaged(err)
	}
	return line, nil
}

// checkLeaf holds a line that was read against the tree.
func (w *View) checkLeaf(seq uint64, line []byte) error {
	got := merkle.LeafHash(line)
	want, err := w.tree.ReadHashes([]merkle.NodeID{{Level: 0, Index: seq}})
	if err != nil {
		if !base.IsTileDamage(err) {
			return err
		}
		// The tile is damaged: the signed root decides.
		path, err := merkle.InclusionProof(seq, w.head.Size, TreeHashes{w})
		if err != nil {
			return err
		}
		root, err := merkle.InclusionRoot(seq, w.head.Size, got, path)
		if err != nil || root == w.head.Root {
			return err
		}
		return w.ledger.leafDamage(seq, merkle.Hash{}, line)
	}
	if want[0] != got {
		return w.ledger.leafDamage(seq, want[0], line)
	}
	return nil
}

// Ops returns the ops of transaction seq, also of a wide one.
func (w *View) Ops(seq uint64) ([]record.Op, error) {
	line, tx, err := w.Transaction(seq)
	if err != nil {
		return nil, err
	}
	ops, _, err := w.ledger.OpsOf(line, seq, tx)
	return ops, err
}

// Parsed is [View.Record] with what the line says.
func (w *View) Parsed(seq uint64) (*record.Record, []byte, error) { return parseRecord(w.Record, seq) }

// parseRecord reads a record that was committed, so one that does not parse is damage.
func parseRecord(read func(seq uint64) ([]byte, error), seq uint64) (*record.Record, []byte, error) {
	line, err := read(seq)
	if err != nil {
		return nil, nil, err
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
	}
	return rec, line, nil
}

// Transaction reads the record of a transaction.
func (w *View) Transaction(seq uint64) (line []byte, tx *record.Tx, err error) {
	rec, line, err := w.Parsed(seq)
	if err != nil {
		return nil, nil, err
	}
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return nil, nil, fmt.Errorf("%w: record %d is a %s, not a transaction", base.ErrNotFound, seq, rec.Kind)
	}
	return line, tx, nil
}

// OfKind yields the seqs of the records of a kind under the view's checkpoint, the newest first, from
// the index. That has no list of transactions and commits: [base.ErrInvalid]. An error is the last that it yields.
func (w *View) OfKind(kind string) iter.Seq2[uint64, error] {
	return func(yield func(uint64, error) bool) {
		if kind == record.KindTx || kind == record.KindCommit {
			yield(0, fmt.Errorf("%w: kind %q is not indexed, because most records are transactions or commits; read the log instead", base.ErrInvalid, kind))
			return
		}
		if strings.ContainsRune(kind, 0) { // it ends a kind in the index, whose sound rows would then look damaged
			yield(0, fmt.Errorf("%w: kind %.64q must not contain a zero byte", base.ErrInvalid, kind))
			return
		}
		l, before := w.ledger, w.head.Size
		older := func(seq uint64, err error) bool {
			if err == nil && seq >= before {
				return true
			}
			before = seq
			return yield(seq, l.Damaged(err)) && err == nil
		}
		// Memory first: what leaves it meanwhile is in segments by then, and met twice.
		for _, seq := range l.Recent.ofKind(kind) {
			if !older(seq, nil) {
				return
			}
		}
		if kind == record.KindBlock {
			l.Index.NewestBlocks()(older)
		} else {
			l.Index.Documents(kind)(older)
		}
	}
}

// Ledger returns the ledger that the view reads.
func (w *View) Ledger() *Ledger { return w.ledger }

// Note returns the view's checkpoint with the signature of the log's key. Do not change it.
func (w *View) Note() []byte { return w.note }

// CosignedNote returns the checkpoint as it was published with its cosignatures, or nil; see [View.Cosigned].
func (w *View) CosignedNote() []byte { return w.both }

// CommitTime returns the time of the commit that the view stands on.
func (w *View) CommitTime() time.Time { return w.at }

// CommitText returns the line of that commit. Do not change it.
func (w *View) CommitText() []byte { return w.commit }

// State returns the state after that commit.
func (w *View) State() state.Map { return w.state }

// Tree reads the tree, which has at least [View.Size] leaves.
func (w *View) Tree() *tilestore.Reader { return w.tree }

// Height returns the number of commits so far.
func (w *View) Height() uint64 { return w.height }

// Epoch returns the epoch of the view's commit.
func (w *View) Epoch() uint64 { return w.epoch }

// Policy returns the policy in force after the view's commit.
func (w *View) Policy() *rules.Policy { return w.policy }

// Space returns the key space that the view reads.
func (w *View) Space() byte { return w.space }

// Versions returns how many versions all keys have together.
func (w *View) Versions() uint64 { return w.versions }

// IsNewest reports whether the view's position is its commit, so that its state can prove keys.
func (w *View) IsNewest() bool { return w.newest }

// AskedTime returns the time that the view was asked for, or zero if it was asked for by position.
func (w *View) AskedTime() time.Time { return w.asked }

// Authority returns the authority in force after the view's commit, which has signed its checkpoint.
func (w *View) Authority() *rules.Authority { return w.authority }

// LogKey returns the verifier key of the checkpoint's signature. After a rotation the vault has a newer one.
func (w *View) LogKey() string { return w.Authority().Vkeys[0] }

// RecordsPath returns the hashes that lead from several records to the root of [View.Head]. seqs must ascend.
// [merkle.MultiRoot] checks them.
func (w *View) RecordsPath(seqs []uint64) ([]merkle.Hash, error) {
	path, err := merkle.MultiProof(seqs, w.Size(), w.Hashes())
	return path, w.ledger.Damaged(err)
}
