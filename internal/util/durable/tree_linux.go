package durable

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// SyncAll makes all below a folder durable, with one sync of its file system.
func SyncAll(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd()))), f.Close())
}
