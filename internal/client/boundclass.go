package client

// Disposal frees the blocks of a class, so a record whose values are all bound to one class should have that class. The
// client lets the server choose it, and then verifies the bindings. Other commits cost no further request.

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// checkBoundClass refuses the class of record seq unless a binding gives it to each value. It does not look for a longer
// prefix than one that it has verified: that binding would decide the value's class whatever the record says.
func (c *Client) checkBoundClass(ctx context.Context, seq uint64, ops []record.Op, class string) error {
	unasked := lie(fmt.Errorf("record %d has the class %q, which neither the request nor a binding gives", seq, class))
	var verified [][]byte
	for i := range ops {
		switch op := &ops[i]; {
		case !op.HasValue() || op.Kind == record.OpAppend && retain.KindOf(op).IsCompanion():
		case bytes.HasPrefix(op.Key, []byte(retain.LanePrefix)):
			return unasked
		case !slices.ContainsFunc(verified, func(prefix []byte) bool { return bytes.HasPrefix(op.Key, prefix) }):
			b, err := c.keyBinding(ctx, op.Key, seq)
			if err != nil {
				return fmt.Errorf("the transaction is record %d, but its class %q cannot be verified: %w", seq, class, err)
			}
			if b == nil || b.Class != class {
				return unasked
			}
			verified = append(verified, []byte(b.Scope.Value))
		}
	}
	if len(verified) == 0 {
		return unasked
	}
	return nil
}

// keyBinding proves the binding that a key had at record seq, which may be nil. It searches the present state, because a
// server must rebuild an earlier one. Each bound prefix of the key also begins the last fact that is not after the key.
func (c *Client) keyBinding(ctx context.Context, key []byte, seq uint64) (*retention.Binding, error) {
	all := []byte(retain.BindKey(retention.Scope{Kind: retention.OfPrefix}))
	for longest := slices.Concat(all, key[:min(len(key), retention.MaxScope)]); len(longest) >= len(all); {
		to, _ := record.KeyBehind(longest) // it begins with text, so there is one
		last := record.RangeSubject{Space: record.SpaceSystem, Prefix: all, To: to, Reverse: true, Limit: 1}
		var it Item
		var err error
		for it, err = range c.List(ctx, last, ListOptions{Prefetch: true, Deleted: true, System: true}) {
			break
		}
		if err != nil || it.Key == nil {
			return nil, err
		}
		if bytes.HasPrefix(longest, it.Key) {
			if b, err := c.bindingAt(ctx, it, seq); b != nil || err != nil {
				return b, err
			}
		}
		for !bytes.HasPrefix(it.Key[:len(it.Key)-1], longest) {
			longest = longest[:len(longest)-1]
		}
	}
	return nil, nil
}

// bindingAt returns what the fact of a binding was at record seq, or nil.
func (c *Client) bindingAt(ctx context.Context, now Item, seq uint64) (*retention.Binding, error) {
	text := now.Content
	if now.Deleted || now.Seq > seq {
		p, err := c.Prove(ctx, "past:"+record.FormatSubjectAt(record.SpaceSystem, now.Key, record.Moment{At: seq}), ProveOptions{Values: true})
		if err != nil || !p.Version().Live {
			return nil, err
		}
		text = p.Values[p.Version().Value]
	}
	note, err := retain.ParseNote(text)
	return note.Binding, err
}
