package client

import (
	"errors"
	"os"

	"graven/internal/util/filelock"
)

// flock keeps other clients from a file until unlock is called, or this process ends.
//
// On a system without locks it excludes nobody, so the slower of two processes may put back an older checkpoint.
// A lock that is a file would outlive a killed process, and stop all others.
func flock(name string) (unlock func() error, err error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := filelock.Wait(f, filelock.Exclusive); err != nil && err != errors.ErrUnsupported {
		return nil, errors.Join(err, f.Close())
	}
	return func() error {
		_ = filelock.Unlock(f) // closing releases it too
		return f.Close()
	}, nil
}
