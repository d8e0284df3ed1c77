package client

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// fact is a proven key under retention/ in the system space, with the record that wrote it.
type fact struct {
	key  string
	note retain.Note
	seq  uint64
	time time.Time
	tx   *record.Tx
}

// facts yields all facts with a prefix, as of a record, or now if at is 0.
func (c *Client) facts(ctx context.Context, prefix string, at uint64) iter.Seq2[fact, error] {
	return c.listFacts(ctx, prefix, at, c.readFact)
}

// notes is [Client.facts] for a caller that needs neither the time nor the transaction, which cost one request for each.
func (c *Client) notes(ctx context.Context, prefix string) iter.Seq2[fact, error] {
	return c.listFacts(ctx, prefix, 0, func(ctx context.Context, it Item) (fact, error) {
		if it.Content == nil {
			return c.readFact(ctx, it)
		}
		note, err := retain.ParseNote(it.Content)
		if err != nil {
			err = unreadableFact(string(it.Key), err)
		}
		return fact{key: string(it.Key), note: note, seq: it.Seq}, err
	})
}

func (c *Client) listFacts(ctx context.Context, prefix string, at uint64, read func(context.Context, Item) (fact, error)) iter.Seq2[fact, error] {
	return func(yield func(fact, error) bool) {
		for it, err := range c.List(ctx, record.RangeSubject{Space: record.SpaceSystem, Prefix: []byte(prefix), At: at}, ListOptions{Prefetch: true, System: true}) {
			var f fact
			if err == nil {
				f, err = read(ctx, it)
			}
			if !yield(f, err) || err != nil {
				return
			}
		}
	}
}

func (c *Client) readFact(ctx context.Context, it Item) (f fact, err error) {
	f = fact{key: string(it.Key), seq: it.Seq}
	if f.tx, f.time, err = c.transaction(ctx, it.Seq); err != nil {
		return f, err
	}
	if it.Content == nil { // it did not fit into the answer
		if it.Size > retain.MaxFact {
			return f, lie(fmt.Errorf("the fact %q has %d bytes", it.Key, it.Size))
		}
		if it.Content, err = c.contentOf(ctx, record.SpaceSystem, it.Key, VersionOf(it.Present)); err != nil {
			return f, err
		}
	}
	if f.note, err = retain.ParseNote(it.Content); err != nil {
		return f, unreadableFact(string(it.Key), err)
	}
	return f, nil
}

// transaction proves a record of which the server has said that it is a transaction.
func (c *Client) transaction(ctx context.Context, seq uint64) (*record.Tx, time.Time, error) {
	r, err := c.Record(ctx, seq)
	if connect.CodeOf(err) == connect.CodeOutOfRange {
		err = lie(err)
	}
	if err != nil {
		return nil, time.Time{}, err
	}
	tx, ok := r.Record.Body.(*record.Tx)
	if !ok {
		return nil, time.Time{}, lie(fmt.Errorf("record %d is not a transaction", seq))
	}
	return tx, r.Record.Time, nil
}

// factsOf returns the proven ops of a transaction that write facts, or confirm the holds.
func (c *Client) factsOf(ctx context.Context, seq uint64) ([]record.Op, error) {
	tx, _, err := c.transaction(ctx, seq)
	if err != nil {
		return nil, err
	}
	ops, err := c.Ops(ctx, seq, tx)
	return slices.DeleteFunc(ops, func(op record.Op) bool {
		confirms := op.Space == record.SpaceSystem && strings.HasPrefix(string(op.Key), retain.ConfirmedPrefix)
		return !retain.IsFact(&op) && !confirms
	}), err
}

// unreadableFact is the error for a fact that is proven to be in the log, so that the server has not lied.
func unreadableFact(key string, err error) error {
	return fmt.Errorf("client: the fact %q: %w; if a newer release wrote it, upgrade this client", key, err)
}
