package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/library"
)

// These are the same types as in package graven, which describes them.
type (
	Ledger        = library.Ledger
	Tx            = library.Tx
	PutOptions    = library.PutOptions
	DeleteOptions = library.DeleteOptions
	Content       = library.Content
	Receipt       = library.Receipt
	Found         = library.Found
	Hit           = library.Hit
)

// MaxInline is the length in bytes of the longest value that needs no staging.
const MaxInline = client.MaxInline

// Bytes returns b as a value of at most [MaxInline] bytes. Do not change b until the transaction is committed.
func Bytes(b []byte) Content { return library.Bytes(b) }

// Stage is [Client.StageFor] with the default class.
func (c *Client) Stage(ctx context.Context, r io.ReaderAt, size int64) (Content, error) {
	v, err := c.inner().Stage(ctx, r, size)
	return c.staged(ctx, v), err
}

// StageFor reads a value of any size. It uploads a long one in parts, and resumes after a lost connection. Use the result
// in one transaction of that class, or discard it.
//
// For an encrypted class, no plaintext reaches the server's disk. A long value is then read twice. Keep r readable until
// the commit: to verify a replayed receipt, the client must otherwise download the value, which requires the role read.
func (c *Client) StageFor(ctx context.Context, r io.ReaderAt, size int64, class string) (Content, error) {
	v, err := c.inner().StageFor(ctx, r, size, class)
	return c.staged(ctx, v), err
}

func (c *Client) staged(ctx context.Context, v client.Content) Content {
	return library.Staged(v, v.ID(), v.Size(), func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_ = c.inner().Discard(ctx, v) // otherwise the server drops the upload after an hour
	})
}

// Commit commits a transaction, and returns when it is proven to be in the log. It sends a lost request again, which
// happens only once. After an [*UnconfirmedError], commit the same Tx again to learn the outcome. A staged
// value is released once its commit is confirmed, so stage it again to repeat such a commit under its ID.
//
// The server records the owner of the token as the actor, so a Tx with an Actor or a Sign is [ErrInvalid].
func (c *Client) Commit(ctx context.Context, tx *Tx) (*Receipt, error) {
	t, err := requestOf(tx)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	r, err := c.inner().Commit(ctx, t)
	if library.NoteOutcome(tx, t.ID, err); err != nil {
		return nil, c.provenAbsent(ctx, tx, err)
	}
	return library.WithProof(&Receipt{
		Seq: r.Seq, Time: r.Time, Size: r.Checkpoint.Size, Root: r.Checkpoint.Root, Checkpoint: r.Note, Replayed: r.Replayed, Warnings: r.Warnings,
	}, proofFile(r.Proof)), nil
}

// provenAbsent lets the refusal to delete an absent key match [ErrNotFound], as in an embedded vault. A program may take
// that for "already deleted", so the absence must be proven.
func (c *Client) provenAbsent(ctx context.Context, tx *Tx, refusal error) error {
	if connect.CodeOf(refusal) != connect.CodeNotFound || errors.Is(refusal, ErrUnknown) {
		return refusal
	}
	ops, _ := library.Ops[client.Content](tx) // they were read for the commit
	for _, op := range ops {
		if op.Kind != library.Delete || op.AllowAbsent {
			continue
		}
		if _, err := c.Lookup(ctx, op.Key, record.Moment{}); errors.Is(err, ErrNotFound) {
			return fmt.Errorf("client: the key %q cannot be deleted: %w", op.Key, ErrNotFound)
		} else if err != nil {
			break
		}
	}
	return refusal
}

type proofFile []byte

func (f proofFile) Proof() ([]byte, error) { return f, nil }

func requestOf(tx *Tx) (*client.Tx, error) {
	ops, err := library.Ops[client.Content](tx)
	if err != nil {
		return nil, err
	}
	if tx.Actor != "" || tx.Sign != nil {
		return nil, fmt.Errorf("client: %w: a server records the owner of the token as the actor; leave Tx.Actor and Tx.Sign unset", ErrInvalid)
	}
	t := &client.Tx{ID: tx.ID, Reason: tx.Reason, ClaimedActor: tx.ClaimedActor, Class: tx.Class, DataSubject: tx.DataSubject}
	for _, op := range ops {
		switch op.Kind {
		case library.Put:
			t.Put(op.Key, contentOf(op.Content), client.PutOptions{Type: op.Type, If: op.If})
		case library.Append:
			t.Append(contentOf(op.Content), op.Type)
		case library.Delete:
			t.Delete(op.Key, client.DeleteOptions{AllowAbsent: op.AllowAbsent, If: op.If})
		case library.Require:
			t.Require(op.Key, *op.If)
		case library.RequireUnchanged:
			t.RequireUnchanged(op.Key, op.To, op.Since)
		}
	}
	return t, nil
}

func contentOf(c Content) client.Content {
	content, subject := library.Open(c, client.Bytes)
	return content.About(subject)
}
