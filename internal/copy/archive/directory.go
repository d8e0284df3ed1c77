package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/owner"
	"graven/internal/util/platform"
)

// Folder is an ordinary backup folder that a [Follower] keeps up to date. Its methods are safe for concurrent use.
type Folder interface {
	// Begin starts a round, adds the vaults to the folder's list, and notes the removed ones.
	Begin(ctx context.Context, r Round) (FolderState, error)
	// Backup is [backup.Receive] for a vault of the round. With an error, the report may be nil.
	Backup(ctx context.Context, from backup.Source) (*backup.Report, error)
	// String returns the absolute path.
	String() string
}

// Round describes a store at the start of a round of backups.
type Round struct {
	Names   []string                     // of all vaults; the first goes to the top of a new backup
	IDs     map[string]string            // by name; empty for a vault that cannot be opened
	Removed map[string]backupset.Removal // by name
	// Filled says that the folder has held a backup. If it has none now, its disk is taken to be unmounted.
	Filled bool
}

// FolderState is what [Folder.Begin] has found.
type FolderState struct {
	Current  map[string]bool // the vaults whose last backups seem intact
	SameDisk bool            // the folder is on the file system of the store
	Lost     []string        // the vaults of the folder that the store neither has nor has removed
}

// ErrGone means that a [Folder] has lost its backup, or files of it. Its text follows the folder's name.
var ErrGone = errors.New("no longer holds the backup")

// manifestName is the file that a backup replaces last.
const manifestName = "backup.txt"

// directory is a [Folder] on this machine. Each call opens the path again, so it sees what is mounted there now.
type directory struct {
	root, path, store string

	mu      sync.Mutex // held during each call
	round   Round      // zero unless the last Begin has succeeded
	list    backupset.List
	live    backupset.List            // those of list that have no note of a removal
	device  uint64                    // of the folder in that Begin
	written map[string]*writtenBackup // by vault
	sampled map[string]time.Time      // when a share of a vault's old files was last verified
}

// NewFolder returns the folder root, or its subfolder sub, for the backups of the store in a directory. The first round
// creates it, but not the parents of root.
func NewFolder(root, sub, store string) Folder {
	return &directory{root: root, path: filepath.Join(root, sub), store: store, written: map[string]*writtenBackup{}, sampled: map[string]time.Time{}}
}

func (d *directory) String() string { return d.path }

func (d *directory) dirOf(vault string) string {
	return filepath.Join(d.path, filepath.FromSlash(d.list.Path(vault)))
}

func (d *directory) Begin(_ context.Context, r Round) (state FolderState, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.round
	d.round = Round{}
	for _, name := range r.Names { // a tenant's worker is not trusted
		if err := base.CheckName(name); err != nil {
			return state, err
		}
	}
	if err := d.reach(r.Filled || len(d.written) > 0); err != nil {
		return state, err
	}
	if d.device, err = platform.Device(d.path); err != nil {
		return state, err
	}
	store, err := platform.Device(d.store)
	state = FolderState{Current: map[string]bool{}, SameDisk: err == nil && store == d.device}
	for _, name := range r.Names {
		if d.isCurrent(name) {
			state.Current[name] = true
		}
	}
	changed := len(state.Current) < len(r.Names) || len(r.Names) != len(before.Names) || len(r.Removed) != len(before.Removed) || d.lacksList() || len(d.lost(r)) > 0
	if changed && len(r.Names) > 0 {
		if err := d.updateList(r); err != nil {
			return state, err
		}
	}
	d.round, state.Lost = r, d.lost(r)
	return state, nil
}

func (d *directory) lost(r Round) []string {
	return slices.DeleteFunc(slices.Clone(d.live), func(name string) bool {
		_, present := r.IDs[name]
		_, removed := r.Removed[name]
		return present || removed
	})
}

// reach creates the folder unless it has held a backup. A new backup below an empty mount point would look like success.
func (d *directory) reach(filled bool) error {
	_, err := os.Stat(filepath.Join(d.path, manifestName))
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if filled {
		return fmt.Errorf(`%w: %s %w; mount its disk, or start a new backup there with "%w"`, ErrUnavailable, d.path, ErrGone, notice.Run("graven backup DIR --take-over"))
	}
	for _, dir := range []string{d.root, d.path} {
		if err := makeFolder(dir); err != nil {
			return fmt.Errorf("%w; mount its disk, and create the folder for the server's user", err)
		}
	}
	return nil
}

// IsVacant reports whether a folder is missing or holds no backup.
func IsVacant(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, manifestName))
	return errors.Is(err, fs.ErrNotExist)
}

// makeFolder creates a folder durably, unless it exists.
func makeFolder(dir string) error {
	if err := owner.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	parent, err := osfs.Open(filepath.Dir(dir))
	if err != nil {
		return err
	}
	return errors.Join(parent.SyncDir("."), parent.Close())
}

func (d *directory) isCurrent(vault string) bool {
	b := d.written[vault]
	return b != nil && b.isIntact(d.dirOf(vault), filesPerRound)
}

func (d *directory) lacksList() bool {
	_, err := os.Stat(filepath.Join(d.path, backupset.ListFile))
	return len(d.list) > 0 && err != nil
}

// updateList adds the vaults of a round to the folder's list. The backup of a single vault has no list.
func (d *directory) updateList(r Round) error {
	if (Download{os.DirFS(d.path)}).IsArchive() { // a restore would follow its indexes, and miss the newer records
		return fmt.Errorf("%w: %s holds the download of a bucket; choose another folder", base.ErrNotEmpty, d.path)
	}
	found, err := backupset.Open(d.path)
	if err != nil {
		return err
	}
	defer found.Close()
	d.list, d.live = found.List, found.WithoutRemoved()
	if len(d.list) == 0 && len(r.Names) == 1 {
		return d.markAsBackup()
	}
	set, err := backupset.Begin(vaultIDs(r.IDs), d.path, r.Names, r.Names)
	if err != nil {
		return err
	}
	d.list, d.live = set.List, set.WithoutRemoved()
	return errors.Join(set.NoteRemovals(r.Names, r.tombstone), set.Close())
}

// markAsBackup makes an empty folder an unfinished backup, so that keys can be put there before the ledger.
func (d *directory) markAsBackup() error {
	if !IsVacant(d.path) {
		return nil
	}
	disk, err := osfs.Open(d.path)
	if err != nil {
		return err
	}
	if err := errors.Join(backup.BeginReceiving(disk), disk.Close()); err != nil {
		return fmt.Errorf("%s: %w", d.path, err)
	}
	return nil
}

// checkMounted fails unless the folder is the one in which the round began.
func (d *directory) checkMounted() error {
	device, err := platform.Device(d.path)
	if err != nil || device != d.device {
		return fmt.Errorf("%w: %s has gone during the backup; check that its disk is mounted", ErrUnavailable, d.path)
	}
	return nil
}

func (d *directory) Backup(ctx context.Context, from backup.Source) (*backup.Report, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.checkMounted(); err != nil {
		return nil, err
	}
	if !slices.Contains(d.round.Names, from.Name) {
		return nil, fmt.Errorf("%w: vault %.200q is not part of this round", base.ErrInvalid, from.Name)
	}
	dir := d.dirOf(from.Name)
	disk, err := osfs.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	options := backup.Options{SkipSample: time.Since(d.sampled[from.Name]) < idleEvery}
	if !options.SkipSample {
		d.sampled[from.Name] = time.Now()
	}
	report, err := backup.Receive(ctx, from, disk, options)
	if err := errors.Join(err, disk.Close()); err != nil {
		if b := d.written[from.Name]; b != nil && b.lacksFile {
			return report, fmt.Errorf("%s %w in full: %w", dir, ErrGone, err)
		}
		return report, fmt.Errorf("%s: %w", dir, err)
	}
	manifest, err := os.Stat(filepath.Join(dir, manifestName))
	if err == nil {
		d.written[from.Name] = &writtenBackup{manifest: manifest}
	}
	return report, err
}

// tombstone is the [backupset.Tombstones] of the store.
func (r Round) tombstone(name string) (end *retention.End, _ error) {
	if removal, is := r.Removed[name]; is {
		end = &retention.End{ID: removal.ID, Removed: removal.Seq}
	}
	return end, nil
}

// vaultIDs is the [backupset.Store] of a [Round].
type vaultIDs map[string]string

func (ids vaultIDs) Identify(name string) vaultdir.VaultInfo {
	return vaultdir.VaultInfo{Name: name, ID: ids[name]}
}
