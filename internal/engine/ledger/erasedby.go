package ledger

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Equal bytes may be in several classes, and may be written again after their disposal. So the blocks on the disk do not
// say whether a version is erased. It is erased by the first later record that took its artifact from its class.

// maxKnownDisposals bounds the blocks that a [disposalCache] remembers.
const maxKnownDisposals = 1024

// disposalCache keeps reads from looking up the same facts for each value.
type disposalCache struct {
	newest atomic.Pointer[newestDisposal]

	mu     sync.RWMutex
	upTo   uint64                       // the newest disposal when blocks was begun
	blocks map[record.ID]*blockDisposal // nil for a block that stays
}

// newestDisposal is the last record below a size that disposes of blocks, or 0.
type newestDisposal struct{ size, seq uint64 }

// blockDisposal is the recorded disposal of one block.
type blockDisposal struct {
	retain.Target
	by retention.ErasedError
}

// takes reports whether the disposal destroys a version whose artifact the block has, if the version is of its class.
func (d *blockDisposal) takes(s stored) bool {
	var list record.ID
	if s.chunks != nil {
		list = *s.chunks
	}
	return s.seq < d.by.Seq && d.List == list && !d.Spares(s.value)
}

// Disposed returns the record that has disposed of a version, or nil. It is the part of [View.Locate] that needs neither
// the keyring nor the block's file.
func (w *View) Disposed(u retain.Use) (*retention.ErasedError, error) {
	return w.ledger.erasedBy(storedOp(u.Seq, u.Op))
}

func (l *Ledger) erasedBy(s stored) (first *retention.ErasedError, err error) {
	w := l.View()
	newest, err := l.disposed.newestIn(w)
	if err != nil || newest <= s.seq {
		return nil, err
	}
	homes, err := l.Blocks.Homes(s.artifact())
	if err != nil {
		return nil, l.Damaged(err)
	}
	for _, home := range homes {
		d, err := l.disposed.of(w, newest, home)
		if err != nil {
			return nil, err
		}
		if d == nil || !d.takes(s) {
			continue
		}
		class, err := w.classOf(s.seq)
		if err != nil {
			return nil, err
		}
		earlier := first == nil || d.by.Seq < first.Seq
		if class == d.Block.Class && earlier {
			first = new(d.by)
		}
	}
	if first == nil { // a replica may not have sealed the block yet
		first, _ = errors.AsType[*retention.ErasedError](l.checkDoomed(s.value, s.chunks))
	}
	return first, nil
}

// classOf returns the class whose blocks have the values of a transaction.
func (w *View) classOf(seq uint64) (string, error) {
	line, err := w.Record(seq)
	if err != nil {
		return "", err
	}
	if rec, err := record.Parse(line); err == nil && rec.Kind == record.KindTx {
		return w.ledger.ClassName(rec.Body.(*record.Tx).Class), nil
	}
	return "", fmt.Errorf("%w: record %d is not a transaction", base.ErrInvalid, seq)
}

// newestIn returns the last disposal of a view, or 0. The view is nil while the ledger loads.
func (c *disposalCache) newestIn(w *View) (uint64, error) {
	if w == nil || !w.policy.Retains() {
		return 0, nil
	}
	if known := c.newest.Load(); known != nil && known.size == w.Size() {
		return known.seq, nil
	}
	f, err := w.Facts().Fact(retain.DisposalKey)
	if err == nil {
		c.newest.Store(&newestDisposal{w.Size(), f.Seq})
	}
	return f.Seq, err
}

// of returns the disposal of a block, or nil. newest is the view's last disposal.
func (c *disposalCache) of(w *View, newest uint64, id record.ID) (*blockDisposal, error) {
	c.mu.RLock()
	d, known := c.blocks[id]
	known = known && c.upTo == newest
	c.mu.RUnlock()
	if known {
		return d, nil
	}
	d, err := readDisposal(w, id)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.upTo != newest || len(c.blocks) == maxKnownDisposals {
		c.upTo, c.blocks = newest, map[record.ID]*blockDisposal{}
	}
	c.blocks[id] = d
	return d, nil
}

func readDisposal(w *View, id record.ID) (*blockDisposal, error) {
	f, err := w.DisposalOf(id)
	if err != nil || f.Seq == 0 {
		return nil, err
	}
	target, err := retain.RecordedTarget(w.Facts(), f)
	if err != nil {
		return nil, err
	}
	at, err := retain.TimeOf(w.Facts(), f.Seq)
	return &blockDisposal{target, retention.ErasedError{Seq: f.Seq, Time: at}}, err
}

// explainStub returns the error for a version of which a read has found only the stub of a disposal.
func (l *Ledger) explainStub(s stored, stub *retention.ErasedError) error {
	if stub.Seq >= l.View().Size() { // another process has written it
		return stub
	}
	switch by, err := l.erasedBy(s); {
	case by != nil:
		return by
	case err != nil && l.View().policy.Newer:
		return l.Newer()
	case err != nil:
		return err
	}
	return l.Report(readOf(s.value), fmt.Errorf("%w: the block with the value of record %d is missing; record %d disposed only of an earlier copy",
		base.ErrDamaged, s.seq, stub.Seq))
}
