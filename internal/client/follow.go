package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strconv"
	"time"

	"connectrpc.com/connect"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/paging"
)

// Follow yields the records of the log from one on, and then those that are committed, as it
// happens: to the end of ctx, or until an error. Of each message the client builds the tree and
// holds its root against a signed checkpoint before it yields a record. [Client.OpsOf] gives a transaction's ops.
//
// If the stream breaks, Follow resumes at the next record, and gives up after [Options.Patience]
// without progress. A proxy that ends an idle stream does not count as a failure. A cluster node that is
// cut off ends the stream with [connect.CodeUnavailable], which does.
func (c *Client) Follow(ctx context.Context, from uint64) iter.Seq2[*proof.RecordProven, error] {
	return func(yield func(*proof.RecordProven, error) bool) {
		for m, err := range c.messages(ctx, span{from: from}) {
			if err != nil {
				yield(nil, err)
				return
			}
			for i, line := range m.Records {
				if r, err := parseProven(m.First+uint64(i), []byte(line)); !yield(r, err) || err != nil {
					return
				}
			}
		}
	}
}

// parseProven parses a line that is proven to be record seq.
func parseProven(seq uint64, line []byte) (*proof.RecordProven, error) {
	r, err := record.Parse(line)
	if err == nil && r.Seq != seq {
		err = fmt.Errorf("it calls itself record %d", r.Seq)
	}
	if err != nil {
		return nil, lie(fmt.Errorf("%w: record %d: %w", proof.ErrDamaged, seq, err))
	}
	return &proof.RecordProven{Seq: seq, Line: line, Record: r}, nil
}

// span is what a stream is asked for.
type span struct {
	from   uint64
	end    uint64 // the first record that is not needed; 0: all are
	values bool
}

func (s span) request(vault string) *connect.Request[ledgerpb.FollowRequest] {
	request := connect.NewRequest(&ledgerpb.FollowRequest{Vault: vault, From: s.from})
	if s.end > 0 {
		request.Header().Set(paging.LimitHeader, strconv.FormatUint(s.end-s.from, 10))
	}
	if s.values {
		request.Header().Set(paging.ValuesHeader, "true")
	}
	return request
}

// messages yields verified messages until the caller stops, and resumes a stream that breaks or ends.
func (c *Client) messages(ctx context.Context, s span) iter.Seq2[*ledgerpb.FollowResponse, error] {
	return func(yield func(*ledgerpb.FollowResponse, error) bool) {
		for next, tries := s.from, c.line.attempts(); ; {
			token, _ := c.line.currentToken(ctx) // the request reports a failure
			first, began := next, time.Now()
			err := c.followOnce(ctx, span{first, s.end, s.values}, func(m *ledgerpb.FollowResponse) bool {
				next += uint64(len(m.Records))
				return yield(m, nil)
			})
			if err == nil {
				return
			}
			lasted := time.Since(began)
			if next > first || wasAccepted(err, lasted) || c.line.outlivedToken(ctx, err, token, lasted) || c.wasIdle(ctx, err, next, lasted) {
				tries.forget()
			}
			if !errors.As(err, new(*brokenStream)) || !tries.again(ctx, err) {
				yield(nil, err)
				return
			}
		}
	}
}

// minIdle is the least time for which a stream must have been open to count as idle.
const minIdle = 10 * time.Millisecond

// minAccepted is longer than a node that is cut off takes to refuse a stream.
const minAccepted = 20 * time.Second

// wasAccepted reports whether the server has ended a stream that had worked. That failure is then the first of a new
// outage, even if no record has come since the previous one.
func wasAccepted(err error, lasted time.Duration) bool {
	return lasted >= minAccepted && connect.IsWireError(err)
}

// brokenStream is an error of the stream itself, as opposed to a message that failed verification.
type brokenStream struct{ error }

func (e *brokenStream) Unwrap() error { return e.error }

// wasIdle reports whether a stream ended only because it had nothing to send: the server gave no
// reason, still answers, and has no record from next on.
func (c *Client) wasIdle(ctx context.Context, err error, next uint64, lasted time.Duration) bool {
	return lasted >= minIdle && errors.As(err, new(*brokenStream)) && !connect.IsWireError(err) && c.Update(ctx) == nil && c.memory.newest().Size <= next
}

// followOnce reads one stream. It returns nil only if yield asked to stop.
func (c *Client) followOnce(ctx context.Context, s span, yield func(*ledgerpb.FollowResponse) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	size, err := c.memory.refresh()
	if err != nil {
		return err
	}
	stream, err := c.api.Follow(ctx, s.request(c.vault))
	if err != nil {
		return &brokenStream{classify(err)}
	}
	defer stream.Close()
	defer cancel() // before Close, which would wait for the rest of the stream
	var tree merkle.Tree
	next := s.from
	for first := true; stream.Receive(); first = false {
		m := stream.Msg()
		if first {
			tree, err = merkle.ReadTree(s.from, edge(m.Edge))
		}
		if err == nil && m.First != next {
			err = fmt.Errorf("received record %d, expected record %d", m.First, next)
		}
		if err != nil {
			return lie(err)
		}
		if err := c.grow(ctx, &tree, size, m); err != nil {
			return err
		}
		next = tree.Size()
		if !yield(m) {
			return nil
		}
	}
	if err = stream.Err(); err == nil {
		err = fmt.Errorf("client: the server ended the stream at record %d: %w", next, io.ErrUnexpectedEOF)
	}
	return &brokenStream{classify(err)}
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
