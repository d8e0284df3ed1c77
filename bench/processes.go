package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"graven/internal/testkit/proctest"
)

// process is a server that a child of this program runs.
type process struct {
	cmd       *exec.Cmd
	complaint bytes.Buffer // its standard error; to be read when it has ended
}

// startProcess starts a server that dies with this process, even if that is killed.
func startProcess(cmd *exec.Cmd) (*process, error) {
	p := &process{cmd: cmd}
	cmd.Stderr = &p.complaint
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	return p, cmd.Start()
}

// processes are the servers of one store.
type processes []*process

// Close kills them all: their files are not needed again.
func (all processes) Close() error {
	for _, p := range all {
		_ = p.cmd.Process.Kill() // one that has ended already says so below
	}
	var errs []error
	for _, p := range all {
		var ended *exec.ExitError
		if err := p.cmd.Wait(); errors.As(err, &ended) && ended.Exited() {
			errs = append(errs, fmt.Errorf("a server ended by itself: %w", err), lastLines(p.complaint.String()))
		}
	}
	return errors.Join(errs...)
}

// clockTick is the unit of times in /proc/PID/stat, see proc_pid_stat(5): what Linux tells
// programs is always in hundredths of a second.
const clockTick = 10 * time.Millisecond

// Work implements [Served].
func (all processes) Work() ([]time.Duration, error) {
	var took []time.Duration
	for _, p := range all {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
		if err != nil {
			return nil, err
		}
		_, rest, _ := strings.Cut(string(b), ") ") // the name may hold blanks
		fields := strings.Fields(rest)
		if len(fields) < 13 {
			return nil, fmt.Errorf("/proc/%d/stat: %q", p.cmd.Process.Pid, b)
		}
		user, err := strconv.Atoi(fields[11])
		system, err2 := strconv.Atoi(fields[12])
		if err := errors.Join(err, err2); err != nil {
			return nil, err
		}
		took = append(took, time.Duration(user+system)*clockTick)
	}
	return took, nil
}

// freeAddresses finds addresses of this machine that nobody listens on.
func freeAddresses(n int) ([]string, error) {
	var addresses []string
	for range n {
		// A port that the kernel assigns could go to another process before the server starts or restarts.
		address, err := proctest.Reserve()
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, address)
	}
	return addresses, nil
}
