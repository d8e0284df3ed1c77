package confine

import (
	"fmt"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// Inherited returns which open descriptors came from who started this process
// and are not among those expected, each with what it is open for. Call it
// before Enter, which hides them. It knows them by one mark: what Go opens
// itself is closed when a program is executed, so they were not.
func Inherited(expected ...int) ([]string, error) {
	const folder = "/proc/self/fd/"
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, fmt.Errorf("listing open descriptors: %w", err)
	}
	var found []string
	for _, e := range entries {
		fd, err := strconv.Atoi(e.Name())
		if err != nil || slices.Contains(expected, fd) {
			continue
		}
		// The folder's own descriptor is closed by now.
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err == nil && flags&unix.FD_CLOEXEC == 0 {
			name, _ := os.Readlink(folder + e.Name())
			found = append(found, fmt.Sprintf("%d: %s", fd, name))
		}
	}
	return found, nil
}
