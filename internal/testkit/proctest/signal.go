//go:build unix

package proctest

import (
	"errors"
	"io/fs"
	"os/exec"
	"syscall"
	"testing"
)

// Call is a system call of a process under [Trace].
type Call struct {
	Thread int
	Number uint64
	Done   bool // the kernel has carried it out, but the thread does not know yet
}

// SignalWhen runs a command to its end, and sends it a signal as soon as a condition about its files holds. The condition
// is tested after each change of a file, while the changing thread is stopped, so a busy machine cannot delay the signal.
// Where processes cannot be traced, the condition is polled.
func SignalWhen(t testing.TB, cmd *exec.Cmd, signal syscall.Signal, condition func() bool) syscall.WaitStatus {
	t.Helper()
	sent := false
	traced := &exec.Cmd{Path: cmd.Path, Args: cmd.Args, Env: cmd.Env, Dir: cmd.Dir, Stdin: cmd.Stdin, Stdout: cmd.Stdout, Stderr: cmd.Stderr}
	status, err := Trace(traced, func(c Call) syscall.Signal {
		if sent || !c.Done || !c.ChangesFile() || !condition() {
			return 0
		}
		sent = true
		return signal
	})
	if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, errors.ErrUnsupported) {
		must(t, err)
		return status
	}
	p := Start(t, cmd)
	for !p.Ended() {
		if condition() {
			_ = p.Process.Signal(signal) // it may have ended
			_ = p.Wait()
		}
	}
	return p.ProcessState.Sys().(syscall.WaitStatus)
}
