package tables

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// A serializable transaction reads one position, and depends on everything that it has read. Below that level, the
// reader moves to newer positions and depends only on what the writer names: the keys that it writes or has locked,
// and the keys and ranges that its constraint checks rest on. Each condition keeps the position at which it was read.

// datedSpan is a range that must not change after a record.
type datedSpan struct {
	Span
	since uint64
}

// noted is the state of the conditions on a key before they changed.
type noted struct {
	key            string
	seq            uint64
	point, present bool
}

// Loosen makes a reader that has read nothing yet work below the serializable level.
func (r *Reader) Loosen() { r.Watched, r.Exact = false, true }

// Move makes the reader see another position of the ledger.
func (r *Reader) Move(to View) {
	if to.Seq() != r.View.Seq() {
		r.date(r.View.Seq())
		r.View = r.over(to)
	}
}

// date fixes the position of the ranges that were read last.
func (n *notes) date(since uint64) {
	for _, s := range merged(n.Ranges) {
		recent := n.dated[max(0, len(n.dated)-16):]
		if !slices.ContainsFunc(recent, func(d datedSpan) bool {
			return d.since <= since && bytes.Equal(d.From, s.From) && bytes.Equal(d.To, s.To)
		}) {
			n.dated = append(n.dated, datedSpan{s, since})
		}
	}
	n.Ranges, n.tidy = nil, 0
}

// log lets Rewind restore the conditions on a key.
func (n *notes) log(key string) {
	if n.logs {
		seq, point := n.Points[key]
		n.noted = append(n.noted, noted{key, seq, point, n.present[key]})
	}
}

func (n *notes) unnote(keys, spans int) {
	for _, was := range slices.Backward(n.noted[keys:]) {
		if was.point {
			n.Points[was.key] = was.seq
		} else if n.Exact {
			delete(n.Points, was.key)
		}
		if was.present {
			n.present[was.key] = true
		} else if n.Exact {
			delete(n.present, was.key)
		}
	}
	if n.noted = n.noted[:keys]; n.Exact {
		n.dated, n.Ranges = n.dated[:spans], nil
	}
}

// Depend makes the commit require that a key is still at the version of record seq, or absent if seq is 0. The first
// version that was named for a key counts, because earlier writes may rest on it.
func (r *Reader) Depend(key []byte, seq uint64) {
	if r.Owns(key) || IsTemporary(key) {
		return
	}
	if _, known := r.Points[string(key)]; known {
		return
	}
	if r.Exact {
		r.log(string(key))
	}
	r.Points[string(key)] = seq
}

// Need makes the commit require that a key has some value.
func (r *Reader) Need(key []byte) {
	if r.present[string(key)] || r.Owns(key) || IsTemporary(key) {
		return
	}
	if r.Exact {
		r.log(string(key))
	}
	r.present[string(key)] = true
}

// NeedsMany reports whether so many keys are needed that further ones should be covered by a range.
func (r *Reader) NeedsMany() bool { return len(r.present) >= r.limits().Keys/2 }

// Peek is Get without a condition.
func (r *Reader) Peek(key []byte) (Item, bool, error) {
	if w := r.Written(key); w != nil {
		return Item{Key: key, Own: w}, !w.Deleted, nil
	}
	e, err := r.View.Get(key)
	if err != nil && !errors.Is(err, base.ErrNotFound) {
		return Item{}, false, LedgerError(err)
	}
	return Item{Key: key, Entry: e}, err == nil, nil
}

// Note is Get with a condition at every isolation level.
func (r *Reader) Note(key []byte) (Item, bool, error) {
	it, there, err := r.Peek(key)
	if err == nil && it.Own == nil && (r.Watched || r.Exact) {
		r.Depend(key, it.Entry.Seq)
	}
	return it, there, err
}

// Abandon drops the writes to a table whose rows were copied to a new number, and the conditions on its single keys.
// The caller has made the transaction depend on the range of the old rows from the present position on.
func (r *Reader) Abandon(t *Table) error {
	prefix := tablePrefix(t.Number)
	for key, seq := range r.Points {
		if !strings.HasPrefix(key, prefix) {
			continue
		}
		if r.Exact { // the key was read at an earlier position, which the range does not cover
			if e, err := r.View.Get([]byte(key)); err != nil && !errors.Is(err, base.ErrNotFound) {
				return LedgerError(err)
			} else if e.Seq != seq {
				return LedgerError(base.ErrConflict)
			}
		}
		r.log(key)
		delete(r.Points, key)
	}
	for key := range r.present {
		if strings.HasPrefix(key, prefix) && r.Writes[key] != nil {
			r.log(key)
			delete(r.present, key)
		}
	}
	for key, w := range r.Writes {
		if strings.HasPrefix(key, prefix) && !isCopyMark(key) {
			r.remember(key, w)
			r.set(key, nil)
		}
	}
	return nil
}

// Transfer is [Reader.Abandon] for a table that has no committed rows. It moves the transaction's rows and index entries
// to the table's new number as they are, which is much cheaper than computing them again.
func (r *Reader) Transfer(t *Table, number int64) error {
	from, to := tablePrefix(t.Number), tablePrefix(number)
	var moved []keyed
	for key, w := range r.Writes {
		if rest, ok := strings.CutPrefix(key, from); ok && !w.Deleted && !isCopyMark(key) {
			moved = append(moved, keyed{to + rest, &Write{Text: w.Text, secret: w.secret, fresh: true}})
		}
	}
	r.dropOrder()
	if err := r.Abandon(t); err != nil {
		return err
	}
	for _, k := range moved {
		if len(k.key) > MaxKey { // the new number has more digits
			return KeyTooLong("table", t.Name, []byte(k.key))
		}
		r.remember(k.key, nil)
		r.set(k.key, k.write)
	}
	return r.Relieve()
}

// requireExactly is require for a reader that has moved.
func (n *notes) requireExactly(tx conditions, since uint64, writes map[string]*Write) {
	n.date(since)
	tx.In(record.SpaceSQL)
	for _, s := range n.dated {
		tx.RequireUnchanged(s.From, s.To, s.since)
	}
	var keys []string
	for key := range n.Points {
		if w := writes[key]; w == nil || w.Deleted && w.fresh {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	for _, key := range keys {
		tx.Require([]byte(key), *condition(n.Points[key]))
	}
	n.requirePresent(tx, writes)
}
