package backupset

import (
	"errors"
	"slices"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
)

// Store is what a backup needs of a store, which may be on a server. [store.Store] documents the methods.
type Store interface {
	Identify(name string) vaultdir.VaultInfo
}

// markUnfinished marks an empty folder as an unfinished backup. Its lock names a local store's owner.
func markUnfinished(s Store, target fsx.Disk) error {
	if local, is := s.(backup.Store); is {
		return backup.Begin(local, target)
	}
	return backup.BeginReceiving(target)
}

// MissingFrom returns the vaults that have a backup in the folder but are not among the store's names.
// A vault that the store has under another name, as a mirror may, is not missing.
func (f *Folder) MissingFrom(s *store.Store, names []string) (missing []string) {
	ids := map[string]bool{}
	for _, name := range names {
		ids[s.Identify(name).ID] = true
	}
	list := f.List
	if len(list) == 0 {
		list = List{f.top().Name}
	}
	for _, name := range list {
		if info, err := f.Describe(name); err == nil && !slices.Contains(names, name) && !ids[info.ID] {
			missing = append(missing, name)
		}
	}
	return missing
}

// HasWriter reports whether the store in dir is locked for writing at this moment. A backup of such a
// store ends at the last published checkpoint, which may be older than the last acknowledged write.
func HasWriter(dir string) bool {
	disk, err := osfs.Open(dir)
	if err != nil {
		return false
	}
	defer disk.Close()
	lock, err := disk.LockShared("lock")
	if err != nil {
		return errors.Is(err, base.ErrLocked)
	}
	defer lock.Close()
	return false
}
