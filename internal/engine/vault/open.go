package vault

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/storage/wal"
)

// RestoreBlocks implements [ledger.Recovery].
func (r *recovery) RestoreBlocks() error {
	if r.restoring {
		if err := r.restoreBlocks(); err != nil {
			return err
		}
	}
	return r.ledger.Blocks.SweepUploads(func(record.ID) bool { return r.vault.replica.shared != nil }) // see SweepWaiting
}

// open reads the vault's files and makes them a view. alone says that no other
// process can write meanwhile.
func (v *Vault) open(alone bool) error {
	genesis, err := vaultdir.ReadGenesis(v.ledger.Dir)
	if err != nil {
		return err
	}
	v.ledger.Genesis = genesis
	v.ledger.DataKeys = ledger.NewDataKeys(v.ledger)
	if genesis.Name != v.ledger.Name && v.mirror == "" { // a mirror writes nothing, and is called what its keeper likes
		return fmt.Errorf("%w: this directory holds the vault %q, not %q; vault directories were swapped or copied, and two vaults that write with one signing key would fork the log", base.ErrDamaged, genesis.Name, v.ledger.Name)
	}
	if err := v.ledger.OpenJournal(); err != nil {
		return err
	}
	if err := v.ledger.OpenBlocks(); err != nil {
		return v.ledger.Damaged(err)
	}
	_, marked, err := vaultdir.ReadRestored(v.ledger.Dir)
	if err != nil {
		return err
	}
	if v.ledger.Options.ReadOnly || marked && v.recovery.adopting == nil {
		v.ledger.Options.ReadOnly = true
		return v.recovery.openReading(alone)
	}
	return v.recovery.openWriting()
}

// endsAt holds the log of a vault that was closed cleanly against the mark.
func endsAt(mark uint64, s *logscan.Scanner, tail journal.Tail) error {
	if s.Size != mark || s.Next != mark || tail.Junk != 0 {
		return flaw.Errorf("%w: %s says that the vault was closed at size %d, but the log holds %d records up to the last commit, followed by %d records and %d more bytes; the next record belongs in %s at offset %d; restore the correct files from a copy",
			base.ErrDamaged, vaultdir.CleanFile, mark, s.Size, s.Next-s.Size, tail.Junk, flaw.File(vaultdir.LogName(tail.Pos.File)), flaw.Offset(tail.Pos.Offset))
	}
	return nil
}

// openWriting recovers if that is needed, loads, and makes the vault ready to commit.
func (r *recovery) openWriting() error {
	if info, err := r.ledger.Dir.Stat(vaultdir.CleanFile); err == nil && info.Dir {
		return fmt.Errorf("%s: %w", vaultdir.CleanFile, fsx.ErrFolder) // before a group needs it
	}
	if !r.vault.following {
		if err := vaultdir.FitToSign(r.ledger.Host.Disk); err != nil {
			return err
		}
		if err := r.loadKeys(); err != nil {
			return err
		}
		r.lookAtMark()
	}
	for _, folder := range []string{".", "log", "meta/authority", "meta/policy", "meta/keys/pub", "meta/keys/priv", "meta/host", vaultdir.ForkFolder} {
		if err := r.ledger.Dir.Sweep(folder); err != nil { // what a crash left half published
			return err
		}
	}
	if err := discardTemporary(r.ledger.Dir); err != nil {
		return err
	}
	s, err := r.recover()
	if err != nil {
		return err
	}
	if err := errors.Join(r.ledger.Tiles.Sweep(), r.ledger.Index.Sweep(), r.ledger.Pages.Collect()); err != nil {
		return err
	}
	// Before blocks are cut or uploads swept away: log and WAL
	// apart, which recovery only completes, a vault that is refused or may not be
	// written is left as it was found.
	if err := errors.Join(r.ledger.WasNoLonger(s), r.vault.publisher.coverPublished(s)); err != nil {
		return err
	}
	if err := r.judgeAdoption(s); err != nil {
		return err
	}
	if r.restoring && r.adopting == nil && (owner{r.vault}).Standalone() {
		r.ledger.UseNewerPages(s.Size)
	}
	endWatch := r.watchReplay(s.Size)
	s, err = r.ledger.LoadOrStartOver(s, r.ledger.ReadOnly.Text == "" && len(s.Lacks) == 0, r)
	endWatch()
	if err != nil {
		return err
	}
	if r.ledger.ReadOnly.Text == "" {
		if err := r.vault.keyring.writePublicKeys(); err != nil {
			return err
		}
		if err := r.vault.committer.wal.Reset(); err != nil {
			return err
		}
		r.ledger.Pins.KeepPages()
		r.ledger.Pages.Guard(r.vault.committer.crashFrom())
		if err := r.vault.snapshots.dropGone(); err != nil {
			return err
		}
	}
	view, err := r.vault.committer.newView(r.ledger.Tip, s.Commit)
	if err != nil {
		return err
	}
	r.ledger.Current.Store(view)
	if r.ledger.ReadOnly.Text != "" {
		return nil
	}
	r.ledger.Index.SetMender(r.ledger.MendIndex)
	if r.vault.replica.shared != nil {
		if r.ledger.Blocks.HasLost() {
			return fmt.Errorf(`%w: a vault with values that a salvage has lost cannot be a replica in a cluster; run "%w" first`, base.ErrUnsupported, notice.Run("graven repair"))
		}
		r.ledger.Blocks.SetHealer(r.vault.replica.shared.Heal)
	}
	r.vault.finishShreds()
	r.vault.discardShreddedDrafts(view.Size())
	if err := r.ledger.MendTiles(view); err != nil {
		return r.ledger.Damaged(err)
	}
	r.vault.publisher.lookAtPolicy(view.Policy())
	r.recallEndorsed(view)
	if r.adopting != nil && r.adopting.next != nil || r.leavingOrigin() {
		return nil // nothing is published before the new key is in force
	}
	err = r.vault.publisher.Settle()
	// Log and blocks are synced, so a replica can serve reads. A crash before it publishes leaves an older checkpoint.
	if r.unsettled = r.vault.replica.shared != nil && errors.Is(err, base.ErrFull) && r.vault.Writable() == nil; r.unsettled {
		return nil
	}
	if err == nil {
		r.vault.committer.tryWipe() // a crash may have interrupted a disposal
	}
	return err
}

// closeRooms closes what an open that failed had opened.
func (v *Vault) closeRooms() error {
	if v.early != nil {
		return v.early.Close()
	}
	if v.front {
		return nil
	}
	var err error
	if v.committer.wal != nil {
		err = v.committer.wal.Close()
	}
	return errors.Join(err, v.ledger.Close())
}

var _ base.Persist = (*wal.WAL)(nil)

// lookAtMark says what is wrong with the mark of a clean end, which is there from a
// vault's first day on. One that says nothing counts as that of a vault in use.
func (r *recovery) lookAtMark() {
	b, err := r.ledger.Dir.ReadFile(vaultdir.CleanFile, 64)
	if _, clean := vaultdir.ReadClean(r.ledger.Dir); clean || err == nil && string(b) == vaultdir.OpenMark {
		return
	}
	why := fmt.Sprintf("the file contained %q", b)
	if err != nil {
		why = "the file could not be read: " + err.Error()
	}
	r.ledger.Made(vaultdir.CleanFile, why)
}
