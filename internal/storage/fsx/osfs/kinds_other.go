//go:build darwin || freebsd || windows

package osfs

import (
	"errors"
	"os"
)

// kindOf knows no file system types on this system.
func kindOf(*os.File) (kind, error) { return kind{}, nil }

// renameNoReplace is only implemented for Linux.
func (*Disk) renameNoReplace(_, _ string) error { return errors.ErrUnsupported }
