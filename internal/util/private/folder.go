//go:build unix || windows

package private

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"graven/internal/util/drive"
	"graven/internal/util/owner"
)

// Folder prepares the top folder of a store, a backup or an export. A missing one is created private. An empty one that
// every user can enter, as mkdir leaves it, is made private; with the setgid bit its group keeps access. Any other folder
// keeps its mode, which someone has chosen.
func Folder(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		_ = owner.MkdirAll(filepath.Dir(filepath.Clean(path)), 0o755) // the call below reports a failure
		return MkdirAll(path)
	}
	if !info.IsDir() {
		return MkdirAll(path) // for its error
	}
	if mode := info.Mode(); mode&0o001 != 0 && mode&fs.ModeSticky == 0 && isEmpty(path) {
		others := fs.FileMode(0o077)
		if mode&fs.ModeSetgid != 0 {
			others = 0o007
		}
		_ = os.Chmod(path, mode&^others) // it fails on a disk without modes, and on a volume that belongs to the host
	}
	return nil
}

// isEmpty ignores what a file system or a desktop puts into a new folder.
func isEmpty(path string) bool {
	entries, err := os.ReadDir(path)
	return err == nil && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !drive.IsSystemEntry(e.Name()) })
}
