package confine

import "golang.org/x/sys/unix"

const architecture = unix.AUDIT_ARCH_X86_64

// legacy are calls that newer architectures do not have, but SQLite's C library uses.
var legacy = []uint32{unix.SYS_STAT, unix.SYS_LSTAT, unix.SYS_ACCESS, unix.SYS_READLINK}

var legacyRules = opening(unix.SYS_OPEN, 1)
