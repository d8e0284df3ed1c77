package client

import (
	"context"
	"fmt"
	"io"

	"connectrpc.com/connect"

	"graven/internal/format/authorship"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Authorship returns who wrote the transaction in a record, for whom it claims to act, when and why, all verified. Pass
// the Seq of a version or of an event. It requires a grant for the whole vault, and the role read or audit for the reason.
// An encrypted reason is decrypted, and one that is proven to be erased is no error. If the record is not a transaction,
// the error is [errvalue.ErrNotFound].
func (c *Client) Authorship(ctx context.Context, seq uint64) (record.Authorship, error) {
	r, err := c.Record(ctx, seq)
	if err != nil {
		return record.Authorship{}, err
	}
	tx, is := r.Record.Body.(*record.Tx)
	if !is {
		return record.Authorship{}, fmt.Errorf("transaction %d: %w: the record is of another kind", seq, errvalue.ErrNotFound)
	}
	a := record.Authorship{Actor: tx.Actor, Time: r.Record.Time}
	if tx.Wide != nil && c.LacksReason(ctx, seq, tx.Wide) {
		return a, nil
	}
	ops, err := c.Ops(ctx, seq, tx)
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		a.ReasonMissing, a.ClaimedActorMissing = authorship.Unreadable, authorship.Unreadable
		return a, nil
	} else if err != nil {
		return record.Authorship{}, err
	}
	err = authorship.AddReason(&a, ops, func(number int) ([]byte, error) {
		value := c.ValueOf(ctx, seq, number, &ops[number])
		defer value.Close()
		text, err := io.ReadAll(value)
		if connect.CodeOf(err) == connect.CodePermissionDenied {
			return nil, authorship.ErrUnreadable
		}
		return text, err
	})
	return a, err
}

// LacksReason reports whether the proof of a wide transaction's last op shows that it has no reason, which saves downloading
// all its ops.
func (c *Client) LacksReason(ctx context.Context, seq uint64, wide *record.Wide) bool {
	p, err := c.Prove(ctx, fmt.Sprintf(`op:{"seq":%d,"op":%d}`, seq, wide.Count-1), ProveOptions{})
	if err != nil {
		return false
	}
	last, ok := p.Claim().(proof.OpProven)
	return ok && authorship.EndsWithoutReason(&last.Op)
}
