package ledger

// This file carries out disposal records: it removes the blocks that they name. disposedmark.go remembers how far that
// has come.

import (
	"encoding/hex"
	"maps"
	"sync"
	"sync/atomic"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// disposals is how far a ledger has carried out its disposal records.
type disposals struct {
	mu      sync.Mutex
	tried   atomic.Uint64      // the newest such record that FinishDisposals has seen; it may be read without the lock
	done    map[record.ID]bool // blocks whose files were removed since the ledger was opened
	pending map[string]error   // files that could not be removed, relative to the vault's folder
	recheck bool               // see RecheckDisposals

	doomed  atomic.Pointer[doomed]       // nil unless a replica has a disposal to carry out; it needs no lock
	counted atomic.Pointer[disposedMark] // see View.BlockBytes; it needs no lock
}

// FinishDisposals removes the blocks that the records below a size dispose of. A published checkpoint must cover that
// size, because readers in other processes go by it. It returns at once unless there is a new record.
// What fails is logged, and tried again at the next startup.
func (l *Ledger) FinishDisposals(size uint64) { l.finishDisposals(size, false, new(sync.Mutex)) }

// RetryDisposals is [Ledger.FinishDisposals], but also repeats what has failed, and returns the files that stay. It holds
// turn while it removes one block.
func (l *Ledger) RetryDisposals(size uint64, turn sync.Locker) (pending map[string]error) {
	return l.finishDisposals(size, true, turn)
}

// RecheckDisposals makes the publisher look at every disposed block again, the next time that it runs.
func (l *Ledger) RecheckDisposals() error {
	d := &l.disposals
	d.mu.Lock()
	defer d.mu.Unlock()
	d.recheck = true
	return l.Dir.Discard(DisposedFile)
}

// LastDisposal returns the newest record of a disposal that was carried out since the ledger was opened, or 0.
func (l *Ledger) LastDisposal() uint64 { return l.disposals.tried.Load() }

func (l *Ledger) finishDisposals(size uint64, retry bool, turn sync.Locker) (pending map[string]error) {
	if !l.View().policy.Retains() || size == 0 {
		return nil
	}
	d, log := &l.disposals, l.FactsBefore(size)
	d.mu.Lock()
	defer d.mu.Unlock()
	defer l.forgetDoomed(size)
	newest, err := log.Fact(retain.DisposalKey)
	if err == nil && (newest.Seq == 0 || newest.Seq <= d.tried.Load() && !retry && !d.recheck) {
		return d.pending
	}
	d.recheck = false
	d.tried.Store(newest.Seq)
	if d.pending = map[string]error{}; d.done == nil {
		d.done = map[record.ID]bool{}
	}
	if err == nil {
		err = l.removeDisposed(log, turn)
	}
	if err != nil {
		d.pending["blocks"] = err
	}
	for _, err := range d.pending {
		l.Options.Logger.Warn(`disposed blocks are still on the disk; run "graven dispose" on the store to finish`, "vault", l.Name, "files", len(d.pending), "err", err)
		break
	}
	return d.pending
}

// removeDisposed removes the blocks of the disposals after the mark, and moves the mark if none of their files stays.
func (l *Ledger) removeDisposed(log retain.Log, turn sync.Locker) error {
	d := &l.disposals
	remove := func(f retain.Fact) (t retain.Target) {
		t, err := retain.RecordedTarget(log, f)
		if err == nil {
			turn.Lock()
			err = l.Blocks.Dispose(t.Block, f.Seq, t.Table)
			turn.Unlock()
		}
		id, _ := retain.ParseDisposeKey(f.Key)
		if d.done[id] = err == nil; err != nil {
			d.pending[block.SealedFile(id)] = err
		}
		return t
	}
	before := l.readDisposedMark(log)
	if folder := l.folderID(); before.folder != folder {
		before = disposedMark{folder: folder}
	}
	facts, mark, err := disposalsAfter(log, before)
	if err != nil {
		return err
	}
	var ids []record.ID
	for _, f := range facts {
		t := remove(f)
		mark.add(t.Block)
		ids = append(ids, t.Block.ID)
	}
	returned, err := l.returnedBlocks(log, before)
	for _, f := range returned {
		ids = append(ids, remove(f).Block.ID)
	}
	maps.Copy(d.pending, l.Blocks.DisposeHealed(func(id record.ID) bool {
		f, _ := log.Fact(retain.DisposeKey(id)) // after an error the copy stays
		return f.Seq != 0
	}))
	if err != nil || len(ids) == 0 {
		return err
	}
	if len(d.pending) > 0 {
		if len(returned) > 0 { // so that the next attempt looks at all blocks
			return l.Dir.Discard(DisposedFile)
		}
		return nil
	}
	// A crash before the mark is replaced repeats the work. So does a failure to replace it, which is no reason to worry
	// the operator: the files are gone.
	if l.Blocks.SyncRemovals(ids) == nil {
		_ = l.Dir.Replace(DisposedFile, mark.text())
	}
	return nil
}

// maxSample is about the most blocks that [Ledger.returnedBlocks] looks at.
const maxSample = 256

// returnedBlocks returns the facts of disposals up to a mark whose blocks were copied back. Of many blocks it looks at a
// sample, which changes with each record, and at all once it finds one. A check and the scrub always look at all, and
// remove the mark if they find one.
func (l *Ledger) returnedBlocks(log retain.Log, mark disposedMark) ([]retain.Fact, error) {
	if mark.blocks == 0 {
		return nil, nil
	}
	sample := samplePrefix(mark.blocks, l.View().Head().Root)
	facts, err := l.returnedAmong(log, mark, sample)
	if err != nil || len(facts) == 0 || sample == "" {
		return facts, err
	}
	return l.returnedAmong(log, mark, "")
}

// returnedAmong looks at the blocks whose ids begin with some hex digits.
func (l *Ledger) returnedAmong(log retain.Log, mark disposedMark, digits string) (facts []retain.Fact, err error) {
	for f, err := range log.Facts(retain.DisposePrefix + digits) {
		if err != nil {
			return nil, err
		}
		if id, _ := retain.ParseDisposeKey(f.Key); f.Seq <= mark.seq && !l.Blocks.IsRemoved(id) {
			facts = append(facts, f)
		}
	}
	return facts, nil
}

// samplePrefix returns hex digits with which about maxSample of so many ids begin, or fewer.
func samplePrefix(ids uint64, seed merkle.Hash) string {
	digits := 0
	for ; ids > maxSample; ids /= 16 {
		digits++
	}
	return hex.EncodeToString(seed[:])[:digits]
}
