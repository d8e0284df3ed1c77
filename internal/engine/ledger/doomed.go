package ledger

import (
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// A replica applies a disposal's record at once, but writes the stubs only after it has published a checkpoint. Another
// node may have acknowledged the disposal by then, so reads must not depend on the stubs.

// doomed are the blocks of the disposals below a size of the log.
type doomed struct {
	blocks block.Doomed
	size   uint64
}

// RefuseDisposed makes the values of disposed blocks unreadable until [Ledger.FinishDisposals] has handled them. touched
// are the stored keys that the newest group has written. Only the committer may call it.
func (l *Ledger) RefuseDisposed(touched [][]byte) error {
	w := l.View()
	var blocks block.Doomed
	if earlier := l.disposals.doomed.Load(); earlier != nil {
		blocks = earlier.blocks
	}
	bySeq := map[uint64][]record.Block{}
	for _, key := range touched {
		id, is := retain.ParseDisposeKey(string(key[1:]))
		if !is || key[0] != record.SpaceSystem {
			continue
		}
		f, err := w.DisposalOf(id)
		if err != nil {
			return err
		}
		t, err := retain.RecordedTarget(w.Facts(), f)
		if err != nil {
			return err
		}
		bySeq[f.Seq] = append(bySeq[f.Seq], t.Block)
	}
	for seq, list := range bySeq {
		blocks = blocks.With(list, seq)
	}
	l.disposals.doomed.Store(&doomed{blocks, w.Size()})
	return nil
}

// forgetDoomed is called when the disposals below a size have been carried out.
func (l *Ledger) forgetDoomed(size uint64) {
	if c := l.disposals.doomed.Load(); c != nil && c.size <= size {
		l.disposals.doomed.CompareAndSwap(c, nil)
	}
}

// checkDoomed returns the error for a value that only doomed blocks hold, or nil.
func (l *Ledger) checkDoomed(value record.ID, chunks *record.ID) error {
	c := l.disposals.doomed.Load()
	if c == nil {
		return nil
	}
	if chunks != nil {
		value = *chunks
	}
	return l.Damaged(l.Blocks.CheckDoomed(c.blocks, value))
}
