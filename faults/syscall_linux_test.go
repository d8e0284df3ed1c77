//go:build amd64 || arm64

package faults

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/tally"
)

// TestKillAtEveryCall kills a process before or behind each system call by which it
// changes a file, in the short life of a store.
func TestKillAtEveryCall(t *testing.T) {
	if dir := os.Getenv(lifeEnv); dir != "" {
		// A signal that says nothing shows the tracer where to begin.
		if err := errors.Join(syscall.Kill(os.Getpid(), 0), shortLife(dir, say)); err != nil {
			t.Fatal(err)
		}
		os.Exit(0)
	}
	step := tally.Cases(101, 9, 1) // odd, so that both sides of the calls are met
	kills, kept := 0, 0
	for n := 0; ; n += step {
		dir := filepath.Join(t.TempDir(), "store")
		var out bytes.Buffer
		cmd := life(t, dir)
		cmd.Stdout = &out
		ended, err := killAtCall(cmd, n/2, n%2 == 1)
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
			tally.Skip(t, tally.Kills, 200/step, "no process can be traced: "+err.Error())
		}
		if err != nil {
			t.Fatal(err)
		}
		receipts, err := told(out.String())
		if err != nil {
			t.Fatal(err)
		}
		if err := intact(dir, receipts); err != nil {
			t.Fatalf("call %d, behind it: %v: %v", n/2, n%2 == 1, err)
		}
		kept += len(receipts)
		if ended {
			break
		}
		kills++
	}
	if kills*step < 200 || kept == 0 {
		t.Errorf("%d kills, one of %d, and %d receipts are too few", kills, step, kept)
	}
	tally.Add(t, tally.Kills, kills)
}

// changesFile are the calls at which a process is killed.
var changesFile = map[uint64]bool{
	unix.SYS_WRITE: true, unix.SYS_PWRITE64: true, unix.SYS_FTRUNCATE: true, unix.SYS_FALLOCATE: true,
	unix.SYS_FSYNC: true, unix.SYS_FDATASYNC: true, unix.SYS_MKDIRAT: true, unix.SYS_FCHMOD: true,
	unix.SYS_RENAMEAT: true, unix.SYS_RENAMEAT2: true, unix.SYS_LINKAT: true, unix.SYS_UNLINKAT: true,
}

// killAtCall runs a command and kills it at its n-th call that changes a file, from 0:
// before the kernel does anything, or when it has done it and the process does not know
// yet. It reports whether the process ended by itself, without a fault, before that.
func killAtCall(cmd *exec.Cmd, n int, behind bool) (ended bool, err error) {
	runtime.LockOSThread() // a process is traced by a thread
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true}
	if err := cmd.Start(); err != nil {
		return false, err
	}
	defer func() { _ = cmd.Wait() }() // for what it wrote; of its end we know
	var (
		pid   = cmd.Process.Pid
		begun = false
		at    = 0 // the thread that is in call n
	)
	for started := false; ; {
		var status unix.WaitStatus
		thread, err := unix.Wait4(-1, &status, unix.WALL|unix.WNOTHREAD, nil)
		if err != nil && err != unix.EINTR {
			return false, fmt.Errorf("wait: %w", err)
		}
		switch {
		case err != nil:
			continue
		case !status.Stopped() && thread != pid:
			continue // one of its threads
		case status.Signaled() && status.Signal() == unix.SIGKILL:
			return false, nil
		case !status.Stopped() && status.ExitStatus() != 0:
			return false, fmt.Errorf("the process failed: %v", status)
		case !status.Stopped():
			return true, nil
		case !started:
			started = true
			const options = unix.PTRACE_O_EXITKILL | unix.PTRACE_O_TRACECLONE | unix.PTRACE_O_TRACESYSGOOD
			if err := unix.PtraceSetOptions(pid, options); err != nil {
				return false, fmt.Errorf("trace: %w", err)
			}
		}
		pass := 0
		switch signal := status.StopSignal(); signal {
		case unix.SIGTRAP, unix.SIGSTOP: // a new program, a new thread
		case unix.SIGTRAP | 0x80: // a call begins or ends
			number, entry, err := callOf(thread)
			if err != nil {
				return false, err
			}
			begun = begun || number == unix.SYS_KILL
			if entry && begun && changesFile[number] {
				if n--; n == -1 {
					at = thread
				}
			}
			if thread == at && entry != behind {
				_ = unix.Kill(pid, unix.SIGKILL)
			}
		default:
			pass = int(signal)
		}
		if err := unix.PtraceSyscall(thread, pass); err != nil && err != unix.ESRCH { // it was killed
			return false, fmt.Errorf("trace: %w", err)
		}
	}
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
	if e != 0 && e != unix.ESRCH { // it was killed
		return 0, false, fmt.Errorf("trace: %w", e)
	}
	return info.number, info.op == unix.PTRACE_SYSCALL_INFO_ENTRY, nil
}
