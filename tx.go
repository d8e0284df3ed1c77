package graven

import (
	"bytes"
	"cmp"
	"context"
	"io"

	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/library"
)

// Ledger is what a [Vault] and the client of a server both offer, with the same errors:
//
//	Commit(ctx context.Context, tx *Tx) (*Receipt, error)
//	Get(ctx context.Context, key []byte, at record.Moment) (*Found, error)
type Ledger = library.Ledger

var _ Ledger = (*Vault)(nil)

// Tx is a transaction under construction: puts, deletes and appends that happen together or not at all. A key may
// occur in it only once. Build it in one goroutine, and pass it to [Vault.Commit]. The zero value is empty.
//
// Its fields are Actor, ID, Reason, ClaimedActor, Class, DataSubject and Sign. These methods add an op, and return the transaction:
//
//	Put(key []byte, c Content, o PutOptions)
//	Delete(key []byte, o DeleteOptions)
//	Append(c Content, mediaType string)             // a value without a key
//	Require(key []byte, c record.Cond)              // a condition on a key that it does not write
//	RequireUnchanged(from, to []byte, since uint64) // a condition on a range of keys
type Tx = library.Tx

// PutOptions are the media Type of a put, and a condition If. This one holds if the key is unchanged since entry was read:
//
//	&record.Cond{Kind: record.AtSeq, Seq: entry.Seq}
type PutOptions = library.PutOptions

// DeleteOptions are the condition If of a delete, and AllowAbsent, without which an absent key fails it.
type DeleteOptions = library.DeleteOptions

// Content is a value for a transaction. It comes from [Bytes] or [Vault.Stage].
type Content = library.Content

// Receipt is the result of a commit: the Seq and Time of its record, the signed Checkpoint that covers it, Warnings,
// and whether it was Replayed for a retry. Its method Proof returns the file that shows the record to others.
type Receipt = library.Receipt

// Found is a version of a key, such as its Seq and its number N, with its Content and its Proof.
type Found = library.Found

// Bytes returns b as a value. Do not change b until the transaction is committed. A value above the vault's value
// limit, which is 256 KiB by default, must be staged instead; [Vault.StageBytes] takes any size.
func Bytes(b []byte) Content { return library.Bytes(b) }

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
	return library.Staged(c, c.ID(), c.Size(), c.Discard), err
}

// StageBytes is [Vault.StageFor] for bytes in memory. Do not change them until the transaction is committed.
func (v *Vault) StageBytes(ctx context.Context, b []byte, class string) (Content, error) {
	c, err := v.engine().StageBytes(ctx, b, class)
	return library.Staged(c, c.ID(), c.Size(), c.Discard), err
}

// Commit makes a transaction durable and returns its receipt. It returns when the transaction is synced and signed.
//
// If ctx ends while the transaction is still waiting, nothing is written, and the error is that of ctx, or [ErrBusy] if
// the queue was full. If ctx ends later, the error is [ErrUnknown] and the commit continues. Committing it again with
// the same ID then returns the outcome, even if the policy no longer allows it.
func (v *Vault) Commit(ctx context.Context, tx *Tx) (*Receipt, error) {
	t, err := engineTx(tx)
	if err != nil {
		return nil, err
	}
	return receiptOf(v.engine().Commit(ctx, t))
}

// CommitAsync starts [Vault.Commit], and returns a function that waits for its result. Call that function once.
// Transactions that are started one after the other can share a sync, without a goroutine for each.
// Their order in the log is not defined, so wait for a transaction before you start one that depends on it.
// CommitAsync blocks while the queue is full.
func (v *Vault) CommitAsync(ctx context.Context, tx *Tx) (wait func() (*Receipt, error)) {
	t, err := engineTx(tx)
	if err != nil {
		return func() (*Receipt, error) { return nil, err }
	}
	await := v.engine().CommitAsync(ctx, t)
	return func() (*Receipt, error) { return receiptOf(await()) }
}

func engineTx(tx *Tx) (*vault.Tx, error) {
	ops, err := library.Ops[vault.Content](tx)
	if err != nil {
		return nil, err
	}
	t := &vault.Tx{Actor: tx.Actor, ID: tx.ID, Reason: tx.Reason, ClaimedActor: tx.ClaimedActor, Class: tx.Class, DataSubject: tx.DataSubject, Sign: tx.Sign}
	t.Grow(len(ops))
	bytesOf := vault.BytesOfEach(len(ops), func(i int) []byte { return library.BytesIn(&ops[i].Content) })
	content := func(i int) vault.Content {
		c, subject := library.Open(ops[i].Content, func([]byte) vault.Content { return bytesOf(i) })
		if subject != "" {
			return c.Encrypted("", subject)
		}
		return c
	}
	for i := range ops {
		switch op := &ops[i]; op.Kind {
		case library.Put:
			t.Put(op.Key, content(i), vault.PutOptions{Type: op.Type, If: op.If})
		case library.Append:
			t.Append(content(i), op.Type)
		case library.Delete:
			t.Delete(op.Key, vault.DeleteOptions{AllowAbsent: op.AllowAbsent, If: op.If})
		case library.Require:
			t.Require(op.Key, *op.If)
		case library.RequireUnchanged:
			t.RequireUnchanged(op.Key, op.To, op.Since)
		}
	}
	return t, nil
}

func receiptOf(r *vault.Receipt, err error) (*Receipt, error) {
	if r == nil {
		return nil, err
	}
	return library.WithProof(&Receipt{
		Seq: r.Seq, Time: r.Time, Size: r.Size, Root: r.Root, Checkpoint: r.Checkpoint, Replayed: r.Replayed, Warnings: r.Warnings,
	}, r), err
}

// Get returns the version of a key that is in force now, or was at a moment, with its bytes and its proof. The errors are
// those of [View.AsOf], [View.Get] and [Value.Bytes], which are quicker if you need no proof.
func (v *Vault) Get(ctx context.Context, key []byte, at record.Moment) (*Found, error) {
	if v.engine().Closed() {
		return nil, base.OfVault(v.Name(), ErrClosed)
	}
	w, err := v.engine().View().AsOf(at)
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	file, err := prove.Key(w, key) // it refuses an invalid key, as a server does
	if err != nil {
		return nil, err
	}
	e, err := w.Get(key)
	if err != nil {
		return nil, err
	}
	value, err := w.Value(e)
	if err != nil {
		return nil, err
	}
	f := &Found{Proof: file, Key: value.Key()}
	if f.Content, err = value.Bytes(); err != nil {
		return nil, err
	}
	f.Content = bytes.Clone(f.Content) // the vault's cache may have the original
	if f.Version, err = prove.Version(w, e); err != nil {
		return nil, err
	}
	return f, nil
}
