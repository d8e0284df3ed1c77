//go:build unix && !aix && !solaris

package client

import (
	"errors"
	"os"
	"syscall"
)

// flock keeps other clients from a file until unlock is called, or this process ends.
func flock(name string) (unlock func() error, err error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f.Close, nil // which lets go of it
}
