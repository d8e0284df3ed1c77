//go:build linux && (amd64 || arm64)

package confine

import "golang.org/x/sys/unix"

// anyhow are the calls that are allowed with all arguments: what Go's runtime,
// its files and streams, and SQLite need. Those with a path are Landlock's to judge.
//
// Not here, though harmless looking: ioctl (flags of files), truncate (which older
// Landlocks do not know), memfd_create (a program without a path), recvfrom and
// sendto (streams are read and written), sendmsg (open files that were sent, and
// that nobody takes, use up what a user may have under way: then none of his
// processes can send one), prctl, and all that changes owner, mode, times or
// attributes of files.
var anyhow = []uint32{
	// Memory, threads, time.
	unix.SYS_FUTEX, unix.SYS_MADVISE, unix.SYS_MUNMAP, unix.SYS_MREMAP, unix.SYS_BRK,
	unix.SYS_NANOSLEEP, unix.SYS_CLOCK_NANOSLEEP, unix.SYS_CLOCK_GETTIME, unix.SYS_GETTIMEOFDAY,
	unix.SYS_SCHED_YIELD, unix.SYS_SCHED_GETAFFINITY, unix.SYS_MEMBARRIER, unix.SYS_RSEQ, unix.SYS_SET_ROBUST_LIST,
	unix.SYS_RT_SIGACTION, unix.SYS_RT_SIGPROCMASK, unix.SYS_RT_SIGRETURN, unix.SYS_SIGALTSTACK, unix.SYS_RESTART_SYSCALL,
	unix.SYS_TIMER_CREATE, unix.SYS_TIMER_SETTIME, unix.SYS_TIMER_DELETE, unix.SYS_SETITIMER, // profiles
	unix.SYS_EXIT, unix.SYS_EXIT_GROUP, unix.SYS_GETRANDOM,
	// Who it is.
	unix.SYS_GETPID, unix.SYS_GETPPID, unix.SYS_GETTID, unix.SYS_GETUID, unix.SYS_GETEUID, unix.SYS_GETGID, unix.SYS_GETEGID,
	unix.SYS_UNAME, unix.SYS_GETCWD,
	// What is open: files, sockets, pipes.
	unix.SYS_READ, unix.SYS_WRITE, unix.SYS_READV, unix.SYS_WRITEV, unix.SYS_PREAD64, unix.SYS_PWRITE64, unix.SYS_LSEEK, unix.SYS_CLOSE,
	unix.SYS_FSTAT, unix.SYS_FSTATFS, unix.SYS_GETDENTS64, unix.SYS_FLOCK, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_FTRUNCATE,
	unix.SYS_EPOLL_CREATE1, unix.SYS_EPOLL_CTL, unix.SYS_EPOLL_PWAIT, unix.SYS_EVENTFD2, unix.SYS_PIPE2,
	unix.SYS_ACCEPT4, unix.SYS_RECVMSG,
	unix.SYS_GETSOCKNAME, unix.SYS_GETPEERNAME, unix.SYS_GETSOCKOPT,
	// Paths.
	unix.SYS_NEWFSTATAT, unix.SYS_STATX, unix.SYS_READLINKAT, unix.SYS_FACCESSAT, unix.SYS_FACCESSAT2,
	unix.SYS_MKDIRAT, unix.SYS_UNLINKAT, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_LINKAT, unix.SYS_SYMLINKAT,
}

// refusals are calls that the caller does in another way if he hears that the
// kernel does not have them, or not for these descriptors.
var refusals = []refusal{
	{unix.SYS_CLONE3, unix.ENOSYS},   // has its flags in memory, where no filter sees them
	{unix.SYS_SPLICE, unix.EINVAL},   // these two move pages between files and pipes, and once
	{unix.SYS_SENDFILE, unix.EINVAL}, // let who could read a file write it (CVE-2022-0847)
}

// rules are the calls that are allowed with some arguments.
func rules(pid uint32) []rule {
	const all = ^uint32(0)
	rules := []rule{
		{unix.SYS_MMAP, 2, unix.PROT_EXEC, 0},
		{unix.SYS_MPROTECT, 2, unix.PROT_EXEC, 0},
		// Threads, no processes, and no namespaces.
		{unix.SYS_CLONE, 0, unix.CLONE_THREAD | namespaces, unix.CLONE_THREAD},
		// Signals to itself: Go interrupts its own threads by them.
		{unix.SYS_KILL, 0, all, pid},
		{unix.SYS_TGKILL, 0, all, pid},
		// Streams end in the direction in which it writes. A socket that listens, ended
		// for reading, would be dead for whoever has it after this process.
		{unix.SYS_SHUTDOWN, 1, all, unix.SHUT_WR},
		// To reserve room, not to punch holes.
		{unix.SYS_FALLOCATE, 1, ^uint32(unix.FALLOC_FL_KEEP_SIZE), 0},
	}
	// No leases, no notes about folders, no signals to an owner.
	for _, command := range []uint32{
		unix.F_DUPFD, unix.F_DUPFD_CLOEXEC, unix.F_GETFD, unix.F_SETFD, unix.F_GETFL, unix.F_SETFL,
		unix.F_GETLK, unix.F_SETLK, unix.F_SETLKW, unix.F_OFD_GETLK, unix.F_OFD_SETLK, unix.F_OFD_SETLKW,
	} {
		rules = append(rules, rule{unix.SYS_FCNTL, 1, all, command})
	}
	return append(rules, opening(unix.SYS_OPENAT, 2)...)
}

const namespaces = unix.CLONE_NEWNS | unix.CLONE_NEWCGROUP | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC | unix.CLONE_NEWUSER | unix.CLONE_NEWPID | unix.CLONE_NEWNET

// opening allows a call that opens files, with these flags. Before its third
// version Landlock let everybody empty a file who opened it for reading.
func opening(call, flags uint32) []rule {
	return []rule{
		{call, flags, unix.O_TRUNC, 0},
		{call, flags, unix.O_ACCMODE, unix.O_WRONLY},
		{call, flags, unix.O_ACCMODE, unix.O_RDWR},
	}
}
