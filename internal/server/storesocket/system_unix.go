//go:build linux || darwin || freebsd

package storesocket

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"graven/internal/util/owner"
)

const addressPrefix = "graven-store-"

func newAddress() string {
	name := addressPrefix + rand.Text()
	if runtime.GOOS == "linux" {
		return "@" + name
	}
	return filepath.Join(os.TempDir(), name)
}

func isAddress(address string) bool {
	if runtime.GOOS == "linux" {
		return strings.HasPrefix(address, "@"+addressPrefix)
	}
	return strings.HasPrefix(filepath.Base(address), addressPrefix)
}

func folderAt(store string) (folder, error) {
	var st syscall.Stat_t
	if err := syscall.Stat(store, &st); err != nil {
		return folder{}, &fs.PathError{Op: "stat", Path: store, Err: err}
	}
	return folder{id: fmt.Sprintf("%d:%d", st.Dev, st.Ino), owner: int(st.Uid)}, nil
}

// openNote follows no link, and does not wait if the name is a pipe's.
func openNote(store string) (*os.File, error) {
	return os.OpenFile(filepath.Join(store, NoteFile), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
}

// writeNote replaces the note of an earlier run. It syncs nothing, because a note is of no use after a crash.
func writeNote(store string, n note) error {
	root, err := os.OpenRoot(store)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.Remove(NoteFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := owner.In(root).OpenFile(NoteFile, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(file).Encode(n), file.Close()); err != nil {
		return errors.Join(err, root.Remove(NoteFile))
	}
	return nil
}

// peerOf returns the user of the process at the other end.
func peerOf(c *net.UnixConn) (uid int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	if failed := raw.Control(func(fd uintptr) { uid, err = peerOfDescriptor(int(fd)) }); failed != nil {
		return 0, failed
	}
	return uid, err
}
