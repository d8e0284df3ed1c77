package osfs

import (
	"time"

	"golang.org/x/sys/unix"
)

// creationOf returns the birth time of an inode, which no tool for copying preserves, or zero.
func creationOf(path string) time.Time {
	var info unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &info) != nil || info.Mask&unix.STATX_BTIME == 0 {
		return time.Time{}
	}
	return time.Unix(info.Btime.Sec, int64(info.Btime.Nsec))
}
