//go:build unix && !linux

package platform

import "syscall"

// ForbidDumps keeps the memory of this process out of core dumps.
func ForbidDumps() error { return syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}) }
