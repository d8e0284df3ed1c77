package platform

import (
	"io/fs"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

const OnlyDirectory = 0

func Owner(fs.FileInfo) (uid, gid int, ok bool) { return 0, 0, false }

func Device(path string) (uint64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var info windows.ByHandleFileInformation
	err = windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info)
	return uint64(info.VolumeSerialNumber), err
}

func HasName(f *os.File) bool {
	var info windows.ByHandleFileInformation
	return windows.GetFileInformationByHandle(windows.Handle(f.Fd()), &info) == nil && info.NumberOfLinks > 0
}

func OpenShared(name string) (*os.File, error) {
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE // os.Open lacks the last
	var h windows.Handle
	wide, err := windows.UTF16PtrFromString(name)
	if err == nil {
		h, err = windows.CreateFile(wide, windows.GENERIC_READ, share, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(h), name), nil
}

func SetModTime(root *os.Root, _ *os.File, name string, t time.Time) error {
	if info, err := root.Lstat(name); err != nil || info.Mode()&fs.ModeSymlink != 0 {
		return err // a link keeps the time of its creation
	}
	return root.Chtimes(name, time.Now(), t)
}

func ReaderGone(uintptr) bool { return false } // the next write finds the closed pipe

func SocketIdle(uintptr) bool { return false }

func OpenFileLimit() (n uint64, ok bool) { return 0, false }

func Umask(int) int { return 0 }

func EnableEscapes(terminal *os.File) bool {
	var mode uint32
	h := windows.Handle(terminal.Fd())
	return windows.GetConsoleMode(h, &mode) == nil && windows.SetConsoleMode(h, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) == nil
}

func FreeBytes(path string) (free uint64, err error) {
	name, err := windows.UTF16PtrFromString(path)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, nil, nil)
	}
	return free, err
}

// ForbidDumps does nothing. A Go program turns the crash reports of Windows off by itself.
func ForbidDumps() error { return nil }
