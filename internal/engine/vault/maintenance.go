package vault

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
)

// The methods in this file are for check, scrub and backup, which work beside an open vault.

// Published is the size of the published checkpoint. What it covers cannot change any more.
func (v *Vault) Published() uint64 { return v.publisher.published.Load() }

// Closed reports whether the vault was closed. Its files may then be another process's.
func (v *Vault) Closed() bool { return v.ended.Load() }

// WALLost reports whether the vault was not closed cleanly and has no write-ahead log.
func (v *Vault) WALLost() bool { return v.recovery.walLost }

// Compact writes, at once, the index segments and state pages that are due.
func (v *Vault) Compact(ctx context.Context) error { return v.compactor.makeAll(ctx) }

// SaveState writes the state pages of the newest commit, if a clean close would write them.
func (v *Vault) SaveState() error {
	if v.View().State().Puts() < v.ledger.Options.ClosePuts || v.ledger.StateCondemned() {
		return nil
	}
	if !v.snapshots.snapping.TryLock() { // Close waits for it
		return nil
	}
	defer v.snapshots.snapping.Unlock()
	if err := v.Publish(); err != nil {
		return err
	}
	v.compactor.keeping.Lock()
	defer v.compactor.keeping.Unlock()
	return errors.Join(v.ledger.SealRuns(v.Published()), v.compactor.writeState())
}

// FindSnapshot looks a snapshot up by its number, as far as a view knows.
func (v *Vault) FindSnapshot(w *ledger.View, number uint64) (SnapshotInfo, error) {
	return v.snapshots.findSnapshot(w, number)
}

// PausePublishing keeps the vault from replacing its checkpoint and its files in meta/ until resume is called.
// authority is the number of the authority that those files are about.
func (v *Vault) PausePublishing() (authority uint64, resume func()) {
	v.publisher.settling.Lock()
	return v.publisher.handed, v.publisher.settling.Unlock
}

// PauseWriting is pausePublishing, and also keeps the log files from growing.
func (v *Vault) PauseWriting() (resume func()) {
	v.publisher.settling.Lock()
	v.committer.filing.Lock()
	return func() {
		v.committer.filing.Unlock()
		v.publisher.settling.Unlock()
	}
}

// ClaimScratch reports whether the caller has got the vault's scratch folder for a check. If so, it must call
// releaseScratch.
func (v *Vault) ClaimScratch() bool { return v.checking.TryLock() }

// ReleaseScratch ends what claimScratch began.
func (v *Vault) ReleaseScratch() { v.checking.Unlock() }

// VerifyCheckpoint verifies the published checkpoint, and publishes it again if it is not
// what was published.
func (v *Vault) VerifyCheckpoint() (f base.Finding, found bool) {
	v.publisher.settling.Lock()
	defer v.publisher.settling.Unlock()
	if v.ended.Load() {
		return f, false
	}
	size := v.publisher.published.Load()
	by := v.View().Authority()
	for by.Number > v.publisher.handed { // whose keys have published it
		by = by.Before
	}
	head, note, err := vaultdir.ReadCheckpointBy(v.ledger.Dir, by.Vkeys...)
	if err == nil && head.Size != size {
		err = fmt.Errorf("the checkpoint has size %d, but size %d was published", head.Size, size)
	}
	if err == nil && by.Hands.Cosigner != nil && !vaultdir.SignedBy(note, by.Hands.Cosigner.VKey()) {
		err = errors.New(vaultdir.NotCosigned)
	}
	if err == nil {
		return f, false
	}
	f = base.Findingf("checkpoint", -1, "%v", err)
	view := v.View()
	if err = vaultdir.SetAside(v.ledger.Dir, "checkpoint", note); err == nil {
		// All that is published must be synced; of what the view has, the last settle
		// may not have synced all.
		if view.Size() != size {
			f.What += "; a new checkpoint will be published automatically"
			f.Benign = true
			return f, true
		}
		v.publisher.published.Store(0)
		if err = v.publisher.Publish(view); err != nil {
			v.publisher.published.Store(size)
		}
	}
	if err != nil {
		f.NotRepaired("published again", err)
	} else {
		f.Mended = true
	}
	return f, true
}
