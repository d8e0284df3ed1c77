//go:build !linux

package durable

import (
	"io/fs"
	"path/filepath"
)

// SyncAll syncs each file below a folder, because this system cannot sync one file system.
func SyncAll(dir string) error {
	return filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return SyncPath(name)
	})
}
