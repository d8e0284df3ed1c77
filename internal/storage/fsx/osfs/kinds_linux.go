package osfs

import (
	"errors"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// kindOf describes the file system of an open folder.
func kindOf(folder *os.File) (kind, error) {
	var s unix.Statfs_t
	if err := control(folder, func(fd int) error { return unix.Fstatfs(fd, &s) }); err != nil {
		return kind{}, err
	}
	switch uint32(s.Type) {
	case unix.BTRFS_SUPER_MAGIC, unix.XFS_SUPER_MAGIC: // XFS copies what a reflink shares, and cp makes those
		return kind{links: true, copyOnWrite: true, free: int64(s.Bavail * uint64(s.Bsize))}, nil
	case unix.EXT4_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
		return kind{links: true}, nil
	}
	return kind{}, nil
}

// Space implements fsx.Sizer.
func (d *Disk) Space() (total, free int64) {
	folder, err := d.openFolder(".")
	if err != nil {
		return 0, 0
	}
	defer folder.Close()
	var s unix.Statfs_t
	if err := control(folder, func(fd int) error { return unix.Fstatfs(fd, &s) }); err != nil {
		return 0, 0
	}
	return int64(s.Blocks * uint64(s.Bsize)), int64(s.Bavail * uint64(s.Bsize))
}

// renameNoReplace is renameat2(2) with RENAME_NOREPLACE. The error matches
// errors.ErrUnsupported if the kernel or the file system lacks it.
func (d *Disk) renameNoReplace(old, new string) error {
	from, err := d.openFolder(path.Dir(old))
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := d.openFolder(path.Dir(new))
	if err != nil {
		return err
	}
	defer to.Close()
	err = control(from, func(fromFD int) error {
		return control(to, func(toFD int) error {
			return unix.Renameat2(fromFD, path.Base(old), toFD, path.Base(new), unix.RENAME_NOREPLACE)
		})
	})
	if errors.Is(err, unix.EINVAL) { // how a file system rejects the flag
		return errors.ErrUnsupported
	}
	return err
}
