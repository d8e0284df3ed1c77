package base

import "fmt"

// Newer returns the error for data of a newer release, which the arguments name. It matches [ErrUnsupported]. If a hash
// or a signature covers the data, the caller verifies that first, so that damage cannot pass for a new version.
func Newer(format string, args ...any) error {
	return fmt.Errorf("%w: a newer release wrote %w; upgrade Graven", ErrUnsupported, fmt.Errorf(format, args...))
}
