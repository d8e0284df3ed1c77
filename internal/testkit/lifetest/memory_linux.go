package lifetest

import (
	"golang.org/x/sys/unix"
)

// memoryFolder returns a folder in memory with space for several lives, or "".
func memoryFolder() string {
	const folder, needed = "/dev/shm", 1 << 30
	var disk unix.Statfs_t
	if unix.Access(folder, unix.W_OK) != nil || unix.Statfs(folder, &disk) != nil || disk.Bavail*uint64(disk.Bsize) < needed {
		return ""
	}
	return folder
}
