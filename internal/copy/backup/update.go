package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// A backup of a store brings every vault, so the restore of a vault's own backup may find an earlier restore in its
// place. If one of the two continues the other, the store ends with the longer one and the signing keys of both.

var errOtherHistory = fmt.Errorf("%w, with another history than the backup", base.ErrVaultExists)

// canUpdate reports whether the store has the backup's vault, and it waits for adoption.
func (r *restorer) canUpdate() bool {
	info := r.s.Identify(r.name)
	return info.Restored && !info.Mirror && !r.asMirror() && info.ID == r.report.ID
}

// update keeps the store's vault or replaces it, whichever gives more records.
func (r *restorer) update() error {
	end, err := r.s.Claim(r.name) // so that nobody adopts it meanwhile
	if err != nil {
		return err
	}
	defer end()
	old := r.s.VaultDir(r.name)
	head, _, err := vaultdir.ReadCheckpoint(old)
	if size, marked, _ := vaultdir.ReadRestored(old); err != nil || !marked || size != head.Size {
		return base.ErrVaultExists
	}
	if head.Size >= r.m.head.Size {
		return r.keep(old, head)
	}
	if err := r.checkUntouched(old, head); err != nil {
		return err
	}
	return r.replace(old, head)
}

// existing returns a restorer that verifies the store's vault, whose checkpoint is head. It accepts marked losses.
func (r *restorer) existing(head proof.Checkpoint) *restorer {
	return &restorer{s: r.s, ctx: r.ctx, name: r.name, report: &RestoreReport{}, o: RestoreOptions{Salvage: true}, m: &Manifest{name: r.m.name, vault: r.m.vault, head: head}}
}

// continuing runs verify, and requires that the vault which it verifies once had the checkpoint earlier.
func (r *restorer) continuing(earlier proof.Checkpoint, verify func() error) error {
	inspect, verdict := r.o.Inspect, errOtherHistory
	r.o.Inspect = func(w *ledger.View) {
		if head, err := w.HeadAt(earlier.Size); err != nil || head != earlier {
			return
		}
		if verdict = nil; inspect != nil {
			inspect(w)
		}
	}
	if err := verify(); err != nil {
		return err
	}
	return verdict
}

// keep verifies the store's vault, and gives it the backup's signing keys if it lacks them.
func (r *restorer) keep(old fsx.Dir, head proof.Checkpoint) error {
	kept := r.existing(head)
	kept.o, kept.report, kept.meter, kept.src, kept.claimed = r.o, r.report, r.meter, r.src, r.claimed
	if err := kept.continuing(r.m.head, kept.verifyExisting); err != nil {
		return err
	}
	keys := r.sharedKeys(old)
	maps.DeleteFunc(keys, func(name string, inBackup bool) bool {
		has, _ := old.Exists(name)
		return has || !inBackup || r.o.Salvage
	})
	if len(keys) > 0 || !r.o.Resume && !r.byRanges() { // the writer of a pipe expects that all is read
		r.copied = (&base.Meter{}).Pass(0, 1) // the verification has used up the progress
		err := r.copy(func(f backedUp, in io.Reader) error {
			if !keys[f.Name] {
				return r.take(f, in, io.Discard)
			}
			return old.Publish(f.Name, func(w io.Writer) error { return r.take(f, in, w) })
		})
		if err != nil {
			return err
		}
	}
	r.report.Existing = len(keys) == 0
	r.report.Size, r.report.Root, r.report.Keys = head.Size, head.Root, r.s.Identify(r.name).Keys
	r.report.Files, r.report.Bytes = len(r.m.Files), r.meter.Total
	if head.Size > r.m.head.Size {
		r.report.Notes = append(r.report.Notes, fmt.Sprintf("the backup has size %d, so the newer restore in the store was kept", r.m.head.Size))
	}
	return nil
}

// sharedKeys returns the files of the signing keys that were not rotated between the store's vault and the backup,
// and whether the backup has each.
func (r *restorer) sharedKeys(old fsx.Dir) map[string]bool {
	keys := map[string]bool{}
	for private, public := range map[string]string{vaultdir.LogKey: vaultdir.LogPub, vaultdir.CosignerKey: vaultdir.CosignerPub} {
		text, err := old.ReadFile(public, vaultdir.MaxSetAside)
		if f, listed := r.m.File(public); err == nil && listed && f.Hash == record.IDOf(text) {
			_, keys[private] = r.m.File(private)
		}
	}
	return keys
}

// checkUntouched refuses a vault that may hold anything which no backup has. The mark of a restore does not show
// that, because a repair or the loss of a write-ahead log sets it too.
func (r *restorer) checkUntouched(old fsx.Dir, head proof.Checkpoint) error {
	for _, folder := range []string{"wal", "meta/host/cut", "blocks/healed", datakeys.Folder} {
		if entries, err := old.ReadDir(folder); len(entries) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w, and has files in %s that no backup replaces", base.ErrVaultExists, folder)
		}
	}
	if _, clean := vaultdir.ReadClean(old); !clean {
		return base.ErrVaultExists
	}
	if err := r.existing(head).verifyExisting(); err != nil { // such as records after its checkpoint
		return fmt.Errorf("%w, and is not as a restore leaves it; run %w", base.ErrVaultExists, notice.Run("graven check"))
	}
	return nil
}

// replace restores the backup next to the store's vault, and then exchanges the two.
func (r *restorer) replace(old fsx.Dir, head proof.Checkpoint) (err error) {
	if r.byRanges() {
		err = r.openStage()
	} else {
		err = r.s.DiscardStage(r.name)
		defer func() { err = errors.Join(err, r.s.DiscardStage(r.name)) }()
	}
	if err != nil {
		return err
	}
	stage, err := r.s.Stage(r.name)
	if err != nil {
		return err
	}
	if err := r.continuing(head, func() error { return r.build(stage) }); err != nil {
		return err
	}
	for name, inBackup := range r.sharedKeys(old) {
		key, err := old.ReadFile(name, vaultdir.MaxSetAside)
		if err == nil && !inBackup {
			err = fsx.NewDir(stage, fsx.RestoreRules()).PublishBytes(name, key)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	note, err := vaultdir.ReadNewest(old)
	if newest, _ := vaultdir.ClaimedHead(note); newest.Size > r.m.head.Size {
		err = vaultdir.NoteNewest(fsx.NewDir(stage, fsx.RestoreRules()), note)
	}
	if err != nil {
		return err
	}
	r.report.Keys = vaultdir.DescribeVault(stage).Keys
	r.report.Notes = append(r.report.Notes, fmt.Sprintf("the backup continues an earlier restore of size %d, which it replaced", head.Size))
	return r.s.ReplaceByStage(r.name)
}
