//go:build amd64 || arm64

package proctest

import (
	"fmt"
	"os/exec"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ChangesFile reports whether the call writes to a file or a folder.
func (c Call) ChangesFile() bool {
	switch c.Number {
	case unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_FTRUNCATE, unix.SYS_FALLOCATE,
		unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_MKDIRAT, unix.SYS_FCHMOD,
		unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_LINKAT, unix.SYS_UNLINKAT:
		return true
	}
	return false
}

// Trace runs a command to its end, and stops each of its threads before and after every system call. If at returns a
// signal, the process gets it before that thread continues.
func Trace(cmd *exec.Cmd, at func(Call) syscall.Signal) (syscall.WaitStatus, error) {
	runtime.LockOSThread() // a process is traced by a thread
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true, Setpgid: true} // waiting for its group reaps no other test's process
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	defer func() { _ = cmd.Wait() }() // it collects the output; the process is already reaped
	t := tracer{pid: cmd.Process.Pid, at: at, calls: map[int]uint64{}}
	var failure error
	for {
		var status syscall.WaitStatus
		switch thread, err := syscall.Wait4(-t.pid, &status, unix.WALL, nil); {
		case err == unix.EINTR:
		case err != nil:
			return 0, fmt.Errorf("wait: %w", err)
		case status.Stopped():
			if err := t.resume(thread, status.StopSignal()); err != nil && err != unix.ESRCH { // ESRCH: it was killed
				failure = fmt.Errorf("trace: %w", err)
				_ = unix.Kill(t.pid, unix.SIGKILL)
			}
		case thread == t.pid:
			return status, failure
		}
	}
}

type tracer struct {
	pid     int
	at      func(Call) syscall.Signal
	started bool
	calls   map[int]uint64 // the call that each thread began last
}

// resume handles one stop of a thread.
func (t *tracer) resume(thread int, stop syscall.Signal) error {
	if !t.started {
		t.started = true
		if err := unix.PtraceSetOptions(t.pid, unix.PTRACE_O_EXITKILL|unix.PTRACE_O_TRACECLONE|unix.PTRACE_O_TRACESYSGOOD); err != nil {
			return err
		}
	}
	switch stop {
	case unix.SIGTRAP, unix.SIGSTOP: // a new program, a new thread
	case unix.SIGTRAP | 0x80: // a call begins or ends
		number, entry, err := callOf(thread)
		if err != nil {
			return err
		}
		if entry {
			t.calls[thread] = number
		}
		if signal := t.at(Call{Thread: thread, Number: t.calls[thread], Done: !entry}); signal != 0 {
			_ = unix.Kill(t.pid, signal)
		}
	default:
		return unix.PtraceSyscall(thread, int(stop))
	}
	return unix.PtraceSyscall(thread, 0)
}

// callOf returns the number of the call that a thread begins; at its end there is none.
func callOf(thread int) (number uint64, entry bool, err error) {
	var info struct { // struct ptrace_syscall_info
		op     uint8
		_      uint32
		_, _   uint64
		number uint64
		_      [7]uint64
	}
	_, _, e := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GET_SYSCALL_INFO, uintptr(thread), unsafe.Sizeof(info), uintptr(unsafe.Pointer(&info)), 0, 0)
	if e != 0 {
		return 0, false, e
	}
	return info.number, info.op == unix.PTRACE_SYSCALL_INFO_ENTRY, nil
}
