package osfs

import (
	"errors"
	"math"

	"golang.org/x/sys/unix"
)

// NextData implements fsx.Sparse with SEEK_DATA of lseek(2). That moves the file's offset,
// which no read or write uses. It asks only local file systems that keep their own map of
// extents: a network file system may answer from a stale cache, and ZFS may first sync its pool.
func (f *file) NextData(off int64) int64 {
	next := off
	err := control(f.f, func(fd int) (err error) {
		var s unix.Statfs_t
		if err := unix.Fstatfs(fd, &s); err != nil {
			return err
		}
		switch uint32(s.Type) {
		case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.TMPFS_MAGIC:
			next, err = unix.Seek(fd, off, unix.SEEK_DATA)
		}
		return err
	})
	switch {
	case errors.Is(err, unix.ENXIO):
		return math.MaxInt64
	case err != nil:
		return off // the read that follows reports what is wrong
	}
	return next
}
