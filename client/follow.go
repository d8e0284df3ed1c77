package client

import (
	"context"
	"fmt"
	"io"
	"iter"

	"connectrpc.com/connect"

	"graven/merkle"
	"graven/proof"
	"graven/server/ledgerpb"
)

// Follow yields the lines of the log from a record on, and then those that are committed, as it
// happens: to the end of ctx, or until an error. Of each message the client builds the tree and
// holds its root against a signed checkpoint before it yields a line.
func (c *Client) Follow(ctx context.Context, from uint64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		size := c.memory.newest().Size
		stream, err := c.api.Follow(ctx, connect.NewRequest(&ledgerpb.FollowRequest{Vault: c.vault, From: from}))
		if err != nil {
			yield(nil, err)
			return
		}
		defer stream.Close()
		var tree merkle.Tree
		for first := true; stream.Receive(); first = false {
			m := stream.Msg()
			if first {
				tree, err = merkle.ReadTree(from, edge(m.Edge))
			}
			if err == nil && m.First != tree.Size() {
				err = fmt.Errorf("received record %d, expected record %d", m.First, tree.Size())
			}
			if err != nil {
				yield(nil, lie(err))
				return
			}
			if err := c.grow(ctx, &tree, size, m); err != nil {
				yield(nil, err)
				return
			}
			for _, line := range m.Records {
				if !yield([]byte(line), nil) {
					return
				}
			}
		}
		if err = stream.Err(); err == nil {
			err = fmt.Errorf("client: the server ended the stream at record %d: %w", tree.Size(), io.ErrUnexpectedEOF)
		}
		yield(nil, err)
	}
}

// grow adds the records of a message to the tree, whose root must be proven then.
func (c *Client) grow(ctx context.Context, tree *merkle.Tree, size uint64, m *ledgerpb.FollowResponse) error {
	for _, line := range m.Records {
		tree.Append(merkle.LeafHash([]byte(line)))
	}
	r, err := c.proven(ctx, size, m.Proof, "")
	if err != nil {
		return err
	}
	claim, ok := r.Claim().(proof.Consistent)
	if !ok || claim.Size != tree.Size() || claim.Root != tree.Root() {
		return lie(fmt.Errorf("the proof is for %s, and does not match the received records %d to %d", r.Subject(), m.First, tree.Size()))
	}
	return nil
}

// edge are the hashes that a tree goes on from, as the server sends them. A wrong one gives a
// wrong root.
type edge []string

// ReadHashes implements [merkle.HashReader].
func (e edge) ReadHashes([]merkle.NodeID) ([]merkle.Hash, error) {
	hashes := make([]merkle.Hash, len(e))
	for i, text := range e {
		var err error
		if hashes[i], err = merkle.ParseHash(text); err != nil {
			return nil, err
		}
	}
	return hashes, nil
}
