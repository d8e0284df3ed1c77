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
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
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

func readJSON[T any](dir fsx.Dir, name string) T {
	value, _ := readNote[T](dir, name)
	return value
}

// readNote is readJSON with an error for a note that may exist, but cannot be read.
func readNote[T any](dir fsx.Dir, name string) (value T, unreadable error) {
	text, err := dir.ReadFile(name, 1<<20)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fsx.ErrTooLarge) {
		return value, err
	}
	if err != nil || json.Unmarshal(text, &value) != nil {
		return *new(T), nil
	}
	return value, nil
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
// there is brought up to date, as far as its [Owner] allows. The master key stays protected as it is.
func (r *Ring) Backup(ctx context.Context, disk fsx.Disk, name string, now time.Time) (retention.KeyringBackup, error) {
	done := retention.KeyringBackup{Name: name, Time: now.UTC(), Shredded: r.Progress().Seq}
	to := r.backupDir(disk)
	batches, err := list(r.Dir)
	if err = cmp.Or(err, refuseKeyBackup(to)); err != nil {
		return done, err
	}
	if len(batches) == 0 {
		return done, r.coversBackup(nil, to, Owner{})
	}
	rights, err := r.claim(to, name, batches)
	if err != nil {
		return done, err
	}
	found, err := r.copyFiles(ctx, to, batches, rights)
	if err != nil {
		return done, err
	}
	done.Files = len(batches)
	err = r.NoteCopy(name, func(c *Copy) {
		if found.Has(Kept) {
			done.Shredded = c.Shredded
		}
		*c = Copy{KeyringBackup: done, Ahead: found.Has(Ahead)}
		rights.Note(c)
	})
	return done, cmp.Or(err, found.Err())
}

// claim refuses a backup unchanged, or stores its owner.
func (r *Ring) claim(to fsx.Dir, name string, batches []BatchID) (Rights, error) {
	o, err := ReadOwner(to)
	q := Request{Name: name}
	if err == nil && o.Line == "" {
		q.Empty, q.Disputed, err = r.survey(to)
	}
	if err != nil {
		return Rights{}, err
	}
	rights, err := r.Admit(&o, q)
	if err != nil {
		return rights, err
	}
	r.files.Lock()
	_, err = r.loadMasters(false) // a master file that cannot be opened must not replace a good one
	r.files.Unlock()
	if err = cmp.Or(err, r.coversBackup(batches, to, o)); err != nil {
		return rights, err
	}
	if !rights.Sole && !r.sharesMaster(to) {
		return rights, ErrProtection
	}
	defer r.TookOver(rights)
	return rights, WriteOwner(to, o)
}

// ReadOwner returns the owner in a vault's folder of a [Ring.Backup], or the zero value if the file is missing or damaged.
func ReadOwner(dir fsx.Dir) (o Owner, _ error) {
	text, err := dir.ReadFile(OwnerFile, maxFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fsx.ErrTooLarge) {
		return o, err
	}
	if intact := json.Unmarshal(text, &o) == nil; !intact {
		o = Owner{}
	}
	return o, nil
}

// WriteOwner replaces it.
func WriteOwner(dir fsx.Dir, o Owner) error { return writeJSON(dir, OwnerFile, o) }

// survey returns [Request.Empty] and [Request.Disputed].
func (r *Ring) survey(dir fsx.Dir) (empty, disputed bool, _ error) {
	there, err := list(dir)
	for _, id := range there {
		b, err := r.read(dir, id)
		if unusable(err) {
			continue
		} else if err != nil {
			return false, false, err
		}
		if found, err := r.mergeCopy(b, b.encode(r.Vault), Rights{}); err != nil || found.Has(Lacking) {
			return false, true, err
		}
	}
	return len(there) == 0, false, err
}

// sharesMaster reports whether a backup is under the keyring's master key.
func (r *Ring) sharesMaster(dir fsx.Dir) bool {
	r.files.Lock()
	defer r.files.Unlock()
	theirs, err := readMasters(dir, masterFile, r.Vault, &r.Options)
	return err == nil && slices.Equal(theirs, r.masters)
}

func (r *Ring) copyFiles(ctx context.Context, to fsx.Dir, batches []BatchID, rights Rights) (all Differences, _ error) {
	master, err := r.Dir.ReadFile(masterFile, maxFile)
	if err == nil && rights.Sole {
		err = backUpMaster(to, master)
	}
	if err != nil {
		return 0, err
	}
	for _, id := range batches {
		found, err := r.backUpBatch(to, id, rights)
		if err := errors.Join(ctx.Err(), err); err != nil {
			return 0, err
		}
		all |= found
	}
	if again, err := r.Dir.ReadFile(masterFile, maxFile); err != nil || !bytes.Equal(again, master) {
		return 0, errors.Join(err, fmt.Errorf("%w: the master key changed during the backup; run it again", base.ErrBusy))
	}
	if !rights.Sole || all.Has(Kept) {
		return all, nil
	}
	return all, to.Discard(oldMasterFile)
}

func refuseKeyBackup(dir fsx.Dir) error {
	if is, _ := dir.Exists(KeyBackupState); is { // the caller meets any other fault of the folder
		return fmt.Errorf("%w: this backup is encrypted to a recovery key; pass --recovery-key FILE", base.ErrInvalid)
	}
	return nil
}

// coversBackup refuses to write over a backup that has keys which the keyring has lost. The files of other copies are no
// obstacle as long as they stay readable.
func (r *Ring) coversBackup(batches []BatchID, to fsx.Dir, o Owner) error {
	there, err := list(to)
	tolerant := len(o.Guests)+len(o.Dismissed) > 0 && r.sharesMaster(to)
	for _, id := range there {
		if _, here := slices.BinarySearchFunc(batches, id, func(a, b BatchID) int { return bytes.Compare(a[:], b[:]) }); here {
			continue
		}
		if used, err := r.Ledger.Uses(id); err != nil {
			return err
		} else if used || !tolerant {
			return fmt.Errorf("%w: the backup has the file %s, which this keyring lacks; restore the keyring from it first, or choose another folder", base.ErrConflict, id.file())
		}
	}
	return err
}

// backUpMaster copies the master file. The backup keeps its previous one until its batches are replaced too.
func backUpMaster(to fsx.Dir, master []byte) error {
	old, err := to.ReadFile(masterFile, maxFile)
	if kept, _ := to.Exists(oldMasterFile); err == nil && !kept && !bytes.Equal(old, master) {
		if err := to.Replace(oldMasterFile, old); err != nil {
			return err
		}
	}
	return to.Replace(masterFile, master)
}

func (r *Ring) backUpBatch(to fsx.Dir, id BatchID, rights Rights) (Differences, error) {
	r.files.Lock()
	b, err := r.read(r.Dir, id)
	masters := r.masters
	r.files.Unlock()
	if err != nil {
		return 0, err
	}
	old, err := to.ReadFile(id.file(), maxFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fsx.ErrTooLarge) {
		return 0, err
	}
	found, err := r.mergeCopy(b, old, rights)
	switch text := b.encode(r.Vault); {
	case err != nil, bytes.Equal(old, text):
		return found, err
	case b.fits(masters):
		return found, to.Replace(id.file(), text)
	case found.Has(Kept): // the file stays under the previous master key
		return found, nil
	}
	return 0, fmt.Errorf("%w: the keyring's file %s does not fit the master key, and was not copied; restore the keyring from its backup", base.ErrDamaged, id.file())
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
// out the keys that the ledger has shredded, and takes those marks of the backup that it may; see [Copy.Refused].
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
	owner, err := ReadOwner(from)
	if err != nil {
		return 0, err
	}
	source, err := r.Source(owner)
	if err != nil {
		return 0, err
	}
	if added, err = r.restoreBatches(ctx, from, batches, under, source); err != nil {
		return added, err
	}
	note, err := r.NoteRestore(name, owner, source)
	if err != nil {
		return added, err
	}
	// The backup exists and may hold keys that are shredded, so reports must name it.
	return added, r.noteCopy(name, func(c *Copy) {
		note(c)
		if c.Name == "" {
			c.Time, c.Files = now.UTC(), len(batches)
		}
	})
}

func (r *Ring) restoreBatches(ctx context.Context, from fsx.Dir, batches []BatchID, under []secret, source *Source) (added int, _ error) {
	var errs []error
	for _, id := range batches {
		if err := ctx.Err(); err != nil {
			return added, err
		}
		b, err := r.read(from, id)
		taken := false
		if err == nil {
			taken, err = r.adopt(b, under, source)
		}
		if err != nil { // the other files are still worth having
			errs = append(errs, fmt.Errorf("from the backup: %w", err))
		} else if taken {
			added++
		}
	}
	return added, errors.Join(errs...)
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
