//go:build linux && (amd64 || arm64)

package confine

import (
	"encoding/binary"
	"testing"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// TestFilter asks the filter what a Go program cannot ask the kernel, or not
// without harm.
func TestFilter(t *testing.T) {
	const (
		pid   = 4711
		i386  = unix.AUDIT_ARCH_I386
		x32   = 0x40000000 // in the number of a call
		allow = unix.SECCOMP_RET_ALLOW
		eperm = unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)
		// What Go makes threads with.
		thread = unix.CLONE_VM | unix.CLONE_FS | unix.CLONE_FILES | unix.CLONE_SIGHAND | unix.CLONE_SYSVSEM | unix.CLONE_THREAD
	)
	raw := program(pid)
	var instructions []bpf.Instruction
	for _, i := range raw {
		instructions = append(instructions, bpf.RawInstruction{Op: i.Code, Jt: i.Jt, Jf: i.Jf, K: i.K}.Disassemble())
	}
	vm, err := bpf.NewVM(instructions)
	check(t, err)
	for _, c := range []struct {
		what         string
		architecture uint32
		call         uint32
		with         [3]uint32
		want         uint32
	}{
		{"a call of the list", architecture, unix.SYS_READ, [3]uint32{}, allow},
		{"one that no kernel has yet", architecture, 100_000, [3]uint32{}, eperm},
		{"a 32-bit program", i386, unix.SYS_READ, [3]uint32{}, eperm},
		{"x32", architecture, x32 | unix.SYS_READ, [3]uint32{}, eperm},
		{"a thread", architecture, unix.SYS_CLONE, [3]uint32{thread}, allow},
		{"a thread in a network of its own", architecture, unix.SYS_CLONE, [3]uint32{thread | unix.CLONE_NEWNET}, eperm},
		{"a process", architecture, unix.SYS_CLONE, [3]uint32{uint32(unix.SIGCHLD)}, eperm},
		{"a process that shares memory", architecture, unix.SYS_CLONE, [3]uint32{unix.CLONE_VM | unix.CLONE_VFORK}, eperm},
		{"clone3", architecture, unix.SYS_CLONE3, [3]uint32{}, unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)},
		{"to kill itself", architecture, unix.SYS_KILL, [3]uint32{pid, 9}, allow},
		{"to kill all", architecture, unix.SYS_KILL, [3]uint32{^uint32(0), 9}, eperm},
		{"to open and empty for reading", architecture, unix.SYS_OPENAT, [3]uint32{0, 0, unix.O_TRUNC}, eperm},
		{"to open and empty for nothing", architecture, unix.SYS_OPENAT, [3]uint32{0, 0, unix.O_TRUNC | unix.O_ACCMODE}, eperm},
		{"to open and empty for writing", architecture, unix.SYS_OPENAT, [3]uint32{0, 0, unix.O_TRUNC | unix.O_WRONLY}, allow}, // Landlock's to judge
		{"to punch a hole", architecture, unix.SYS_FALLOCATE, [3]uint32{0, unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE}, eperm},
	} {
		data := make([]byte, 64) // in the order of this machine, which the VM takes for that of a network
		binary.BigEndian.PutUint32(data[atNumber:], c.call)
		binary.BigEndian.PutUint32(data[atArchitecture:], c.architecture)
		for i, a := range c.with {
			binary.BigEndian.PutUint32(data[atArguments+8*i:], a)
		}
		if got, err := vm.Run(data); err != nil || uint32(got) != c.want {
			t.Errorf("%s: %#x (%v), wanted %#x", c.what, got, err, c.want)
		}
	}
}
