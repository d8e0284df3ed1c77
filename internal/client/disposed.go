package client

// Verifies that a disposal has destroyed a value (docs/format.md, section 28.1).

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// storedValues are the values of a record, each with the id of its chunk list, or zero.
type storedValues struct {
	seq   uint64
	class string // as in the record
	lists map[record.ID]record.ID
}

// valuesOf keeps its last results, because the values of a wide transaction are often read one after the other.
func (c *Client) valuesOf(ctx context.Context, seq uint64) (*storedValues, error) {
	slot := &c.stored[seq%uint64(len(c.stored))]
	if last := slot.Load(); last != nil && last.seq == seq {
		return last, nil
	}
	r, err := c.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	values := &storedValues{seq: seq, lists: map[record.ID]record.ID{}}
	if tx, is := r.Record.Body.(*record.Tx); is {
		ops, err := c.Ops(ctx, seq, tx)
		if err != nil {
			return nil, err
		}
		values.class = tx.Class
		for _, op := range ops {
			if op.Chunks != nil {
				values.lists[op.Value] = *op.Chunks
			} else if op.HasValue() {
				values.lists[op.Value] = record.ID{}
			}
		}
	}
	slot.Store(values)
	return values, nil
}

// proveDisposal checks that record by is a disposal, and that a disposed block held the value of a stream. That block may
// have another record, because several classes can have the same bytes.
// first is the server's hint at the first record with the value, or 0.
func (c *Client) proveDisposal(ctx context.Context, by, first uint64, s *stream) error {
	own, err := c.valuesOf(ctx, s.seq)
	if err != nil {
		return err
	}
	var named, covered bool
	var earlier []retain.Disposal
	for it, err := range c.List(ctx, record.RangeSubject{Prefix: []byte(retain.DisposePrefix)}, ListOptions{Prefetch: true, System: true}) {
		if err != nil {
			return err
		}
		named = named || it.Seq == by
		d, err := retain.ParseDisposal(it.Content)
		if errors.Is(err, retain.ErrNewerDisposal) && it.Seq == by {
			return newerDisposal(by, err)
		}
		takes := err == nil && d.List == own.lists[s.id] && !d.Spares(s.id)
		// Ciphertext is unique, but a later record may repeat a value in clear text, and then refers to the earlier block.
		if takes && !covered && d.From <= s.seq && s.seq <= it.Seq && (s.enc == "" || s.seq <= d.To && it.Seq == by) {
			at := s.seq
			if at > d.To {
				at, earlier = first, append(earlier, d)
			}
			if covered, err = c.blockHeld(ctx, d, max(at, d.From), min(at, d.To), own.class, s.id); err != nil {
				return err
			}
		}
		if named && covered {
			return nil
		}
	}
	if !named {
		return lie(errNotRecorded)
	}
	for _, d := range earlier {
		if held, err := c.blockHeld(ctx, d, d.From, d.To, own.class, s.id); held || err != nil {
			return err
		}
	}
	return lie(ErrNotDisposed)
}

func newerDisposal(seq uint64, err error) error {
	return lie(fmt.Errorf("%w: the disposal in record %d: %w", proof.ErrUnknownVersion, seq, err))
}

// blockHeld reports whether one of the records [from, to] put a value of a class into a disposed block.
func (c *Client) blockHeld(ctx context.Context, d retain.Disposal, from, to uint64, class string, value record.ID) (bool, error) {
	if from > to {
		return false, nil
	}
	r, err := c.Record(ctx, d.Record)
	if err != nil {
		return false, err
	}
	name, err := c.className(ctx, class)
	if block, is := r.Record.Body.(*record.Block); err != nil || !is || block.Class != name {
		return false, err
	}
	for seq := from; seq <= to; seq++ {
		values, err := c.valuesOf(ctx, seq)
		if err != nil {
			return false, err
		}
		if list, has := values.lists[value]; has && list == d.List && values.class == class {
			return true, nil
		}
	}
	return false, nil
}
