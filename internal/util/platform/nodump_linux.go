package platform

import "golang.org/x/sys/unix"

// ForbidDumps keeps the memory of this process out of core dumps, and from other processes of its user. A limit on the
// size of cores would not do, because Linux ignores it when it pipes a core to a program (core(5)).
func ForbidDumps() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }
