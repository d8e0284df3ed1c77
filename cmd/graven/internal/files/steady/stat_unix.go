//go:build unix

package steady

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// ChangeTime is when the file's inode last changed. A program can set the modification time back,
// but not this one. If it is unknown, the file counts as changed just now.
func ChangeTime(f *os.File) time.Time {
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return time.Now()
	}
	return time.Unix(st.Ctim.Unix())
}

// generated reports whether the file occupies no disk space, like those in /proc and /sys.
func generated(f *os.File) bool {
	var st unix.Stat_t
	return unix.Fstat(int(f.Fd()), &st) == nil && st.Blocks == 0
}
