package client

import (
	"context"
	"errors"
	"slices"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

// To prove a list of the past, a server may have to replay its log. But a key never leaves the state, not even when it is
// deleted, so the present list of a range names every key that the range ever had, and one key's past has a short proof.
// A small list of the distant past is put together from those.
const (
	// distantPast is how many records must lie on both sides of a position. The server replays fewer quickly.
	distantPast = 2048
	// A list of at most fewKeys needs only recentPast records after its position. Even then the server may have no state
	// pages before it.
	fewKeys, recentPast = 4, 16
	// maxPresentKeys bounds the keys with a value that the range has now.
	maxPresentKeys = 256
	// maxPastProofs bounds the keys that were written since. Each takes a request, which a read ledger records.
	maxPastProofs = 64
)

// listFromPresent returns a whole list of the past, or false if the server must prove that list itself.
func (c *Client) listFromPresent(ctx context.Context, s record.RangeSubject, o ListOptions) (items []Item, ok bool, err error) {
	known := c.memory.newest().Size
	later := uint64(distantPast)
	if 0 < s.Limit && s.Limit <= fewKeys {
		later = recentPast
	}
	if s.Compact || !s.Time.IsZero() || s.At < distantPast || s.At >= known || known-s.At < later {
		return nil, false, nil
	}
	items, ok, err = c.undoLaterWrites(ctx, s, o)
	if err != nil && !errors.Is(err, ErrLie) { // a grant for a prefix gets the list, but no proof of a key's past
		return nil, false, nil
	}
	return items, ok, err
}

func (c *Client) undoLaterWrites(ctx context.Context, s record.RangeSubject, o ListOptions) (items []Item, ok bool, err error) {
	now := s
	now.At, now.Limit = 0, maxPresentKeys
	if s.Limit > 0 && s.Limit < maxPresentKeys/4 {
		now.Limit = 4 * s.Limit // some are younger than the position
	}
	p, err := c.Prove(ctx, "list:"+now.Format(), ProveOptions{Values: o.Prefetch})
	if err != nil {
		return nil, false, err
	}
	page := p.Claim().(proof.Listed) // its subject says so
	leaves := slices.Clone(page.Leaves)
	if s.Reverse {
		slices.Reverse(leaves)
	}
	if s.Limit == 0 && (page.More || writtenSince(leaves, s.At) > maxPastProofs) {
		return nil, false, nil
	}
	proofs := 0
	for i, it := range itemsOf(page, p.Values) {
		leaf := leaves[i]
		if leaf.Created > s.At {
			continue
		}
		if leaf.Seq > s.At {
			if proofs++; proofs > maxPastProofs {
				return nil, false, nil
			}
			if it, err = c.pastItem(ctx, s.Space, it.Key, s.At, o); err != nil {
				return nil, false, err
			}
			if it.Created = leaf.Created; it.Deleted { // a list says no more of a deleted key
				it.Present = proof.Present{Space: s.Space, Key: it.Key}
			}
		}
		if it.Deleted && !o.Deleted {
			continue
		}
		if items = append(items, it); uint64(len(items)) == s.Limit {
			return items, true, nil
		}
	}
	return items, !page.More, nil
}

// writtenSince counts the keys that had a version at a position, and have got another.
func writtenSince(leaves []state.Leaf, at uint64) (count int) {
	for _, leaf := range leaves {
		if leaf.Created <= at && leaf.Seq > at {
			count++
		}
	}
	return count
}

// pastItem returns a key as it was after a record.
func (c *Client) pastItem(ctx context.Context, space byte, key []byte, at uint64, o ListOptions) (Item, error) {
	p, err := c.Prove(ctx, "past:"+record.FormatSubjectAt(space, key, record.Moment{At: at}), ProveOptions{Values: o.Prefetch})
	if err != nil {
		return Item{}, err
	}
	v := p.Version()
	return Item{
		Present: proof.Present{Space: space, Key: key, Seq: v.Seq, N: v.N, Value: v.Value, Size: v.Size, Type: v.Type, Enc: v.Enc, Op: v.Op},
		Deleted: !v.Live, Content: p.Values[v.Value],
	}, nil
}
