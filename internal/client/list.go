package client

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// ListOptions say what a list is to have.
type ListOptions struct {
	// Values asks for the values of its keys. One that is erased or above 256 MiB comes as an error beside its item,
	// after which the list can go on.
	Values bool
	// Prefetch asks only for the values that fit into the answers. The Content of the others is nil.
	Prefetch bool

	Deleted bool // keys that had a value and have none
	// System lists the system space, whose number 0 otherwise means the space of users.
	System bool
}

// Item is a key of a list.
type Item struct {
	proof.Present // of a deleted key Space and Key alone
	Deleted       bool
	// Content are the bytes of the value, if they were asked for.
	Content []byte
}

// List yields the keys of a range that have a value, all as of one moment. Nobody has left any
// out. It asks for as many at a time as an answer should hold. Space 0 means users' keys.
//
// A list is proven as of a commit. Where the moment is between two, what the records since the
// first of them wrote is looked up key by key. A small list of the distant past is instead
// derived from the present one, with the past of each key that was written since.
func (c *Client) List(ctx context.Context, s record.RangeSubject, o ListOptions) iter.Seq2[Item, error] {
	if s.Space == 0 && !o.System {
		s.Space = record.SpaceUser
	}
	o.Prefetch = o.Prefetch || o.Values
	return func(yield func(Item, error) bool) {
		for it, err := range c.list(ctx, s, o) {
			if err == nil && o.Values && !it.Deleted && it.Content == nil {
				it.Content, err = c.contentOf(ctx, s.Space, it.Key, VersionOf(it.Present))
			}
			if !yield(it, err) {
				return
			}
		}
	}
}

func (c *Client) list(ctx context.Context, s record.RangeSubject, o ListOptions) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		if items, ok, err := c.listFromPresent(ctx, s, o); err != nil {
			yield(Item{}, err)
			return
		} else if ok {
			for _, it := range items {
				if !yield(it, nil) {
					return
				}
			}
			return
		}
		wanted, n := s.Limit, uint64(0)
		give := func(it Item) bool {
			if it.Deleted && !o.Deleted {
				return true
			}
			n++
			return yield(it, nil) && n != wanted
		}
		var late []Item
		for first := true; ; first = false {
			if s.Limit = maxPage; wanted > 0 {
				s.Limit = min(wanted-n, maxPage)
			}
			p, err := c.Prove(ctx, "list:"+s.Format(), ProveOptions{Values: o.Prefetch})
			if err == nil && first {
				late, err = c.sinceCommit(ctx, s, p, o)
			}
			if err != nil {
				yield(Item{}, err)
				return
			}
			page := p.Claim().(proof.Listed) // its subject says so
			for _, it := range itemsOf(page, p.Values) {
				for len(late) > 0 && order(late[0], it, s.Reverse) < 0 {
					if !give(late[0]) {
						return
					}
					late = late[1:]
				}
				if len(late) > 0 && bytes.Equal(late[0].Key, it.Key) {
					continue // what it is since then comes before the next one
				}
				if !give(it) {
					return
				}
			}
			if !page.More || len(page.Entries) == 0 {
				break
			}
			last := page.Entries[len(page.Entries)-1].Key
			if s.Reverse {
				s.To = last
			} else {
				s.From, _ = record.KeyBehind(last) // there is one: more keys may follow
			}
			if page.At == 0 { // it was about now, and so are the others
				s.At, s.Time = p.Checkpoint().Size-1, time.Time{}
			}
		}
		for _, it := range late {
			if !give(it) {
				return
			}
		}
	}
}

// order compares the places of two keys in a list.
func order(x, y Item, reverse bool) int {
	if reverse {
		x, y = y, x
	}
	return bytes.Compare(x.Key, y.Key)
}

// itemsOf are all keys of a page, in its direction.
func itemsOf(page proof.Listed, values map[record.ID][]byte) []Item {
	list := make([]Item, 0, len(page.Entries)+len(page.Deleted))
	for _, e := range page.Entries {
		list = append(list, Item{Present: e, Content: values[e.Value]})
	}
	for _, key := range page.Deleted {
		list = append(list, Item{Present: proof.Present{Space: page.Subject.Space, Key: key}, Deleted: true})
	}
	if len(page.Deleted) > 0 {
		slices.SortFunc(list, func(x, y Item) int { return order(x, y, page.Subject.Reverse) })
	}
	return list
}

// sinceCommit are the keys of a range that were written between the commit that a list is
// proven as of and the moment that was asked for, as they were then, in the list's direction.
func (c *Client) sinceCommit(ctx context.Context, s record.RangeSubject, p *Proof, o ListOptions) (list []Item, err error) {
	at := p.Claim().(proof.Listed).At
	commit, _ := p.Commit() // a list has one
	keys := map[string]bool{}
	for seq := at; seq > commit.Seq; seq-- {
		r, err := c.Record(ctx, seq)
		if err != nil {
			return nil, err
		}
		tx, ok := r.Record.Body.(*record.Tx)
		if !ok {
			continue
		}
		ops, err := c.Ops(ctx, seq, tx)
		if err != nil {
			return nil, err
		}
		for i := range ops {
			if k := ops[i].Key; ops[i].Kind.WritesKey() && ops[i].Space == s.Space && bytes.HasPrefix(k, s.Prefix) &&
				bytes.Compare(k, s.From) >= 0 && (len(s.To) == 0 || bytes.Compare(k, s.To) < 0) {
				keys[string(k)] = true
			}
		}
	}
	for key := range keys {
		it, err := c.pastItem(ctx, s.Space, []byte(key), at, o)
		if err != nil {
			return nil, err
		}
		list = append(list, it)
	}
	slices.SortFunc(list, func(x, y Item) int { return order(x, y, s.Reverse) })
	return list, nil
}
