package ledger

import (
	"bytes"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/index"
)

// Predecessors finds the values that one record has replaced. A lookup reads one op of a wide transaction, and does not
// check it against the tree, so nothing may be destroyed by its result. It is for one goroutine.
type Predecessors struct {
	view   *View
	before uint64
	seq    uint64 // of tx, which was read last
	tx     *record.Tx
}

// Predecessors returns those of the record seq.
func (w *View) Predecessors(seq uint64) *Predecessors { return &Predecessors{view: w, before: seq} }

// Of returns the last earlier value of an op's key, also if it was deleted since. It has the class of its transaction,
// and no time. Its Op is nil if there is none.
func (p *Predecessors) Of(later *record.Op) (retain.Use, error) {
	l, stored := p.view.ledger, later.StoredKey()
	v := index.Version{Seq: p.before}
	for !v.Live {
		var found bool
		var err error
		if v, found, err = l.Index.At(stored, v.Seq-1); err != nil || !found {
			return retain.Use{}, l.Damaged(err)
		}
	}
	op, err := p.op(v)
	if err != nil {
		return retain.Use{}, err
	}
	if !bytes.Equal(op.Key, later.Key) {
		return retain.Use{}, fmt.Errorf("%w: op %d of record %d is not the one that the index names", base.ErrDamaged, v.Op, v.Seq)
	}
	return retain.Use{Seq: v.Seq, Op: &op, Class: l.ClassName(p.tx.Class)}, nil
}

// Filing is [retain.Classes.FilingOf] for that value. It is zero if there is none.
func (p *Predecessors) Filing(classes retain.Classes, later *record.Op) (retain.DataKey, error) {
	u, err := p.Of(later)
	if err != nil || u.Op == nil {
		return retain.DataKey{}, err
	}
	return classes.FilingOf(p.view.Facts(), u)
}

func (p *Predecessors) op(v index.Version) (record.Op, error) {
	if p.seq != v.Seq {
		_, tx, err := p.view.Transaction(v.Seq)
		if err != nil {
			return record.Op{}, err
		}
		p.seq, p.tx = v.Seq, tx
	}
	if int(v.Op) < len(p.tx.Ops) {
		return p.tx.Ops[v.Op], nil
	}
	return p.view.opByNumber(v.Seq, int(v.Op))
}
