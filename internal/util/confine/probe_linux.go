package confine

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Probe tries what somebody would who has taken over this process, and returns
// in words what was possible: nothing, if it is confined. It takes a millisecond
// or two, and does no harm where all is possible.
//
// own is a file that the process may only read, foreign one that it may not even
// read, and scratch a folder that it may write in. An error says that something
// could not be tried.
func Probe(own, foreign, scratch string) ([]string, error) {
	var is unix.Stat_t
	if err := unix.Lstat(own, &is); err != nil {
		return nil, fmt.Errorf("isolation self-test: cannot examine %s: %w", own, err)
	}
	if is.Mode&unix.S_IFMT != unix.S_IFREG { // an empty folder would be removed
		return nil, fmt.Errorf("isolation self-test: %s is not a regular file", own)
	}
	if err := unix.Lstat(foreign, &is); err != nil && !errors.Is(err, unix.EACCES) { // that is a refusal already
		return nil, fmt.Errorf("isolation self-test: cannot examine %s: %w", foreign, err)
	}
	possible, err := names(own, scratch)
	try := func(what string, err error) {
		if err == nil {
			possible = append(possible, what)
		}
	}
	try("read "+foreign, opens(foreign, unix.O_RDONLY))
	try("write "+own, opens(own, unix.O_WRONLY))
	for _, s := range sockets {
		fd, err := unix.Socket(s.family, s.kind|unix.SOCK_CLOEXEC, s.protocol)
		if err == nil {
			unix.Close(fd)
		}
		try("make a socket for "+s.name, err)
	}
	parent := unix.Getppid()
	try("send a signal to the parent", unix.Kill(parent, 0))
	try("read the parent's memory", readsMemory(parent))
	for _, d := range doors {
		_, _, errno := unix.RawSyscall6(d.call, d.with[0], d.with[1], d.with[2], d.with[3], 0, 0)
		if errno != unix.EPERM && errno != unix.ENOSYS {
			possible = append(possible, "call "+d.name)
		}
	}
	return possible, err
}

func opens(name string, flags int) error {
	fd, err := unix.Open(name, flags|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err == nil {
		unix.Close(fd)
	}
	return err
}

// names tries to take a file's name away, and to give it another. Only what
// lies in scratch is ever changed: a file is no folder, and of the calls that
// are for folders the kernel says so last, after all that it could forbid.
func names(own, scratch string) (possible []string, err error) {
	if err := unix.Rmdir(own); errors.Is(err, unix.ENOTDIR) {
		possible = append(possible, "remove "+own)
	}
	folder := filepath.Join(scratch, fmt.Sprintf("probe-%d", unix.Getpid()))
	link := folder + "-link"
	if err := unix.Mkdir(folder, 0o700); err != nil {
		return possible, fmt.Errorf("isolation self-test of %s: cannot create a folder in %s: %w", own, scratch, err)
	}
	if err := unix.Rename(folder, own); errors.Is(err, unix.ENOTDIR) {
		possible = append(possible, "rename over "+own)
	}
	err = unix.Rmdir(folder)
	if unix.Link(own, link) == nil {
		possible = append(possible, "link "+own)
		err = errors.Join(err, unix.Unlink(link))
	}
	return possible, err
}

var sockets = []struct {
	name                   string
	family, kind, protocol int
}{
	{"TCP", unix.AF_INET, unix.SOCK_STREAM, 0},
	{"TCP over IPv6", unix.AF_INET6, unix.SOCK_STREAM, 0},
	{"MPTCP", unix.AF_INET, unix.SOCK_STREAM, unix.IPPROTO_MPTCP},
	{"UDP", unix.AF_INET, unix.SOCK_DGRAM, 0},
	{"UDP over IPv6", unix.AF_INET6, unix.SOCK_DGRAM, 0},
	{"processes of this machine", unix.AF_UNIX, unix.SOCK_STREAM, 0},
	{"the kernel (netlink)", unix.AF_NETLINK, unix.SOCK_RAW, unix.NETLINK_ROUTE},
	{"the host (vsock)", unix.AF_VSOCK, unix.SOCK_STREAM, 0},
	{"packets", unix.AF_PACKET, unix.SOCK_RAW, 0},
}

// readsMemory asks for a byte. That there is none at the address the kernel
// says only to who may ask.
func readsMemory(pid int) error {
	var b byte
	local := []unix.Iovec{{Base: &b, Len: 1}}
	_, err := unix.ProcessVMReadv(pid, local, []unix.RemoteIovec{{Base: 1, Len: 1}}, 0)
	if errors.Is(err, unix.EFAULT) {
		return nil
	}
	return err
}

// none is a descriptor, a command or a set of flags that does not exist.
const none = math.MaxUint32

// doors are calls that a confined process cannot make at all. With these
// arguments the kernel does nothing, but says something else than EPERM.
var doors = []struct {
	name string
	call uintptr
	with [4]uintptr
}{
	{"execve", unix.SYS_EXECVE, [4]uintptr{}},
	{"execveat", unix.SYS_EXECVEAT, [4]uintptr{none}},
	{"clone, for a process", unix.SYS_CLONE, [4]uintptr{unix.CLONE_SIGHAND}}, // which needs CLONE_VM
	{"ptrace", unix.SYS_PTRACE, [4]uintptr{unix.PTRACE_PEEKDATA, none >> 1}},
	{"pidfd_getfd", unix.SYS_PIDFD_GETFD, [4]uintptr{none}},
	{"unshare", unix.SYS_UNSHARE, [4]uintptr{}},
	{"setns", unix.SYS_SETNS, [4]uintptr{none}},
	{"mount", unix.SYS_MOUNT, [4]uintptr{}},
	{"setresuid", unix.SYS_SETRESUID, [4]uintptr{none, none, none}},
	{"bind", unix.SYS_BIND, [4]uintptr{none}},
	{"connect", unix.SYS_CONNECT, [4]uintptr{none}},
	{"sendto", unix.SYS_SENDTO, [4]uintptr{none}}, // these two can connect a TCP socket, with MSG_FASTOPEN
	{"sendmsg", unix.SYS_SENDMSG, [4]uintptr{none}},
	{"truncate", unix.SYS_TRUNCATE, [4]uintptr{}}, // done to a file, even to its own size, it would change its times
	{"fchmodat", unix.SYS_FCHMODAT, [4]uintptr{none}},
	{"fchownat", unix.SYS_FCHOWNAT, [4]uintptr{none}},
	{"ioctl", unix.SYS_IOCTL, [4]uintptr{none}},
	{"utimensat", unix.SYS_UTIMENSAT, [4]uintptr{none}},
	{"fsetxattr", unix.SYS_FSETXATTR, [4]uintptr{none}},
	{"open_by_handle_at", unix.SYS_OPEN_BY_HANDLE_AT, [4]uintptr{none}},
	{"memfd_create", unix.SYS_MEMFD_CREATE, [4]uintptr{0, none}},
	{"io_uring_setup", unix.SYS_IO_URING_SETUP, [4]uintptr{}},
	{"userfaultfd", unix.SYS_USERFAULTFD, [4]uintptr{none}},
	{"perf_event_open", unix.SYS_PERF_EVENT_OPEN, [4]uintptr{}},
	{"bpf", unix.SYS_BPF, [4]uintptr{none}},
	{"keyctl", unix.SYS_KEYCTL, [4]uintptr{none}},
}
