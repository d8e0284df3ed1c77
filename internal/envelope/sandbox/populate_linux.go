package sandbox

import "golang.org/x/sys/unix"

// populate gives a range its pages without changing its bytes. It is only a hint, which Linux has since 5.14.
func populate(b []byte) { _ = unix.Madvise(b, unix.MADV_POPULATE_WRITE) }
