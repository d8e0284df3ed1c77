package confine

import "golang.org/x/sys/unix"

const architecture = unix.AUDIT_ARCH_AARCH64

// Nothing here is older than the calls that are used.
var (
	legacy      []uint32
	legacyRules []rule
)
