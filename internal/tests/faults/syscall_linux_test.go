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
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestKillAtEveryCall kills a process before or behind each system call by which it
// changes a file, in the short life of a store.
func TestKillAtEveryCall(t *testing.T) {
	tally.FromCI(t)
	if dir := os.Getenv(lifeEnv); dir != "" {
		// A signal that says nothing shows the tracer where to begin.
		if err := errors.Join(syscall.Kill(os.Getpid(), 0), shortLife(dir, say)); err != nil {
			t.Fatal(err)
		}
		os.Exit(0)
	}
	step := tally.Cases(101, 9, 1) // odd, so that both sides of the calls are met
	kills, kept := 0, 0
	for n := tally.Offset(step); ; n += step {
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

// killAtCall runs a command and kills it at its n-th call that changes a file, from 0:
// before the kernel does anything, or when it has done it and the process does not know
// yet. It reports whether the process ended by itself, without a fault, before that.
func killAtCall(cmd *exec.Cmd, n int, behind bool) (ended bool, err error) {
	begun, at := false, 0 // at is the thread that is in call n
	status, err := proctest.Trace(cmd, func(c proctest.Call) syscall.Signal {
		begun = begun || c.Number == syscall.SYS_KILL
		if !c.Done && begun && c.ChangesFile() {
			if n--; n == -1 {
				at = c.Thread
			}
		}
		if c.Thread == at && c.Done == behind {
			return syscall.SIGKILL
		}
		return 0
	})
	switch {
	case err != nil || status.Signaled() && status.Signal() == syscall.SIGKILL:
		return false, err
	case status.ExitStatus() != 0:
		return false, fmt.Errorf("the process failed: %v", status)
	}
	return true, nil
}
