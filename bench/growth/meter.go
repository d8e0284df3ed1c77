package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// cost is the work of a job, in the client and the server together.
type cost struct {
	cpu  time.Duration
	read int64 // bytes, from files and sockets
	peak int64 // bytes of memory, in the larger of the processes
}

func (c cost) plus(other cost) cost {
	return cost{cpu: c.cpu + other.cpu, read: c.read + other.read, peak: max(c.peak, other.peak)}
}

// since returns the work of a process after an earlier reading.
func (c cost) since(earlier cost) cost {
	return cost{cpu: c.cpu - earlier.cpu, read: c.read - earlier.read, peak: c.peak}
}

// runMeasured runs a command, and returns its cost. Linux counts the memory that this process has at the start as the
// least peak of its child.
func runMeasured(cmd *exec.Cmd) (cost, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return cost{}, err
	}
	// The counters in /proc disappear when the process is reaped.
	var ended error = unix.EINTR
	for errors.Is(ended, unix.EINTR) {
		ended = unix.Waitid(unix.P_PID, cmd.Process.Pid, &unix.Siginfo{}, unix.WEXITED|unix.WNOWAIT, nil)
	}
	read, unread := procNumber(cmd.Process.Pid, "io", "rchar")
	failure := cmd.Wait() // a refusal has a cost too
	state := cmd.ProcessState
	if err := errors.Join(ended, unread); err != nil || state == nil {
		return cost{}, errors.Join(failure, err)
	}
	return cost{cpu: state.UserTime() + state.SystemTime(), read: read, peak: state.SysUsage().(*syscall.Rusage).Maxrss << 10}, failure
}

// costSoFar returns the work of a running process.
func costSoFar(pid int) (cost, error) {
	const wholeProcess = 2 // CPUCLOCK_SCHED, as clock_getcpuclockid(3) chooses it
	var cpu unix.Timespec
	errCPU := unix.ClockGettime(int32(^pid<<3|wholeProcess), &cpu)
	read, errRead := procNumber(pid, "io", "rchar")
	peak, errPeak := procNumber(pid, "status", "VmHWM")
	return cost{cpu: time.Duration(cpu.Nano()), read: read, peak: peak << 10}, errors.Join(errCPU, errRead, errPeak)
}

// resetPeak sets the peak memory of a process to what it has now; see proc_pid_clear_refs(5).
func resetPeak(pid int) error {
	return os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
}

func procNumber(pid int, file, field string) (int64, error) {
	name := fmt.Sprintf("/proc/%d/%s", pid, file)
	text, err := os.ReadFile(name)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) > 1 && words[0] == field+":" {
			return strconv.ParseInt(words[1], 10, 64)
		}
	}
	return 0, fmt.Errorf("%s has no field %s", name, field)
}
