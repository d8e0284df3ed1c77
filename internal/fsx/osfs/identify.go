package osfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Identify returns what tells a folder from its copies: its inode, or 0 where that is unknown, and its absolute path.
func (d *Disk) Identify(name string) (inode uint64, path string) {
	info, err := d.root.Lstat(name)
	if err != nil {
		return 0, ""
	}
	path, _ = filepath.Abs(filepath.Join(d.root.Name(), name)) // empty on an error
	return inodeOf(info), path
}

// Mounts names this run of the machine and the mount namespace of the process, or returns "" where they are unknown.
func (*Disk) Mounts() string {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, err := os.Readlink("/proc/self/ns/mnt")
	if bootErr != nil || err != nil {
		return ""
	}
	return string(boot) + namespace
}

// MayExist reports false only if there is certainly nothing at an absolute path.
func (*Disk) MayExist(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
