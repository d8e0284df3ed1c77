package datakeys

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/fsx"
	"graven/record/retention"
)

// Notes of this machine about its keyring. They hold no secrets, and losing one only repeats work or a warning.
const (
	progressFile = "shredded.json"
	rotatedFile  = "rotated.json"
	backupsFile  = "backups.json"
	formerFile   = "former.json"
)

// Progress names the newest shred record that a keyring has carried out, with all before it.
type Progress struct {
	Seq  uint64 `json:"seq"`
	Leaf string `json:"leaf"` // tells the record from that of another history, after a restore
}

func readJSON[T any](dir fsx.Dir, name string) (value T) {
	text, err := dir.ReadFile(name, 1<<20)
	if err != nil || json.Unmarshal(text, &value) != nil {
		return *new(T)
	}
	return value
}

func writeJSON(dir fsx.Dir, name string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return dir.Replace(name, append(text, '\n'))
}

// Progress returns how far the ledger's shreds were carried out.
func (r *Ring) Progress() Progress { return readJSON[Progress](r.Dir, progressFile) }

// SetProgress records that. Call it after [Ring.Destroy].
func (r *Ring) SetProgress(p Progress) error {
	r.files.Lock()
	defer r.files.Unlock()
	if r.closed {
		return errClosed
	}
	return writeJSON(r.Dir, progressFile, p)
}

// Describe counts the files of the keyring, and says which backups of it are known. It needs no master key.
func (r *Ring) Describe() (k retention.Keyring, err error) {
	files, err := r.count()
	if err != nil {
		return k, err
	}
	k = retention.Keyring{
		Files: files, Unbacked: files,
		Shredded: r.Progress().Seq, Rotated: readJSON[Progress](r.Dir, rotatedFile).Seq,
	}
	for _, b := range r.Copies() { // files are never removed, so the counts can be compared
		k.Backups = append(k.Backups, b.KeyringBackup)
		k.Unbacked = max(0, min(k.Unbacked, k.Files-b.Files))
	}
	k.Master, err = r.protection()
	return k, err
}

// count returns the number of batches. The process that writes the vault lists them again only after it has added one.
func (r *Ring) count() (int, error) {
	r.files.Lock()
	defer r.files.Unlock()
	if r.counted == 0 || r.Options.ReadOnly {
		batches, err := list(r.Dir)
		if err != nil {
			return 0, err
		}
		r.counted = len(batches)
	}
	return r.counted, nil
}

// backupDir returns the folder for a vault's keyring on a backup's disk.
func (r *Ring) backupDir(disk fsx.Disk) fsx.Dir {
	return fsx.NewDir(disk, fsx.Rules{{Pattern: "*/**", Verbs: fsx.Replace | fsx.Discard | fsx.Private}}).Sub(r.Vault.String())
}

// Backup copies the keyring into a folder named after the vault's id, and records that under a name. An earlier backup
// there is brought up to date, so it loses the keys that were shredded since. The master key stays protected as it is.
func (r *Ring) Backup(ctx context.Context, disk fsx.Disk, name string, now time.Time) (retention.KeyringBackup, error) {
	done := retention.KeyringBackup{Name: name, Time: now.UTC(), Shredded: r.Progress().Seq}
	to := r.backupDir(disk)
	batches, err := list(r.Dir)
	if err != nil {
		return done, err
	}
	if err := cmp.Or(refuseKeyBackup(to), coversBackup(batches, to)); err != nil || len(batches) == 0 {
		return done, err
	}
	master, err := r.backUpMaster(to)
	if err != nil {
		return done, err
	}
	ahead := false
	for _, id := range batches {
		knewMore, err := r.backUpBatch(to, id)
		if err := errors.Join(ctx.Err(), err); err != nil {
			return done, err
		}
		ahead = ahead || knewMore
	}
	if again, err := r.Dir.ReadFile(masterFile, maxFile); err != nil || !bytes.Equal(again, master) {
		return done, errors.Join(err, fmt.Errorf("%w: the master key changed during the backup; run it again", base.ErrBusy))
	}
	if err := to.Discard(oldMasterFile); err != nil {
		return done, err
	}
	done.Files = len(batches)
	return done, r.NoteCopy(name, func(c *Copy) { *c = Copy{KeyringBackup: done, Ahead: ahead} })
}

func refuseKeyBackup(dir fsx.Dir) error {
	if is, _ := dir.Exists(KeyBackupState); is { // the caller meets any other fault of the folder
		return fmt.Errorf("%w: this backup is encrypted to a recovery key; pass --recovery-key FILE", base.ErrInvalid)
	}
	return nil
}

// coversBackup refuses to write over a backup that has keys which the keyring has lost.
func coversBackup(batches []BatchID, to fsx.Dir) error {
	there, err := list(to)
	for _, id := range there {
		if _, here := slices.BinarySearchFunc(batches, id, func(a, b BatchID) int { return bytes.Compare(a[:], b[:]) }); !here {
			return fmt.Errorf("%w: the backup has the file %s, which this keyring lacks; restore the keyring from it first, or choose another folder", base.ErrConflict, id.file())
		}
	}
	return err
}

// backUpMaster copies the master file. The backup keeps its previous one until its batches are replaced too.
func (r *Ring) backUpMaster(to fsx.Dir) ([]byte, error) {
	r.files.Lock()
	_, err := r.loadMasters(false) // a master file that cannot be opened must not replace a good one
	r.files.Unlock()
	if err != nil {
		return nil, err
	}
	master, err := r.Dir.ReadFile(masterFile, maxFile)
	if err != nil {
		return nil, err
	}
	old, err := to.ReadFile(masterFile, maxFile)
	if kept, _ := to.Exists(oldMasterFile); err == nil && !kept && !bytes.Equal(old, master) {
		if err := to.Replace(oldMasterFile, old); err != nil {
			return nil, err
		}
	}
	return master, to.Replace(masterFile, master)
}

// backUpBatch reports whether the backup marks a key as shredded that the keyring still has.
func (r *Ring) backUpBatch(to fsx.Dir, id BatchID) (ahead bool, err error) {
	r.files.Lock()
	b, err := r.read(r.Dir, id)
	masters := r.masters
	r.files.Unlock()
	if err != nil {
		return false, err
	}
	old, err := to.ReadFile(id.file(), maxFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fsx.ErrTooLarge) {
		return false, err
	}
	if ahead, err = r.mergeCopy(b, old); err != nil {
		return false, err
	}
	text := b.encode(r.Vault)
	if bytes.Equal(old, text) {
		return ahead, nil
	}
	if !b.fits(masters) {
		return false, fmt.Errorf("%w: the keyring's file %s does not fit the master key, and was not copied; restore the keyring from its backup", base.ErrDamaged, id.file())
	}
	return ahead, to.Replace(id.file(), text)
}

// ForgetBackup records that a backup, or the keyring of a former node, was destroyed, so that reports no longer name it.
func (r *Ring) ForgetBackup(name string) error {
	if _, former := r.Former()[name]; former {
		return r.NoteFormer(FormerNodes{name: true})
	}
	r.files.Lock()
	defer r.files.Unlock()
	known := r.Copy(name)
	if known.Name == "" {
		return fmt.Errorf("the keyring backup %q: %w", name, base.ErrNotFound)
	}
	return r.dropCopy(known)
}

// Restore adds the files of a backup that the keyring lacks or that are damaged in it, and returns their number. It leaves
// out the keys that the ledger has shredded, and removes those that the backup marks as shredded.
func (r *Ring) Restore(ctx context.Context, disk fsx.Disk, name string, now time.Time) (added int, err error) {
	from := r.backupDir(disk)
	if err := refuseKeyBackup(from); err != nil {
		return 0, err
	}
	r.files.Lock()
	defer r.files.Unlock()
	under, err := readMasters(from, masterFile, r.Vault, &r.Options)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("%w: the backup has no keyring of vault %v", base.ErrNotFound, r.Vault)
	}
	if err != nil {
		return 0, err
	}
	if older, err := readMasters(from, oldMasterFile, r.Vault, &r.Options); err == nil {
		under = append(under, older...)
	}
	if err := r.restoreMaster(under); err != nil {
		return 0, err
	}
	batches, err := list(from)
	if err != nil {
		return 0, err
	}
	var errs []error
	for _, id := range batches {
		if err := ctx.Err(); err != nil {
			return added, err
		}
		b, err := r.read(from, id)
		taken := false
		if err == nil {
			taken, err = r.adopt(b, under)
		}
		if err != nil { // the other files are still worth having
			errs = append(errs, fmt.Errorf("from the backup: %w", err))
		} else if taken {
			added++
		}
	}
	if len(errs) > 0 {
		return added, errors.Join(errs...)
	}
	// The backup exists and may hold keys that are shredded, so reports must name it.
	return added, r.noteCopy(name, func(c *Copy) {
		if c.Ahead = false; c.Name == "" {
			c.Time, c.Files = now.UTC(), len(batches)
		}
	})
}

// restoreMaster takes over the master keys of a backup if the keyring's own file is lost or damaged.
func (r *Ring) restoreMaster(under []secret) error {
	_, err := readMasters(r.Dir, masterFile, r.Vault, &r.Options)
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, base.ErrDamaged) {
		return err
	}
	r.masters = nil
	return r.writeMasters(under, &r.Options)
}
