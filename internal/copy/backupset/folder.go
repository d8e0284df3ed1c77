package backupset

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
)

// Folder is a backup folder. Close it after use.
type Folder struct {
	// List names the vaults. It is empty if the folder is not a backup of several vaults.
	List List
	// ListErr says why the list's file cannot be used. List then names the vaults that were found.
	ListErr error

	dir  string
	disk *osfs.Disk
}

// Open reads the list of a folder, and changes nothing.
func Open(dir string) (*Folder, error) {
	disk, err := osfs.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	f := &Folder{dir: dir, disk: disk}
	if err := f.load(); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), disk.Close())
	}
	return f, nil
}

// Close releases the folder.
func (f *Folder) Close() error { return f.disk.Close() }

func (f *Folder) files() fsx.Dir {
	return fsx.NewDir(f.disk, fsx.Rules{{Pattern: ListFile, Verbs: fsx.Replace | fsx.Discard}})
}

// load reads the list and adds the backups that it does not name, so that none is left out.
func (f *Folder) load() error {
	entries, err := f.files().ReadDir(Others)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fsx.ErrNotFolder) {
		return err
	}
	var found []string
	for _, e := range entries {
		_, err := f.disk.Stat(Others + "/" + e.Name + "/backup.txt")
		absent := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fsx.ErrNotFolder) || err != nil && !e.Dir
		if !absent && base.CheckName(e.Name) == nil {
			found = append(found, e.Name)
		}
	}
	f.List, f.ListErr = nil, nil
	list, err := f.readList()
	switch {
	case err == nil:
		f.List = NewList(list[0], append(found, list...)...)
		return nil
	case errors.Is(err, fs.ErrNotExist) && len(found) == 0:
		return nil
	case errors.Is(err, fs.ErrNotExist):
		f.ListErr = damaged("the file is missing")
	case errors.Is(err, base.ErrDamaged):
		f.ListErr = err
	default:
		return err
	}
	if first := f.top().Name; first != "" && !slices.Contains(found, first) {
		f.List = NewList(first, found...)
		return nil
	}
	if len(found) == 0 {
		return nil // whatever the file is, nothing else here belongs to a backup of several vaults
	}
	return fmt.Errorf("%w, and the name of the vault at the top of the folder is unknown; each folder in %s is a complete backup of one vault", f.ListErr, Others)
}

func (f *Folder) readList() (List, error) {
	file, err := f.files().Open(ListFile)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadList(io.NewSectionReader(file, 0, math.MaxInt64))
}

// top identifies the vault at the top of the folder; the zero value means that nothing there tells.
func (f *Folder) top() vaultdir.VaultInfo { return identify(f.disk) }

func identify(disk fsx.Disk) vaultdir.VaultInfo {
	if b, err := backup.Describe(disk); err == nil {
		return vaultdir.VaultInfo{ID: b.ID, Name: b.Vault}
	}
	return vaultdir.DescribeVault(disk)
}

// Has reports whether the list names a vault.
func (f *Folder) Has(name string) bool { return slices.Contains(f.List, name) }

// Dir is the directory of a vault's backup.
func (f *Folder) Dir(name string) string {
	if path := f.List.Path(name); path != "." {
		return filepath.Join(f.dir, filepath.FromSlash(path))
	}
	return f.dir
}

// Describe reads the manifest of a vault's backup.
func (f *Folder) Describe(name string) (backup.Info, error) {
	return backup.Describe(fsx.Under(f.disk, f.List.Path(name)))
}

// Owner returns the vault of a store whose backup is at the top of the folder. It returns "" if the
// folder has no vault there, and known is false if the store does not have that vault.
func (f *Folder) Owner(s Store, names []string) (name string, known bool) {
	top := f.top()
	if top.ID == "" {
		return "", true
	}
	if slices.Contains(names, top.Name) {
		// A vault whose first record is unreadable has only its name.
		if id := s.Identify(top.Name).ID; cmp.Or(id, top.ID) == top.ID {
			return top.Name, true
		}
	}
	for _, name := range names { // a mirror may have another name
		if s.Identify(name).ID == top.ID {
			return name, true
		}
	}
	return "", false
}
