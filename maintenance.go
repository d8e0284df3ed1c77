package graven

import (
	"context"
	"errors"
	"fmt"
)

// The methods in this file are for check, scrub and backup, which work beside an open vault.

// published is the size of the published checkpoint. What it covers cannot change any more.
func (v *Vault) published() uint64 { return v.publisher.published.Load() }

// closed reports whether the vault was closed. Its files may then be another process's.
func (v *Vault) closed() bool { return v.ended.Load() }

// isMirror reports whether the vault is a mirror.
func (v *Vault) isMirror() bool { return v.mirror != "" }

// walLost reports whether the vault was not closed cleanly and has no write-ahead log.
func (v *Vault) walLost() bool { return v.recovery.walLost }

// compact writes, at once, the index segments and state pages that are due.
func (v *Vault) compact(ctx context.Context) error { return v.compactor.makeAll(ctx) }

// reportDamage tells the vault's cluster, if it has one, that the log or the blocks are damaged.
func (v *Vault) reportDamage(err error) { v.replica.tellDamage(err) }

// findSnapshot looks a snapshot up by its number, as far as a view knows.
func (v *Vault) findSnapshot(w *View, number uint64) (SnapshotInfo, error) {
	return v.snapshots.findSnapshot(w, number)
}

// pausePublishing keeps the vault from replacing its checkpoint and its files in meta/ until resume is called.
// authority is the number of the authority that those files are about.
func (v *Vault) pausePublishing() (authority uint64, resume func()) {
	v.publisher.settling.Lock()
	return v.publisher.handed, v.publisher.settling.Unlock
}

// pauseWriting is pausePublishing, and also keeps the log files from growing.
func (v *Vault) pauseWriting() (resume func()) {
	v.publisher.settling.Lock()
	v.committer.filing.Lock()
	return func() {
		v.committer.filing.Unlock()
		v.publisher.settling.Unlock()
	}
}

// claimScratch reports whether the caller has got the vault's scratch folder for a check. If so, it must call
// releaseScratch.
func (v *Vault) claimScratch() bool { return v.checking.TryLock() }

// releaseScratch ends what claimScratch began.
func (v *Vault) releaseScratch() { v.checking.Unlock() }

// verifyCheckpoint verifies the published checkpoint, and publishes it again if it is not
// what was published.
func (v *Vault) verifyCheckpoint() (f Finding, found bool) {
	v.publisher.settling.Lock()
	defer v.publisher.settling.Unlock()
	if v.ended.Load() {
		return f, false
	}
	size := v.publisher.published.Load()
	by := v.View().authority
	for by.number > v.publisher.handed { // whose keys have published it
		by = by.before
	}
	head, note, err := readCheckpointBy(v.ledger.dir, by.vkeys...)
	if err == nil && head.Size != size {
		err = fmt.Errorf("the checkpoint has size %d, but size %d was published", head.Size, size)
	}
	if err == nil && by.hands.cosigner != nil && !signedBy(note, by.hands.cosigner.VKey()) {
		err = errors.New(notCosigned)
	}
	if err == nil {
		return f, false
	}
	f = Finding{File: "checkpoint", Offset: -1, What: err.Error()}
	view := v.View()
	if err = setAside(v.ledger.dir, "checkpoint", note); err == nil {
		// All that is published must be synced; of what the view has, the last settle
		// may not have synced all.
		if view.Size() != size {
			f.What += "; a new checkpoint will be published automatically"
			return f, true
		}
		v.publisher.published.Store(0)
		if err = v.publisher.publish(view); err != nil {
			v.publisher.published.Store(size)
		}
	}
	if err != nil {
		f.What += "; it could not be published again: " + err.Error()
	} else {
		f.Mended = true
	}
	return f, true
}
