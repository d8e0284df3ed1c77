package client

// The lines of a shared batch of events are encrypted by themselves (docs/format.md §58). Only the answer to a proof has room for
// their keys, and for the proofs that its empty lines are erased.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
)

// checkErasedLines requires a proof of erasure for each line that the keys leave sealed.
func (c *Client) checkErasedLines(ctx context.Context, keys map[record.ID]*encryption.ValueKey, proofs []string) error {
	gone := map[string]bool{}
	for _, file := range proofs {
		r, err := c.proven(ctx, 0, file, "") // an erasure is final, so any checkpoint of this history serves
		if err != nil {
			return err
		}
		if fact := factOf(r.Claim()); fact.Kind == record.OpPut && fact.Space == record.SpaceSystem {
			gone[string(fact.Key)] = true
		}
	}
	for _, key := range keys {
		for line := range key.Lines() {
			proven := !line.Sealed || c.trustErasures
			for i := 0; i < len(retain.Losses) && !proven; i++ {
				proven = gone[retain.GoneKey(retain.Losses[i], line.DataKey.String())]
			}
			if !proven {
				return fmt.Errorf("the server says that the events under data key %v are erased; %w", line.DataKey, ErrUnproven)
			}
		}
	}
	return nil
}

// factOf returns the op that a claim proves, or the zero value.
func factOf(claim proof.Claim) record.Op {
	switch p := claim.(type) {
	case proof.Present:
		return record.Op{Kind: record.OpPut, Space: p.Space, Key: p.Key, Value: p.Value}
	case proof.OpProven:
		return p.Op
	}
	return record.Op{}
}

// openedBatch is the plaintext of a shared batch.
type openedBatch struct {
	io.Reader
	key *encryption.ValueKey
	err error
}

func (b *openedBatch) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	return b.Reader.Read(p)
}

func (*openedBatch) Close() error { return nil }

// openShared reads a shared batch, whose key has one version. sealed is the stream of that value, which says why it is left out.
func (c *Client) openShared(ctx context.Context, key []byte, sealed *stream) *openedBatch {
	defer sealed.Close()
	p, err := c.Prove(ctx, "past:"+record.FormatSubject(record.SpaceUser, key), ProveOptions{Values: true})
	if err != nil {
		return &openedBatch{err: err}
	}
	if plain, has := p.Values[sealed.id]; has {
		return &openedBatch{Reader: bytes.NewReader(plain), key: p.keys[sealed.id]}
	}
	if _, err = sealed.Read(make([]byte, 1)); err == nil || errors.Is(err, io.EOF) {
		err = lie(errors.New("the server can read a shared batch, but gives no plaintext that has its hash"))
	}
	return &openedBatch{err: err}
}

// describeShared gives an op the value and the size that a shared batch has under a key.
func (c Content) describeShared(op *record.Op, key *encryption.ValueKey) (err error) {
	plain := c.bytes
	if c.upload != "" {
		if plain, err = io.ReadAll(io.NewSectionReader(c.source, 0, int64(c.size))); err != nil {
			return err
		}
	}
	stored := key.Encrypt(plain)
	if stored == nil || !retain.IsShared(op) {
		return lie(errors.New("its key does not have the lines of the value"))
	}
	op.Value, op.Size = record.IDOf(stored), uint64(len(stored))
	return nil
}
