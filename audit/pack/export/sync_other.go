//go:build !linux

package export

import (
	"io/fs"
	"path/filepath"
)

// syncFileSystem syncs each file, because this system cannot sync one file system.
func syncFileSystem(dir string) error {
	return filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return syncFile(name)
	})
}
