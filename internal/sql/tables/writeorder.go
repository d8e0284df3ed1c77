package tables

import (
	"iter"
	"slices"
)

// writeOrder has the writes of a transaction in key order. Deletions are kept separately, so that a scan does not pass
// the rows and index entries that came and went.
type writeOrder struct{ live, deleted *Ordered[*Write] }

// ordered returns the order of the writes. It is built at the first call, so a plain load does not pay for it.
func (r *Reader) ordered() *writeOrder {
	if r.order == nil {
		r.order = &writeOrder{newOrdered[*Write](), newOrdered[*Write]()}
		for key, w := range r.Writes {
			r.order.replace(key, nil, w)
		}
	}
	r.orderUsed = true
	return r.order
}

// dropOrder stops keeping the order of the writes until it is needed again.
func (r *Reader) dropOrder() {
	if r.sharers == 0 {
		r.order = nil
	}
}

func (o *writeOrder) clone() *writeOrder { return &writeOrder{o.live.clone(), o.deleted.clone()} }

func (o *writeOrder) treeOf(w *Write) *Ordered[*Write] {
	switch {
	case w == nil:
		return nil
	case w.Deleted:
		return o.deleted
	}
	return o.live
}

// replace puts w in the place of old. Either may be nil.
func (o *writeOrder) replace(key string, old, w *Write) {
	from, to := o.treeOf(old), o.treeOf(w)
	if from != nil && from != to {
		from.delete(key)
	}
	if to != nil {
		to.set(key, w)
	}
}

// Written returns the transaction's write to a key, or nil. Unlike Writes, it also works for a frozen reader.
func (r *Reader) Written(key []byte) *Write {
	if r.Writes != nil || r.order == nil {
		return r.Writes[string(key)]
	}
	name := string(key)
	if w := r.order.live.Get(name); w != nil {
		return w
	}
	return r.order.deleted.Get(name)
}

// Wrote reports whether the transaction has written a key of a range.
func (r *Reader) Wrote(from, to []byte) bool {
	if r.order == nil && len(r.Writes) == 0 {
		return false
	}
	o, low, high := r.ordered(), string(from), string(to)
	_, w := o.live.first(low, high, false)
	if w == nil {
		_, w = o.deleted.first(low, high, false)
	}
	return w != nil
}

// Own returns the keys of a range that the transaction has written, in order.
func (r *Reader) Own(from, to []byte) (keys []string) {
	o := r.ordered()
	for _, tree := range []*Ordered[*Write]{o.live, o.deleted} {
		for key := range tree.between(string(from), string(to), false) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// over lays the writes in a range over the ledger's items in that range.
func (o *writeOrder) over(ledger iter.Seq2[Item, error], from, to string, reverse bool) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		key, w := o.live.first(from, to, reverse)
		give := func() bool {
			it := Item{Key: []byte(key), Own: w}
			if reverse {
				key, w = o.live.first(from, key, true)
			} else {
				key, w = o.live.first(key+"\x00", to, false)
			}
			return yield(it, nil)
		}
		for it, err := range ledger {
			if err != nil {
				yield(it, err)
				return
			}
			theirs := string(it.Key)
			for w != nil && key != theirs && (key < theirs) != reverse {
				if !give() {
					return
				}
			}
			more := true
			if key == theirs {
				more = give()
			} else if o.deleted.Get(theirs) == nil {
				more = yield(it, nil)
			}
			if !more {
				return
			}
		}
		for w != nil {
			if !give() {
				return
			}
		}
	}
}
