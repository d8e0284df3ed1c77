package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// BackupLock is held while a backup is written. Names with a dot in front are
// passed over everywhere.
const BackupLock = ".lock"

// backupDir is a backup in a folder.
//
// Until the manifest is replaced, which is the last step, the earlier backup is
// what counts: sealed blocks are only added, log files and open blocks only grow
// behind the length that the earlier manifest says, and what is replaced before
// (checkpoint, copies of documents, marks) a restore makes from the manifest and
// the ledger. So a crash at any point leaves the earlier backup, and what was
// written beyond it is used by the next one.
type backupDir struct {
	dir     fsx.Dir
	lock    io.Closer
	earlier *Manifest       // nil: there is none that counts
	vault   fsx.Dir         // what is backed up, once begin was told
	plan    *backupPlan     // likewise
	verify  bool            // see [Options.Verify]
	notes   []notice.Notice // about files of the earlier backup that were lost or damaged

	resumeFrom   int64                                         // see the constant
	beforeCommit func(size uint64) (keysSaved bool, err error) // see [RunWith]; may be nil
	keysSaved    bool                                          // under a recovery key, so unprotected copies of the signing keys can go

	lenient *Held            // nil unless the backup is a partial one
	faults  map[string]error // the blocks that it lacks
}

// openBackup takes hold of a folder that is empty or holds a backup.
func openBackup(disk fsx.Disk, owner string) (*backupDir, error) {
	t := &backupDir{dir: fsx.NewDir(disk, fsx.BackupRules())}
	if !t.looksLikeBackup() {
		if err := t.look(); err != nil {
			return nil, err // before the lock leaves a file in a folder that is not ours
		}
	}
	var err error
	if t.lock, err = disk.Lock(BackupLock, owner); err != nil {
		return nil, err
	}
	if err := t.look(); err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

// looksLikeBackup reports whether the folder has a manifest and a lock file, so that taking the lock adds nothing to it.
func (t *backupDir) looksLikeBackup() bool {
	hasManifest, _ := t.dir.Exists(ManifestFile) // look reports the error
	hasLock, _ := t.dir.Exists(BackupLock)
	return hasManifest && hasLock
}

func (t *backupDir) close() error { return t.lock.Close() }

// look reads the manifest of the earlier backup. One that says unfinished counts as
// none. One that is damaged ends the work: it is replaced at once, so no crash leaves
// that, and nothing else says whether the files are of a longer backup, of another
// history, or have keys among them.
func (t *backupDir) look() (err error) {
	t.earlier, err = ManifestIn(t.dir)
	switch {
	case err == nil, errors.Is(err, errBegun):
		return nil
	case errors.Is(err, base.ErrDamaged):
		return fmt.Errorf("%w; nothing was written, because the existing backup may be longer or hold a different history; keep it and back up to another directory", err)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	entries, err := t.dir.ReadDir(".")
	if err != nil {
		return err
	}
	if name, found := vaultdir.FirstForeign(entries); found {
		return fmt.Errorf("%w: it holds %q but no %s, so it is not a backup that can be updated", base.ErrNotEmpty, name, ManifestFile)
	}
	return nil
}

func (t *backupDir) before() *Held { return cmp.Or(t.lenient, &Held{earlier: t.earlier}) }

func (t *backupDir) trusted() *earlierBackup {
	if t.earlier == nil || t.verify {
		return nil
	}
	return &earlierBackup{t.earlier, readHashStates(t.dir)}
}

// begin says in an empty folder that it is going to be a backup, so that a later
// one may go on from it. Where a first backup was cut off the log says of which vault
// the rest is.
func (t *backupDir) begin(p *backupPlan, _ *Manifest) error {
	t.vault, t.plan = p.v.Ledger().Dir, p
	folders := []string{".", "meta/authority", "meta/policy", "meta/host", "meta/keys/pub", "meta/keys/priv"}
	if err := SweepAll(t.dir, folders); err != nil {
		return err
	}
	if t.earlier != nil {
		return nil
	}
	if exists, err := t.dir.Exists(vaultdir.LogName(0)); err != nil {
		return err
	} else if exists {
		g, err := vaultdir.ReadGenesis(t.dir)
		if err == nil && g.Vault != p.v.Ledger().Genesis.Vault {
			return fmt.Errorf("%w: the target holds files of vault %v (%s), but this is vault %v (%s); choose another directory", base.ErrConflict, g.Vault, g.Name, p.v.Ledger().Genesis.Vault, p.v.Ledger().Name)
		}
	}
	if exists, err := t.dir.Exists(ManifestFile); err != nil || exists {
		return err
	}
	return t.dir.Replace(ManifestFile, []byte(unfinished))
}

// SweepAll removes the temporary names that a crash left in folders and in those of
// sealed blocks.
func SweepAll(dir fsx.Dir, folders []string) error {
	shards, err := dir.ReadDir("blocks/sealed")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	folders = append(folders, block.StubFolder)
	for _, e := range shards {
		folders = append(folders, "blocks/sealed/"+e.Name)
	}
	for _, folder := range folders {
		if err := dir.Sweep(folder); err != nil {
			return err
		}
	}
	return nil
}

// put implements backupTarget.
func (t *backupDir) put(ctx context.Context, f *planned) (int64, error) {
	if f.fault != nil {
		if err := t.admit(f.fault); err != nil || f.fault.Omitted {
			return 0, err
		}
	}
	size := int64(-1) // of what is there
	if info, err := t.dir.Stat(f.Name); err == nil {
		if !info.Regular {
			return 0, fmt.Errorf("%s: %w", f.Name, fsx.ErrNotRegular)
		}
		size = info.Size
	} else if !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	had, listed := t.earlier.File(f.Name)
	if f.anew && listed && size >= had.Size {
		if err := t.checkReplaceable(had); err != nil {
			return 0, err
		}
		had.Grows = false
	}
	sealed := strings.HasPrefix(f.Name, "blocks/sealed/")
	if listed && had.Hash == f.Hash && size == f.Size {
		if sealed && !t.verify || t.plan.resumed && (isAppended(f.Name) || isStub(f.Name)) {
			return 0, nil // most of a backup, and not read again: docs/decisions/0017
		}
		if got, err := vaultdir.HashFirst(ctx, t.dir, f.Name, size); err != nil || got == f.Hash {
			return 0, err
		}
	}
	if listed && (had.Hash == f.Hash && (!had.Grows || size == f.Size) || had.Grows && size < had.Size) {
		t.noteDamage(f.Name, size)
	}
	switch {
	case sealed:
		return t.putSealed(ctx, f, size)
	case f.tail != nil && size >= f.tail.from:
		return t.appendTail(ctx, f, size)
	case isAppended(f.Name):
		return t.grow(ctx, f, had, size)
	}
	return f.Size, t.dir.ReplaceFrom(f.Name, func(w io.Writer) error { return f.copyTo(ctx, w) })
}

// putSealed publishes a sealed block. One that an interrupted backup left is
// taken if it is what its name says.
func (t *backupDir) putSealed(ctx context.Context, f *planned, size int64) (int64, error) {
	if size == f.Size {
		got, err := vaultdir.HashFirst(ctx, t.dir, f.Name, size)
		if err != nil {
			return 0, err
		}
		if got == f.Hash {
			return 0, t.dir.Sync(f.Name)
		}
	}
	if size >= 0 {
		// It is not what the earlier manifest, if any, says it is. A repair can use its intact parts if the vault's is damaged too.
		pass := f.pass
		f.pass = nil
		err := f.copyTo(ctx, io.Discard)
		if f.pass = pass; err != nil {
			return 0, err
		}
		if err := t.dir.Discard(f.Name); err != nil {
			return 0, err
		}
	}
	return f.Size, t.dir.Publish(f.Name, func(w io.Writer) error { return f.copyTo(ctx, w) })
}

// grow writes what a file has more than in the earlier backup, behind that. size
// is the length of what is there, -1 if nothing is.
func (t *backupDir) grow(ctx context.Context, f *planned, had backedUp, size int64) (written int64, err error) {
	keep := had.Size
	if !had.Grows {
		keep = 0
	}
	if keep > 0 {
		if size < keep || keep > f.Size {
			keep = 0
		} else if got, err := vaultdir.HashFirst(ctx, t.dir, f.Name, keep); err != nil {
			return 0, err
		} else if got != had.Hash {
			keep = 0 // it rotted: all of it is written again
			t.noteDamage(f.Name, size)
		}
	}
	if keep < had.Size { // after a crash from here on, the next backup must not trust this file
		if err := t.dir.Discard(ResumeFile); err != nil {
			return 0, err
		}
	}
	out, err := t.dir.Append(f.Name, true)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	w := &tailWriter{out: out, keep: keep, want: had.Hash, head: sha256.New()}
	err = f.copyTo(ctx, w)
	if err == nil && w.other {
		err = fmt.Errorf("%w: %s in the backup differs from the vault's file before offset %d", base.ErrConflict, f.Name, keep)
	}
	if err == nil && size > f.Size { // only if needed: some FAT drivers cannot truncate
		err = out.Truncate(f.Size)
	}
	if err == nil {
		err = out.Sync()
	}
	if err != nil && keep > 0 {
		// Best effort: the manifest says how much of the file counts.
		err = errors.Join(err, out.Truncate(keep))
	}
	return f.Size - keep, err
}

// tailWriter passes over the first bytes, which are there, and writes the rest.
type tailWriter struct {
	out  fsx.File
	at   int64
	keep int64     // so many are there
	want record.ID // and have this hash
	head interface {
		io.Writer
		Sum([]byte) []byte
	}
	other bool // those that came were others
}

func (w *tailWriter) Write(p []byte) (int, error) {
	n := len(p)
	if w.at < w.keep {
		part := p[:min(int64(len(p)), w.keep-w.at)]
		w.head.Write(part)
		w.at += int64(len(part))
		p = p[len(part):]
		if w.at == w.keep && record.ID(w.head.Sum(nil)) != w.want {
			w.other = true
		}
	}
	if w.other || len(p) == 0 {
		return n, nil // nothing is written behind what does not fit
	}
	if _, err := w.out.WriteAt(p, w.at); err != nil {
		return 0, err
	}
	w.at += int64(len(p))
	return n, nil
}

// finish makes the new backup count, and only then takes away open blocks that
// it does not have any more.
func (t *backupDir) finish(m *Manifest) (notes []notice.Notice, err error) {
	notes, err = t.keepKeys(m)
	if notes = append(notes, t.notes...); err != nil {
		return notes, err
	}
	if t.verify && t.earlier == nil {
		notes = append(notes, notice.Of("the target held no earlier backup of this vault, so there was none to verify"))
	}
	if info, err := t.dir.Stat(vaultdir.LogKey); err == nil && !info.Private {
		notes = append(notes, notice.Of("other users can read "+vaultdir.LogKey+" in the backup; exFAT and FAT disks cannot restrict that, so encrypt the keys with ", notice.Run("graven key encrypt"), " or back up without them"))
	}
	if !m.equal(t.earlier) {
		if err := t.dir.ReplaceFrom(ManifestFile, m.Write); err != nil {
			return notes, err
		}
	}
	return notes, errors.Join(t.saveHashStates(t.plan), t.dropDisposed(m), t.dropUnlisted("blocks/open", m), t.dropUnlisted("meta/keys/priv", m))
}

// dropUnlisted discards what the manifest does not list: open blocks that are sealed by
// now, and keys that a backup wrote that was cut off. A key that the vault does not have
// may be the only one, and stays.
func (t *backupDir) dropUnlisted(folder string, m *Manifest) error {
	entries, err := t.dir.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		name := folder + "/" + e.Name
		if _, ok := m.File(name); ok || !e.Regular || !fsx.BackupRules().Allows(fsx.Discard, name) {
			continue
		}
		if folder == "meta/keys/priv" && !t.hasSame(name) {
			continue
		}
		err = errors.Join(err, t.dir.Discard(name))
	}
	return err
}

// hasSame reports whether the vault has a key with the same bytes.
func (t *backupDir) hasSame(name string) bool {
	const maxKey = 8192
	ours, err := t.vault.ReadFile(name, maxKey)
	there, thereErr := t.dir.ReadFile(name, maxKey)
	return err == nil && thereErr == nil && bytes.Equal(ours, there)
}

// keepKeys lists signing keys that an earlier backup put there: one that goes
// without does not take them away. Of those that are not what it put there a restore
// could make nothing, and a note says so.
func (t *backupDir) keepKeys(m *Manifest) (notes []notice.Notice, err error) {
	for _, name := range []string{vaultdir.CosignerKey, vaultdir.LogKey} {
		had, listed := t.earlier.File(name)
		i, ok := m.find(name)
		if ok || !listed || t.keysSaved && t.hasSame(name) {
			continue
		}
		got, _, err := vaultdir.HashFile(context.Background(), t.dir, name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			notes = append(notes, notice.Of(name+" is missing from the backup and is no longer listed"))
		case err != nil:
			return notes, err
		case got != had.Hash:
			notes = append(notes, notice.Sprintf("%s in the backup has SHA-256 %s, but an earlier backup wrote it with %s; the file was left in place and is no longer listed", name, got.Hex(), had.Hash.Hex()))
		case !t.fits(name, m):
			notes = append(notes, notice.Of(name+" in the backup is a key that the vault no longer uses; the file was left in place and is no longer listed"))
		default:
			m.Files = slices.Insert(m.Files, i, had)
		}
	}
	return notes, nil
}

// fits reports whether a signing key that an earlier backup put there belongs to the verifier key
// that the manifest lists: that is the one of then. The key itself may be encrypted.
func (t *backupDir) fits(name string, m *Manifest) bool {
	pub := map[string]string{vaultdir.LogKey: vaultdir.LogPub, vaultdir.CosignerKey: vaultdir.CosignerPub}[name]
	then, _ := t.earlier.File(pub)
	now, listed := m.File(pub)
	return listed && now.Hash == then.Hash
}

// noteDamage reports, once, a file that is not as the earlier backup left it. A size below 0 says that it is missing.
func (t *backupDir) noteDamage(name string, size int64) {
	note := name + " was damaged in the backup, and was copied again; check the backup's disk"
	if size < 0 {
		note = name + " was missing from the backup, and was copied again"
	}
	t.notes = notice.Add(t.notes, notice.Notice{Kind: notice.Backup, Text: note, Data: name})
}
