//go:build unix

package platform

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// OnlyDirectory is the flag of [os.OpenFile] that refuses anything but a directory, or 0 if there is none.
const OnlyDirectory = syscall.O_DIRECTORY

// Owner returns the numeric user and group of a file. ok is false if it has none.
func Owner(info fs.FileInfo) (uid, gid int, ok bool) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, 0, false
	}
	return int(st.Uid), int(st.Gid), true
}

// Device returns a number that identifies the file system of a path.
func Device(path string) (uint64, error) {
	var st syscall.Stat_t
	err := syscall.Stat(path, &st)
	return uint64(st.Dev), err
}

// HasName reports whether an open file is known to be in some folder still.
func HasName(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Sys().(*syscall.Stat_t).Nlink > 0
}

// OpenShared opens a file for reading, and lets other processes rename and remove it meanwhile.
func OpenShared(name string) (*os.File, error) { return os.Open(name) }

// SetModTime sets the modification time of a name in a folder, which is open both as root and as file.
// It does not follow a symbolic link.
func SetModTime(_ *os.Root, file *os.File, name string, t time.Time) error {
	modified, err := unix.TimeToTimespec(t)
	if err != nil {
		return err
	}
	accessed := unix.NsecToTimespec(time.Now().UnixNano())
	return unix.UtimesNanoAt(int(file.Fd()), name, []unix.Timespec{accessed, modified}, unix.AT_SYMLINK_NOFOLLOW)
}

// ReaderGone reports whether the pipe with the writing end fd is known to have no reader.
func ReaderGone(fd uintptr) bool {
	fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
	_, err := unix.Poll(fds, 0)
	return err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
}

// SocketIdle reports whether a connected socket is known to be open, with nothing to read. It does not wait.
func SocketIdle(fd uintptr) bool {
	_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	return err == syscall.EAGAIN
}

// OpenFileLimit returns how many files the process may have open. ok is false if no limit is known.
func OpenFileLimit() (n uint64, ok bool) {
	var files syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files)
	return uint64(files.Cur), err == nil
}

// Umask sets the process's umask, if it has one, and returns the previous value.
func Umask(mask int) int { return syscall.Umask(mask) }

// EnableEscapes makes a terminal interpret ANSI escape sequences, and reports whether it does.
func EnableEscapes(*os.File) bool { return true }

// FreeBytes returns the space that users other than root can still fill on the file system of a path. It fails on one that
// states no size.
func FreeBytes(path string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil || st.Blocks == 0 {
		return 0, cmp.Or(err, errors.ErrUnsupported)
	}
	return uint64(max(st.Bavail, 0)) * uint64(st.Bsize), nil //nolint:unconvert // the types differ between systems
}
