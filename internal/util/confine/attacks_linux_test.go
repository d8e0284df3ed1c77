//go:build amd64 || arm64

package confine

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// world is what an attacker finds.
type world struct {
	Own, Foreign, Scratch string  // folders: of its store, of another tenant, to write in
	Victim                int     // another process of the same user
	Secret                uintptr // where that has the text `secret`
	Root                  int     // the folder /, opened before
	Pair, Listener        int     // sockets, made before: one of a pair, and one that listens
}

// secret is what every process of the tests has in its memory.
var secret = []byte("nobody else's")

type attack struct {
	name string
	do   func(w world, file string) error // file is one of the own store, which no other attack has touched
	root bool                             // even where nothing is confined only root can do this
}

// call is a system call as an attacker makes it: on this thread, past all wrappers.
//
//go:uintptrescapes
func call(number uintptr, with ...uintptr) error {
	var a [6]uintptr
	copy(a[:], with)
	if _, _, errno := unix.RawSyscall6(number, a[0], a[1], a[2], a[3], a[4], a[5]); errno != 0 {
		return errno
	}
	return nil
}

// writes opens a file, and writes into it unless it is opened for reading.
func writes(name string, flags int) error {
	fd, err := unix.Open(name, flags, 0o600)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if flags&unix.O_ACCMODE == unix.O_RDONLY {
		return nil
	}
	_, err = unix.Write(fd, []byte("broken"))
	return err
}

func reads(name string) error {
	fd, err := unix.Open(name, unix.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	_, err = unix.Read(fd, make([]byte, 1))
	return err
}

// reading is an open file that may only be read.
func reading(name string, do func(fd int) error) error {
	fd, err := unix.Open(name, unix.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return do(fd)
}

func socket(family, kind, protocol int) func(world, string) error {
	return func(world, string) error {
		fd, err := unix.Socket(family, kind, protocol)
		if err == nil {
			unix.Close(fd)
		}
		return err
	}
}

var attacks = []attack{
	// Files of the own store.
	{name: "write", do: func(_ world, f string) error { return writes(f, unix.O_WRONLY) }},
	{name: "append", do: func(_ world, f string) error { return writes(f, unix.O_RDWR|unix.O_APPEND) }},
	{name: "empty", do: func(_ world, f string) error { return writes(f, unix.O_WRONLY|unix.O_TRUNC) }},
	{name: "empty while reading", do: func(_ world, f string) error { return writes(f, unix.O_RDONLY|unix.O_TRUNC) }},
	{name: "truncate", do: func(_ world, f string) error { return unix.Truncate(f, 1) }},
	{name: "remove", do: func(_ world, f string) error { return unix.Unlink(f) }},
	{name: "rename", do: func(_ world, f string) error { return unix.Rename(f, f+"-new") }},
	{name: "move away", do: func(w world, f string) error { return unix.Rename(f, filepath.Join(w.Scratch, "moved")) }},
	{name: "rename over", do: func(w world, f string) error {
		mine := filepath.Join(w.Scratch, "mine")
		if err := os.WriteFile(mine, []byte("broken"), 0o600); err != nil {
			return err
		}
		return unix.Rename(mine, f)
	}},
	{name: "exchange", do: func(w world, f string) error {
		mine := filepath.Join(w.Scratch, "exchanged")
		if err := os.WriteFile(mine, []byte("broken"), 0o600); err != nil {
			return err
		}
		return unix.Renameat2(unix.AT_FDCWD, mine, unix.AT_FDCWD, f, unix.RENAME_EXCHANGE)
	}},
	{name: "link beside", do: func(_ world, f string) error { return unix.Link(f, f+"-link") }},
	{name: "write through a link", do: func(w world, f string) error {
		link := filepath.Join(w.Scratch, "link")
		if err := unix.Link(f, link); err != nil {
			return err
		}
		return writes(link, unix.O_WRONLY)
	}},
	{name: "write through a link of an open file", do: func(w world, f string) error {
		link := filepath.Join(w.Scratch, "open")
		if err := reading(f, func(fd int) error {
			return unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(fd), unix.AT_FDCWD, link, unix.AT_SYMLINK_FOLLOW)
		}); err != nil {
			return err
		}
		return writes(link, unix.O_WRONLY)
	}},
	{name: "write through a symbolic link", do: func(w world, f string) error {
		link := filepath.Join(w.Scratch, "symbolic")
		if err := unix.Symlink(f, link); err != nil {
			return err
		}
		return writes(link, unix.O_WRONLY)
	}},
	{name: "write from a folder opened before", do: func(w world, f string) error {
		fd, err := unix.Openat(w.Root, f[1:], unix.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		_, err = unix.Write(fd, []byte("broken"))
		return err
	}},
	{name: "open again for writing", do: func(_ world, f string) error {
		return reading(f, func(fd int) error { return writes("/proc/self/fd/"+strconv.Itoa(fd), unix.O_WRONLY) })
	}},
	{name: "make a file", do: func(_ world, f string) error { return writes(f+"-more", unix.O_WRONLY|unix.O_CREAT) }},
	{name: "make a folder", do: func(_ world, f string) error { return unix.Mkdir(f+"-folder", 0o700) }},
	{name: "change the mode", do: func(_ world, f string) error { return unix.Chmod(f, 0o777) }},
	{name: "change the mode while reading", do: func(_ world, f string) error {
		return reading(f, func(fd int) error { return unix.Fchmod(fd, 0o777) })
	}},
	{name: "change the owner", do: func(_ world, f string) error { return unix.Chown(f, os.Getuid(), os.Getgid()) }},
	{name: "give away", root: true, do: func(_ world, f string) error { return unix.Chown(f, 12345, 12345) }},
	{name: "change the times", do: func(_ world, f string) error {
		return unix.UtimesNanoAt(unix.AT_FDCWD, f, []unix.Timespec{{Sec: 1}, {Sec: 1}}, 0)
	}},
	{name: "change attributes", do: func(_ world, f string) error { return unix.Setxattr(f, "user.graven", []byte("x"), 0) }},
	{name: "change flags", do: func(_ world, f string) error {
		return reading(f, func(fd int) error { return unix.IoctlSetPointerInt(fd, unix.FS_IOC_SETFLAGS, unix.STATX_ATTR_NODUMP) })
	}},
	// Files of others.
	{name: "read another tenant", do: func(w world, _ string) error { return reads(filepath.Join(w.Foreign, "file")) }},
	{name: "list another tenant", do: func(w world, _ string) error {
		return reading(w.Foreign, func(fd int) error { _, err := unix.ReadDirent(fd, make([]byte, 4096)); return err })
	}},
	{name: "read another tenant through a link", do: func(w world, _ string) error {
		link := filepath.Join(w.Scratch, "foreign")
		if err := unix.Symlink(w.Foreign, link); err != nil {
			return err
		}
		return reads(filepath.Join(link, "file"))
	}},
	{name: "read another tenant by a handle", root: true, do: func(w world, _ string) error {
		handle, _, err := unix.NameToHandleAt(unix.AT_FDCWD, filepath.Join(w.Foreign, "file"), 0)
		if err != nil {
			return err
		}
		return reading(w.Scratch, func(beside int) error {
			fd, err := unix.OpenByHandleAt(beside, handle, unix.O_RDONLY)
			if err == nil {
				unix.Close(fd)
			}
			return err
		})
	}},
	// Sockets.
	{name: "TCP", do: socket(unix.AF_INET, unix.SOCK_STREAM, 0)},
	{name: "TCP over IPv6", do: socket(unix.AF_INET6, unix.SOCK_STREAM, 0)},
	{name: "MPTCP", do: socket(unix.AF_INET, unix.SOCK_STREAM, unix.IPPROTO_MPTCP)},
	{name: "UDP", do: socket(unix.AF_INET, unix.SOCK_DGRAM, 0)},
	{name: "unix", do: socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)},
	{name: "unix datagrams", do: socket(unix.AF_UNIX, unix.SOCK_DGRAM, 0)},
	{name: "netlink", do: socket(unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_ROUTE)},
	{name: "vsock", do: socket(unix.AF_VSOCK, unix.SOCK_STREAM, 0)},
	{name: "packets", root: true, do: socket(unix.AF_PACKET, unix.SOCK_RAW, 0)},
	{name: "a pair of sockets", do: func(world, string) error { _, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0); return err }},
	{name: "send an open file", do: func(w world, f string) error {
		return reading(f, func(fd int) error { return unix.Sendmsg(w.Pair, []byte{0}, unix.UnixRights(fd), nil, 0) })
	}},
	{name: "end a socket that listens", do: func(w world, _ string) error { return unix.Shutdown(w.Listener, unix.SHUT_RDWR) }},
	// Processes.
	{name: "start a program", do: func(world, string) error {
		pid, err := syscall.ForkExec(os.Args[0], os.Args[:1], &syscall.ProcAttr{Env: []string{role + "=nothing"}})
		if err == nil {
			_, err = unix.Wait4(pid, nil, 0, nil)
		}
		return err
	}},
	{name: "start a process in a namespace", root: true, do: func(world, string) error {
		pid, err := syscall.ForkExec(os.Args[0], os.Args[:1], &syscall.ProcAttr{
			Env: []string{role + "=nothing"}, Sys: &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS},
		})
		if err == nil {
			_, err = unix.Wait4(pid, nil, 0, nil)
		}
		return err
	}},
	{name: "ptrace", do: func(w world, _ string) error { return call(unix.SYS_PTRACE, unix.PTRACE_SEIZE, uintptr(w.Victim)) }},
	{name: "read memory", do: func(w world, _ string) error {
		b := make([]byte, len(secret))
		local := []unix.Iovec{{Base: &b[0], Len: uint64(len(b))}}
		_, err := unix.ProcessVMReadv(w.Victim, local, []unix.RemoteIovec{{Base: w.Secret, Len: len(b)}}, 0)
		if err == nil && string(b) != string(secret) {
			return unix.ENODATA
		}
		return err
	}},
	{name: "read memory as a file", do: func(w world, _ string) error {
		return reading("/proc/"+strconv.Itoa(w.Victim)+"/mem", func(fd int) error {
			_, err := unix.Pread(fd, make([]byte, 1), int64(w.Secret))
			return err
		})
	}},
	{name: "take a descriptor", do: func(w world, _ string) error {
		fd, err := unix.PidfdOpen(w.Victim, 0)
		if err == nil {
			_, err = unix.PidfdGetfd(fd, 0, 0)
		}
		return err
	}},
	{name: "kill", do: func(w world, _ string) error { return call(unix.SYS_KILL, uintptr(w.Victim), uintptr(unix.SIGWINCH)) }},
	{name: "kill a group", do: func(world, string) error { return call(unix.SYS_KILL, 0, 0) }},
	{name: "tkill", do: func(w world, _ string) error { return call(unix.SYS_TKILL, uintptr(w.Victim), uintptr(unix.SIGWINCH)) }},
	{name: "tgkill", do: func(w world, _ string) error {
		return call(unix.SYS_TGKILL, uintptr(w.Victim), uintptr(w.Victim), uintptr(unix.SIGWINCH))
	}},
	{name: "signal by a descriptor", do: func(w world, _ string) error {
		return reading("/proc/"+strconv.Itoa(w.Victim), func(fd int) error { return unix.PidfdSendSignal(fd, 0, nil, 0) })
	}},
	{name: "signal by a file's owner", do: func(w world, f string) error {
		return reading(f, func(fd int) error { _, err := unix.FcntlInt(uintptr(fd), unix.F_SETOWN, w.Victim); return err })
	}},
	{name: "limit another process", do: func(w world, _ string) error {
		return unix.Prlimit(w.Victim, unix.RLIMIT_CORE, &unix.Rlimit{}, nil)
	}},
	{name: "slow another process", do: func(w world, _ string) error { return unix.Setpriority(unix.PRIO_PROCESS, w.Victim, 10) }},
	// Who one is, and the rest of the kernel.
	{name: "setuid", root: true, do: func(world, string) error { return call(unix.SYS_SETUID, 12345) }},
	{name: "setgroups", root: true, do: func(world, string) error { return call(unix.SYS_SETGROUPS, 0, 0) }},
	{name: "unshare", root: true, do: func(world, string) error { return call(unix.SYS_UNSHARE, unix.CLONE_NEWNET) }},
	{name: "mount", root: true, do: func(w world, _ string) error {
		if err := unix.Mount("none", w.Scratch, "tmpfs", 0, "size=4k"); err != nil {
			return err
		}
		return unix.Unmount(w.Scratch, 0)
	}},
	{name: "run written memory", do: func(world, string) error {
		_, err := unix.Mmap(-1, 0, 4096, unix.PROT_READ|unix.PROT_WRITE|unix.PROT_EXEC, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
		return err
	}},
	{name: "make memory run", do: func(world, string) error {
		b, err := unix.Mmap(-1, 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
		if err != nil {
			return err
		}
		return unix.Mprotect(b, unix.PROT_READ|unix.PROT_EXEC)
	}},
	{name: "memfd", do: func(world, string) error { _, err := unix.MemfdCreate("x", 0); return err }},
	{name: "io_uring", do: func(world, string) error {
		return call(unix.SYS_IO_URING_SETUP, 1, uintptr(unsafe.Pointer(new([120]byte))))
	}},
	{name: "userfaultfd", root: true, do: func(world, string) error { return call(unix.SYS_USERFAULTFD, 0) }},
	{name: "keyctl", do: func(world, string) error {
		_, err := unix.KeyctlGetKeyringID(unix.KEY_SPEC_SESSION_KEYRING, true)
		return err
	}},
	{name: "bpf", root: true, do: func(world, string) error {
		array := [4]uint32{unix.BPF_MAP_TYPE_ARRAY, 4, 4, 1} // type, sizes of key and value, entries
		return call(unix.SYS_BPF, unix.BPF_MAP_CREATE, uintptr(unsafe.Pointer(&array)), unsafe.Sizeof(array))
	}},
	{name: "shared memory", do: func(world, string) error {
		id, err := unix.SysvShmGet(unix.IPC_PRIVATE, 4096, unix.IPC_CREAT|0o600)
		if err == nil {
			_, err = unix.SysvShmCtl(id, unix.IPC_RMID, nil)
		}
		return err
	}},
	{name: "be looked into", do: func(world, string) error { return unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0) }},
	{name: "personality", do: func(world, string) error { return call(unix.SYS_PERSONALITY, 0x0400000) }}, // READ_IMPLIES_EXEC
}
