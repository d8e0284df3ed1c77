package osfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/storage/fsx"
)

var _ fsx.Identifier = (*Disk)(nil)

// Identify implements [fsx.Identifier].
func (d *Disk) Identify(folder string) fsx.Identity {
	info, err := d.root.Lstat(folder)
	if err != nil {
		return fsx.Identity{}
	}
	path, _ := filepath.Abs(filepath.Join(d.root.Name(), folder)) // empty on an error
	return fsx.Identity{Inode: inodeOf(info), Path: path, Created: creationOf(path), Machine: d.machine, Mounts: mounts()}
}

// machineID reads machine-id(5), which most containers and other systems lack.
func machineID() string {
	const digits = 32
	text, _ := os.ReadFile("/etc/machine-id")
	if id := strings.TrimSpace(string(text)); len(id) == digits {
		return id
	}
	return ""
}

func mounts() string {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, err := os.Readlink("/proc/self/ns/mnt")
	if bootErr != nil || err != nil {
		return ""
	}
	return string(boot) + namespace
}

// OccupantOf implements [fsx.Identifier].
func (d *Disk) OccupantOf(path, folder string) fsx.Occupant {
	there, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fsx.Nothing
	}
	own, ownErr := d.root.Lstat(folder)
	if err == nil && ownErr == nil && inodeOf(there) == inodeOf(own) && !os.SameFile(there, own) {
		return fsx.Twin
	}
	return fsx.Something
}
