package graven

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/storage/fsx"
)

// Tx is a transaction under construction: puts, deletes and appends that happen together or not at all. A key may
// occur in it only once. Build it in one goroutine, and pass it to [Vault.Commit]. The zero value is empty.
type Tx struct {
	Actor string // who writes, in up to 256 bytes
	ID    string // an idempotency id: committing the same request with it again returns the first receipt
	Class string // the class of the values; empty means that of each value's binding, or else the vault's default

	// Sign signs the request for Actor, and may be nil. Commit calls it once, with the vault's id and the request's
	// digest; see [proof.MessageSigner]. The vault's policy says who must sign, and with which keys.
	Sign func(vault record.VaultID, req record.ID) (record.Sig, error)

	// DataSubject names the person whom the values are about, so that [Retention.Shred] can erase them. The class must
	// be encrypted. The ledger stores only a pseudonym of the name.
	DataSubject string

	// Queued, if it is not nil, is called by Commit once the transaction is in this process's queue. A transaction that
	// is committed after that call comes later in the log, so a caller can keep several in flight and in order.
	// Queued must not block. It is called again for a retry. It is not called if the transaction is refused before it
	// is queued, or is passed to a cluster's leader.
	Queued func()

	// Reason says why the transaction is written, and may be empty. It becomes the last op; see [record.TypeReason].
	Reason string

	// FixedClass keeps Class in the record, for a caller that compares the record with its request. Otherwise a
	// transaction without a class gets the one to which all its values are bound. Their protection is the same.
	FixedClass bool

	ops vault.Tx
}

func (t *Tx) engine() *vault.Tx {
	if t == nil {
		return nil
	}
	tx := t.ops
	tx.Actor, tx.ID, tx.Class, tx.Sign, tx.DataSubject = t.Actor, t.ID, t.Class, t.Sign, t.DataSubject
	tx.Queued, tx.Reason, tx.FixedClass = t.Queued, t.Reason, t.FixedClass
	return &tx
}

// PutOptions are the optional parts of a put. [record.CondKind] lists the conditions. For example, this one holds if
// the key is unchanged since entry was read:
//
//	&record.Cond{Kind: record.AtSeq, Seq: entry.Seq}
type PutOptions struct {
	Type string       // the media type, in up to 255 bytes
	If   *record.Cond // must hold when the transaction commits
}

// DeleteOptions are the optional parts of a delete.
type DeleteOptions struct {
	AllowAbsent bool         // do not fail if the key is absent
	If          *record.Cond // must hold when the transaction commits
}

// Put sets a key to a value. It copies the key.
func (t *Tx) Put(key []byte, c Content, o PutOptions) {
	t.ops.Put(key, vault.Content(c), vault.PutOptions(o))
}

// Delete makes a key absent. Its history stays.
func (t *Tx) Delete(key []byte, o DeleteOptions) { t.ops.Delete(key, vault.DeleteOptions(o)) }

// Append records a value without a key.
func (t *Tx) Append(c Content, mediaType string) { t.ops.Append(vault.Content(c), mediaType) }

// Require makes the transaction depend on a key that it does not write. If c does not hold at the commit, the error is
// a [*ConflictError]. The condition is stored in the record.
func (t *Tx) Require(key []byte, c record.Cond) { t.ops.Require(key, c) }

// RequireUnchanged makes the transaction depend on all keys in [from, to), also on those that do not exist yet. If one
// was written after the record since, the error is a [*ConflictError]. An empty bound is open.
func (t *Tx) RequireUnchanged(from, to []byte, since uint64) { t.ops.RequireUnchanged(from, to, since) }

// In selects the key space of the ops that are added next, such as [record.SpaceSystem]. The default is
// [record.SpaceUser].
func (t *Tx) In(space byte) { t.ops.In(space) }

// Len returns the number of ops.
func (t *Tx) Len() int { return t.ops.Len() }

// Grow reserves memory for n more ops.
func (t *Tx) Grow(n int) { t.ops.Grow(n) }

// MaxInline is 64 MiB: the most that the values in one transaction may have together, and also the most that its op
// lines may have. Values above the vault's value limit are staged on disk and do not count.
const MaxInline = vault.MaxInline

// Content is a value for a transaction. It comes from [Bytes] or [Vault.Stage].
type Content vault.Content

// Bytes returns b as a value. Do not change b until the transaction is committed. A value above the vault's value
// limit, which is 256 KiB by default, must be staged instead; [Vault.StageBytes] takes any size.
func Bytes(b []byte) Content { return Content(vault.Bytes(b)) }

// Encrypted returns the value with a data subject of its own, for a transaction about several people. In a key space
// other than that of users, a value is encrypted only if it comes from here, and class may name any encrypted class.
// An empty class or subject means that of the transaction. A value from [Bytes] may then have any size.
func (c Content) Encrypted(class, dataSubject string) Content {
	return Content(vault.Content(c).Encrypted(class, dataSubject))
}

// ID returns the SHA-256 of the value. In an encrypted class, the ledger has that of its ciphertext instead.
func (c Content) ID() record.ID { return vault.Content(c).ID() }

// Size returns the length of the value in bytes.
func (c Content) Size() uint64 { return vault.Content(c).Size() }

// Chunks returns the id of the value's list of chunks, or nil if it is stored in one piece.
func (c Content) Chunks() *record.ID { return vault.Content(c).Chunks() }

// Key returns the key of a large value that was encrypted while it was staged, and nil for any other; see [Value.Key].
func (c Content) Key() *encryption.ValueKey { return vault.Content(c).Key() }

// ProvisionalKey returns the key of a value that was staged encrypted only because a binding may demand that, or nil. If
// the commit encrypts the value, it keeps this key.
func (c Content) ProvisionalKey() *encryption.ValueKey { return vault.Content(c).ProvisionalKey() }

// Discard releases a staged value. A transaction that is being committed, or is durable, keeps it. A second call does
// nothing.
func (c Content) Discard() { vault.Content(c).Discard() }

// Stage is [Vault.StageFor] with the default class.
func (v *Vault) Stage(ctx context.Context, r io.Reader) (Content, error) {
	return v.StageFor(ctx, r, "")
}

// StageFor reads a value of any size from r. Up to the vault's value limit it stays in memory. A longer one is written
// to disk and synced, with the memory of one chunk. Use the result in one transaction of that class, or discard it.
//
// While a prefix is bound to an encrypted class, the disk gets only ciphertext. If the value then turns out to need no
// encryption, its commit writes it a second time.
func (v *Vault) StageFor(ctx context.Context, r io.Reader, class string) (Content, error) {
	c, err := v.engine().StageFor(ctx, r, class)
	return Content(c), public(err)
}

// StageKey is [Vault.StageFor] for the value of a known key, or for an appended one if key is empty. It stages the value
// as the key's binding demands, which saves the second write.
func (v *Vault) StageKey(ctx context.Context, r io.Reader, class string, key []byte) (Content, error) {
	c, err := v.engine().StageKey(ctx, r, class, key)
	return Content(c), public(err)
}

// StageStored returns the value of an entry for a put of another key, without reading or writing its bytes. It reports
// false if the value must be staged instead: unless it is chunked, in clear text and on this disk, and has the class that
// the other key would give it.
func (v *Vault) StageStored(e Entry, key []byte) (c Content, ok bool, err error) {
	stored, ok, err := v.engine().StageStored(e.engine(), key)
	return Content(stored), ok, public(err)
}

// StageAgain returns the value of an earlier version for the next put of its key. It keeps its data subject. The
// transaction must name class, which is that of the key's binding, or else the version's.
func (v *Vault) StageAgain(ctx context.Context, e Entry) (c Content, class string, err error) {
	staged, class, err := v.engine().StageAgain(ctx, e.engine())
	return Content(staged), class, public(err)
}

// StageBytes is [Vault.StageFor] for bytes in memory. Do not change them until the transaction is committed.
func (v *Vault) StageBytes(ctx context.Context, b []byte, class string) (Content, error) {
	c, err := v.engine().StageBytes(ctx, b, class)
	return Content(c), public(err)
}

// Spool is a temporary file in a vault's folder, for bytes that may become part of a value. It is not synced, hashed or
// encrypted, and is removed when the vault is next opened for writing. It is safe for concurrent use.
type Spool struct {
	dir  fsx.Dir
	name string
}

// Spool copies r to a temporary file. After an error there is no file. A full disk is [ErrFull].
func (v *Vault) Spool(r io.Reader) (*Spool, error) {
	if err := v.engine().Writable(); err != nil {
		return nil, err
	}
	l := v.engine().Ledger()
	var id [16]byte
	if _, err := io.ReadFull(l.Host.Rand, id[:]); err != nil {
		return nil, err
	}
	s := &Spool{l.Dir, fmt.Sprintf("tmp/spool/%x", id)}
	f, err := s.dir.Append(s.name, true)
	if err == nil {
		_, err = io.CopyBuffer(io.NewOffsetWriter(f, 0), r, make([]byte, 256<<10))
		err = cmp.Or(err, f.Close())
	}
	if err == nil {
		return s, nil
	}
	if s.Discard(); errors.Is(err, fsx.ErrNoSpace) {
		err = fmt.Errorf("vault %q: %w: %w", v.Name(), ErrFull, err)
	}
	return nil, err
}

// Open opens the file for reading. If it was removed, the error matches [io/fs.ErrNotExist].
func (s *Spool) Open() (io.ReadCloser, error) {
	f, err := s.dir.Open(s.name)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, 0, math.MaxInt64), f}, nil
}

// Discard removes the file. A second call does nothing.
func (s *Spool) Discard() { _ = s.dir.Discard(s.name) } // what stays is removed at the next startup

// Commit makes a transaction durable and returns its receipt. It returns when the transaction is synced and signed.
//
// If ctx ends while the transaction is still waiting, nothing is written, and the error is that of ctx, or [ErrBusy] if
// the queue was full. If ctx ends later, the error is [ErrUnknown] and the commit continues. Committing it again with
// the same [Tx.ID] then returns the outcome, even if the policy no longer allows it.
//
// In a cluster, a replica that does not lead passes the transaction to the leader, and returns when it has applied it
// too. With an ID, it also retries if the leader changes meanwhile.
func (v *Vault) Commit(ctx context.Context, tx *Tx) (*Receipt, error) {
	return receiptOf(v.engine().Commit(ctx, tx.engine()))
}

// CommitAsync starts [Vault.Commit], and returns a function that waits for its result. Call that function once.
// Transactions that are started one after the other can share a sync, without a goroutine for each.
// Their order in the log is not defined, so wait for a transaction before you start one that depends on it.
// CommitAsync blocks while the queue is full. tx must not change until the wait has ended.
func (v *Vault) CommitAsync(ctx context.Context, tx *Tx) (wait func() (*Receipt, error)) {
	await := v.engine().CommitAsync(ctx, tx.engine())
	return func() (*Receipt, error) { return receiptOf(await()) }
}

// Admits returns the error that [Vault.Commit] would return because of a limit, the policy, the signature or a
// write-once key. It writes nothing and does not test conditions. If the transaction's ID was already used, it may be a
// retry, so write-once keys are not tested. A vault that was opened for reading answers as if it could be written.
func (v *Vault) Admits(tx *Tx) error { return public(v.engine().Admits(tx.engine())) }

// CheckFiling returns the error that [Vault.Commit] would return because of the transaction's class or data subject, and
// reports whether a value would be encrypted. It reads only the keys of the ops; without ops it answers for the class.
// Call it before [Vault.StageFor], so that a value that was meant to be encrypted never reaches the disk in clear text.
// [Vault.Admits] includes this check.
func (v *Vault) CheckFiling(tx *Tx) (encrypted bool, err error) {
	return publicResult(v.engine().CheckFiling(tx.engine()))
}

// Used finds the record in which an actor used an idempotency id. A new request with that id would get that record's
// receipt, or be refused.
func (v *Vault) Used(actor, id string) (seq uint64, used bool, err error) {
	return v.engine().Used(actor, id)
}

// Receipt is the result of a commit.
type Receipt struct {
	Seq        uint64      // the number of the transaction's record
	Size       uint64      // of the tree, right after the commit that made it durable
	Root       merkle.Hash // of the tree at Size
	Time       time.Time   // of the record
	Commit     []byte      // the commit line, which is record Size-1
	Checkpoint []byte      // the signed note over Size and Root
	Replayed   bool        // the transaction was a retry, and this is its first receipt again

	// Warnings name values without a binding that have less protection than the previous version of their key, or than
	// the default class gives, and say if the default retention could not lock the values. The transaction is committed
	// all the same. There are at most seven.
	Warnings []string

	view *View
}

func receiptOf(r *vault.Receipt, err error) (*Receipt, error) {
	if r == nil {
		return nil, public(err)
	}
	return &Receipt{
		Seq: r.Seq, Size: r.Size, Root: r.Root, Time: r.Time, Commit: r.Commit, Checkpoint: r.Checkpoint, Replayed: r.Replayed,
		Warnings: r.Warnings, view: (*View)(r.View()),
	}, public(err)
}

// Proof returns the C2SP tlog-proof that the transaction's record is under the receipt's checkpoint.
func (r *Receipt) Proof() ([]byte, error) { return r.view.ProveRecord(r.Seq) }

// Under returns the receipt with the checkpoint of another view of its vault, such as one that witnesses have
// cosigned. The view must not be older than the receipt.
func (r *Receipt) Under(w *View) *Receipt {
	later, view := *r, w.engine()
	later.Size, later.Root, later.Commit, later.Checkpoint, later.view = view.Size(), view.Head().Root, view.CommitText(), view.Note(), w
	return &later
}
