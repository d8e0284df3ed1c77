package manyfiles

import "syscall"

// openFlags does not affect reads and writes of a regular file. Without it, package os makes four calls of fcntl to set
// the flag and clear it again.
const openFlags = syscall.O_NONBLOCK
