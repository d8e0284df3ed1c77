//go:build linux && (amd64 || arm64)

package confine

import (
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Where a filter finds what it is asked about: struct seccomp_data of
// linux/seccomp.h. Of an argument it sees the lower half, which is all that the
// kernel looks at in those that are compared here.
//
//	0 number of the call   4 architecture   8 instruction pointer   16 + 8n argument n
const (
	atNumber       = 0
	atArchitecture = 4
	atArguments    = 16
)

// rule allows a call if of its argument the bits in mask are those of want.
type rule struct {
	call       uint32
	argument   uint32
	mask, want uint32
}

// refusal is the answer to a call that is not allowed, where EPERM would do harm.
type refusal struct {
	call  uint32
	errno unix.Errno
}

// filter puts all threads behind the list of calls.go.
func filter() error { return install(program(uint32(unix.Getpid()))) }

func install(p []unix.SockFilter) error {
	runtime.LockOSThread() // the filter goes to all threads, the right to set one only to this
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	prog := unix.SockFprog{Len: uint16(len(p)), Filter: &p[0]}
	thread, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(&prog)))
	if errno != 0 {
		return errno
	}
	if thread != 0 {
		return fmt.Errorf("thread %d has a filter of its own", thread)
	}
	return nil
}

// program is the filter for the process pid. What it allows whatever the
// arguments are, the kernel remembers, and does not ask again.
func program(pid uint32) []unix.SockFilter {
	const (
		load  = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
		and   = unix.BPF_ALU | unix.BPF_AND | unix.BPF_K
		equal = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		end   = unix.BPF_RET | unix.BPF_K
	)
	refuse := func(errno unix.Errno) unix.SockFilter {
		return unix.SockFilter{Code: end, K: unix.SECCOMP_RET_ERRNO | uint32(errno)}
	}
	allow := unix.SockFilter{Code: end, K: unix.SECCOMP_RET_ALLOW}
	p := []unix.SockFilter{
		{Code: load, K: atArchitecture},
		{Code: equal, K: architecture, Jt: 1}, // the calls of 32-bit programs have other numbers
		refuse(unix.EPERM),
		{Code: load, K: atNumber}, // those of x32 have bit 30, and are none of these
	}
	for _, call := range append(anyhow, legacy...) {
		p = append(p, unix.SockFilter{Code: equal, K: call, Jf: 1}, allow)
	}
	for _, r := range refusals {
		p = append(p, unix.SockFilter{Code: equal, K: r.call, Jf: 1}, refuse(r.errno))
	}
	for _, r := range append(rules(pid), legacyRules...) {
		p = append(p,
			unix.SockFilter{Code: load, K: atNumber},
			unix.SockFilter{Code: equal, K: r.call, Jf: 4},
			unix.SockFilter{Code: load, K: atArguments + 8*r.argument},
			unix.SockFilter{Code: and, K: r.mask},
			unix.SockFilter{Code: equal, K: r.want, Jf: 1},
			allow)
	}
	return append(p, refuse(unix.EPERM))
}
