package ledger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// Change is a key that differs between two lists.
type Change struct {
	Before, After *Entry // nil: the key had no value then
}

// Diff yields what differs between two lists of one query, as [View.List] gives them, in the
// order of keys. A key that was written again with the same bytes is no change.
func Diff(before, after iter.Seq2[Entry, error]) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		nextOld, stopOld := iter.Pull2(before)
		defer stopOld()
		nextNew, stopNew := iter.Pull2(after)
		defer stopNew()
		old, err1, haveOld := nextOld()
		now, err2, haveNew := nextNew()
		for haveOld || haveNew {
			if err := errors.Join(err1, err2); err != nil {
				yield(Change{}, err)
				return
			}
			order := bytes.Compare(old.Key, now.Key)
			if !haveNew {
				order = -1
			} else if !haveOld {
				order = 1
			}
			var c Change
			if before := old; order <= 0 {
				c.Before = &before
				old, err1, haveOld = nextOld()
			}
			if after := now; order >= 0 {
				c.After = &after
				now, err2, haveNew = nextNew()
			}
			if order == 0 && c.Before.Value == c.After.Value {
				continue
			}
			if !yield(c, nil) {
				return
			}
		}
	}
}

// Hit is an op that wrote a value.
type Hit struct {
	Seq    uint64 // the transaction's record
	Number int    // of the op in it, from 0
	Time   time.Time
	Op     record.Op
}

// Records is a log up to a record, such as a [View].
type Records interface {
	Seq() uint64 // of the newest
	Record(seq uint64) ([]byte, error)
	Ops(seq uint64) ([]record.Op, error) // of a transaction
}

// Find yields every put and append of a value, the oldest first. It reads all transactions; see [View.Find].
func Find(ctx context.Context, log Records, value record.ID) iter.Seq2[Hit, error] {
	return func(yield func(Hit, error) bool) {
		for seq := range log.Seq() + 1 {
			hits, err := hitsIn(log, seq, value)
			if err = errors.Join(err, ctx.Err()); err != nil {
				yield(Hit{}, err)
				return
			}
			for _, h := range hits {
				if !yield(h, nil) {
					return
				}
			}
		}
	}
}

// hitsIn are the ops of a record that wrote a value.
func hitsIn(log Records, seq uint64, value record.ID) (hits []Hit, err error) {
	line, err := log.Record(seq)
	if err != nil {
		return nil, err
	}
	f, err := record.ParseFrame(line)
	if err != nil || f.Kind != record.KindTx || f.V != record.Version {
		return nil, nil
	}
	ops, err := log.Ops(seq)
	for i, op := range ops {
		if (op.Kind == record.OpPut || op.Kind == record.OpAppend) && op.Value == value {
			hits = append(hits, Hit{Seq: seq, Number: i, Time: f.Time, Op: op})
		}
	}
	return hits, err
}

// AsOf returns the view at a moment; the zero one is now.
func (w *View) AsOf(m record.Moment) (*View, error) {
	switch {
	case !m.Time.IsZero():
		return w.AtTime(m.Time)
	case m.At > 0:
		return w.At(m.At)
	}
	return w, nil
}

// Edge returns the roots of the largest whole subtrees that the first size records make, from
// the left: [merkle.ReadTree] wants them, in this order.
func (w *View) Edge(size uint64) ([]merkle.Hash, error) {
	if size > w.head.Size {
		return nil, fmt.Errorf("size %d: %w: the log has %d records", size, base.ErrFuture, w.head.Size)
	}
	r := &edgeReader{from: w.Hashes()}
	_, err := merkle.ReadTree(size, r)
	return r.read, w.ledger.Damaged(err)
}

// edgeReader remembers what was read.
type edgeReader struct {
	from merkle.HashReader
	read []merkle.Hash
}

func (r *edgeReader) ReadHashes(ids []merkle.NodeID) ([]merkle.Hash, error) {
	hashes, err := r.from.ReadHashes(ids)
	r.read = append(r.read, hashes...)
	return hashes, err
}
