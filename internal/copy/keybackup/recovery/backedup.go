package recovery

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"graven/internal/engine/datakeys"
	"graven/internal/engine/store"
	"graven/internal/storage/fsx"
)

// This file notes what "graven backup" has saved of a store, and where, so that a vanished vault or disk is noticed.

// BackedUpFile is the name of the note, at the top of a store, or in the state folder of a client that backs up a server.
const BackedUpFile = "backed-up.json"

// maxFolders bounds [BackedUp.Folders], for jobs that use a new folder each time.
const maxFolders = 64

// BackedUp is the note. A garbled one counts as empty.
type BackedUp struct {
	Vaults  []string `json:"vaults"`  // sorted
	Folders []Folder `json:"folders"` // the one that was added last is first
}

// Folder is a directory or a bucket that has held a backup.
type Folder struct {
	Path   string `json:"path"`  // absolute, or s3://BUCKET/PREFIX
	Store  string `json:"store"` // the absolute path of the store that wrote it
	Device uint64 `json:"device,string"`
	// Machine is a hash of the id of that store's machine, if it has one.
	Machine string `json:"machine,omitempty"`
	// Served says that only a server has used it, which may not have written anything yet.
	Served bool `json:"served,omitempty"`
}

// By returns f as written by the store on a disk.
func (f Folder) By(store fsx.Disk) Folder {
	f.Store, f.Machine = Whereabouts(store)
	return f
}

// Whereabouts returns [Folder.Store] and [Folder.Machine] for the store on a disk. Either may be empty.
func Whereabouts(store fsx.Disk) (path, machine string) {
	var me datakeys.History
	if disk, can := fsx.As[fsx.Identifier](store); can {
		me.Identify(disk, ".")
		path = disk.Identify(".").Path
	}
	return path, me.Machine
}

// Find returns what the note has of a directory or a bucket.
func (b BackedUp) Find(dir string) (_ Folder, found bool) {
	path := dir
	if !strings.HasPrefix(dir, "s3://") {
		path, _ = filepath.Abs(dir) // no entry has the empty path
	}
	if i := slices.IndexFunc(b.Folders, func(f Folder) bool { return f.Path == path }); i >= 0 {
		return b.Folders[i], true
	}
	return Folder{}, false
}

// ReadBackedUp returns the note at the top of a disk.
func ReadBackedUp(disk fsx.Disk) (BackedUp, error) {
	note, err := load[BackedUp](topOf(disk), BackedUpFile)
	return note, exceptGarbled(err)
}

// NoteBackedUp adds vaults to the note, and a folder unless its path is empty. With anew, it forgets all other vaults.
func NoteBackedUp(disk fsx.Disk, vaults []string, folder Folder, anew bool) error {
	before, err := ReadBackedUp(disk)
	if err != nil {
		return err
	}
	if !anew {
		vaults = slices.Concat(vaults, before.Vaults)
	}
	now := BackedUp{slices.Compact(slices.Sorted(slices.Values(vaults))), before.Folders}
	if folder.Path != "" && !slices.Contains(before.Folders, folder) {
		others := slices.DeleteFunc(slices.Clone(before.Folders), func(f Folder) bool { return f.Path == folder.Path })
		now.Folders = append([]Folder{folder}, others[:min(len(others), maxFolders-1)]...)
	}
	if slices.Equal(now.Vaults, before.Vaults) && slices.Equal(now.Folders, before.Folders) {
		return nil
	}
	text, err := json.Marshal(now)
	if err != nil {
		return err
	}
	return topOf(disk).Replace(BackedUpFile, append(text, '\n'))
}

// LostVaults returns those of the vaults that were backed up which are neither present nor removed.
func LostVaults(s *store.Store, backedUp, present []string) []string {
	return slices.DeleteFunc(slices.Clone(backedUp), func(name string) bool {
		if slices.Contains(present, name) {
			return true
		}
		end, err := s.Tombstone(name)
		return end != nil || err != nil
	})
}
