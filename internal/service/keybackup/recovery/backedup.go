package recovery

import (
	"encoding/json"
	"slices"

	"graven"
)

// This file notes what "graven backup" has saved of a store, and where, so that a vanished vault or disk is noticed.

// BackedUpFile is the name of the note, at the top of a store.
const BackedUpFile = "backed-up.json"

// maxFolders bounds [BackedUp.Folders], for jobs that use a new folder each time.
const maxFolders = 64

// BackedUp is the note. A garbled one counts as empty.
type BackedUp struct {
	Vaults  []string `json:"vaults"`  // sorted
	Folders []Folder `json:"folders"` // the one that was added last is first
}

// Folder is a directory that has held a backup.
type Folder struct {
	Path   string `json:"path"`  // absolute
	Store  string `json:"store"` // the absolute path of the store that wrote it
	Device uint64 `json:"device,string"`
}

// ReadBackedUp returns the note of a store.
func ReadBackedUp(s *graven.Store) (BackedUp, error) {
	note, err := load[BackedUp](storeTop(s), BackedUpFile)
	return note, exceptGarbled(err)
}

// NoteBackedUp adds vaults to the note, and a folder unless its path is empty. With anew, it forgets all other vaults.
func NoteBackedUp(s *graven.Store, vaults []string, folder Folder, anew bool) error {
	before, err := ReadBackedUp(s)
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
	return storeTop(s).Replace(BackedUpFile, append(text, '\n'))
}
