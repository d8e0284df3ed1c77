//go:build !linux

package confine

import (
	"errors"
	"fmt"
	"runtime"
)

// Enter can do nothing here.
func Enter(Limits) (Done, error) {
	return Done{}, fmt.Errorf("a process can confine itself on Linux only, not on %s: %w", runtime.GOOS, errors.ErrUnsupported)
}

// Read can do nothing here.
func Read(...string) error {
	return fmt.Errorf("a process can limit what it reads on Linux only, not on %s: %w", runtime.GOOS, errors.ErrUnsupported)
}

// Probe tries nothing here: all is possible that the user may do.
func Probe(_, _, _ string) ([]string, error) {
	return nil, fmt.Errorf("the isolation self-test is not available on %s: %w", runtime.GOOS, errors.ErrUnsupported)
}

// Inherited finds nothing out here.
func Inherited(...int) ([]string, error) {
	return nil, fmt.Errorf("open descriptors are listed on Linux only, not on %s: %w", runtime.GOOS, errors.ErrUnsupported)
}
