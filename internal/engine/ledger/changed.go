package ledger

import (
	"bytes"
	"fmt"
	"iter"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/index"
)

// ListChanged is [View.List] for only the keys that were written between this view's position and another's, which may
// be earlier or later. Its cost follows the smaller of two amounts: the keys in the query's range, and the log between
// the positions.
func (w *View) ListChanged(other *View, q Query) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		if other.ledger != w.ledger {
			yield(Entry{}, fmt.Errorf("%w: the two views are not of the same open vault", base.ErrInvalid))
			return
		}
		later, since := w, other.pos
		if since > w.pos {
			later, since = other, w.pos
		}
		from, to := q.bounds(w.space)
		n := 0
		for key, err := range (&changedKeys{view: later, since: since, from: from, to: to, reverse: q.Reverse}).all() {
			var version index.Version
			var exists bool
			if err == nil {
				version, exists, err = w.ledger.Index.At(key, w.pos)
			}
			if err != nil {
				yield(Entry{}, w.ledger.Damaged(err))
				return
			}
			if !exists || !version.Live && !q.Deleted {
				continue
			}
			if n++; !yield(entryOf(key, version), nil) || n == q.Limit {
				return
			}
		}
	}
}

// changedKeys finds the stored keys of [from, to) that were written after the record since.
//
// There are two ways, and it is not known beforehand which is cheaper: to scan the index over the range, or to read the
// log after since. So it does both in step. The scan yields keys in order, and every unchanged key that it passes pays
// for a little reading of the log. If the log ends first, it supplies the remaining keys.
type changedKeys struct {
	view     *View
	since    uint64
	from, to []byte // what is left of the range
	reverse  bool

	credit  int64    // in keys of the scan
	paidFor uint64   // a wide transaction whose ops were charged before they are read
	read    uint64   // records after since that were read
	keys    [][]byte // that those records wrote
	bytes   int      // of keys
}

// What reading the log costs, compared with passing one key in a scan.
const (
	recordCost = 16
	opCost     = 4
)

// maxChangedBytes bounds the keys that are held in memory. Beyond that, only the scan continues.
const maxChangedBytes = 32 << 20

func (c *changedKeys) all() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		if c.since == c.view.pos {
			return
		}
		var logErr error
		more, complete := true, false
		err := c.view.ledger.Index.Scan(c.from, c.to, c.view.pos, c.reverse, func(it index.Item) bool {
			if it.Version.Seq > c.since {
				more = yield(it.Key, nil)
				return more
			}
			if c.credit++; c.credit > 0 && c.bytes <= maxChangedBytes && logErr == nil {
				complete, logErr = c.readLog() // the scan does not need the log, so its damage is no failure here
			}
			if complete && c.reverse {
				c.to = it.Key
			} else if complete {
				c.from = it.Key
			}
			return !complete
		})
		switch {
		case !more:
		case err != nil:
			yield(nil, err)
		case complete:
			c.yieldRest(yield)
		}
	}
}

// readLog reads the next record, if there is enough credit for it, and reports whether it was the last.
func (c *changedKeys) readLog() (complete bool, err error) {
	seq := c.since + 1 + c.read
	line, err := c.view.Record(seq)
	if err != nil {
		return false, err
	}
	rec, err := record.Parse(line)
	if err != nil {
		return false, err
	}
	if tx, ok := rec.Body.(*record.Tx); ok {
		if tx.Wide != nil && c.paidFor != seq { // it may be far larger than the range
			c.paidFor, c.credit = seq, c.credit-opCost*int64(tx.Wide.Count)
			return false, nil
		}
		ops, _, err := c.view.ledger.OpsOf(line, seq, tx)
		if err != nil {
			return false, err
		}
		c.credit -= opCost * int64(len(tx.Ops))
		c.collect(ops)
	}
	c.read++
	c.credit -= recordCost
	return seq == c.view.pos, nil
}

func (c *changedKeys) collect(ops []record.Op) {
	const perKey = 48 // bytes of overhead
	for i := range ops {
		if !ops[i].Kind.WritesKey() {
			continue
		}
		if key := ops[i].StoredKey(); c.within(key) {
			c.keys, c.bytes = append(c.keys, key), c.bytes+perKey+len(key)
		}
	}
}

func (c *changedKeys) within(key []byte) bool {
	return bytes.Compare(key, c.from) >= 0 && (c.to == nil || bytes.Compare(key, c.to) < 0)
}

func (c *changedKeys) yieldRest(yield func([]byte, error) bool) {
	slices.SortFunc(c.keys, bytes.Compare)
	keys := slices.CompactFunc(c.keys, bytes.Equal)
	if c.reverse {
		slices.Reverse(keys)
	}
	for _, key := range keys {
		if c.within(key) && !yield(key, nil) {
			return
		}
	}
}
