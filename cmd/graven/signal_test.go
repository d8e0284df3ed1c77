package main

import (
	"context"
	"fmt"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
)

// stuck is a command whose end in order takes too long.
func stuck() {
	cli.UntilSignal(context.Background())
	fmt.Println("ready")
	time.Sleep(proctest.Limit)
}

// TestSecondSignal sends one signal after the other: those of the first second are one, the next ends the process.
func TestSecondSignal(t *testing.T) {
	t.Parallel()
	cmd := proctest.Start(t, exec.Command("stuck"))
	cmd.Line(t)
	began := time.Now()
	go func() {
		for cmd.Process.Signal(syscall.SIGTERM) == nil {
			time.Sleep(10 * time.Millisecond)
		}
	}()
	err := cmd.Wait()
	if took := time.Since(began); took < time.Second || cmd.ProcessState.ExitCode() != 143 {
		t.Errorf("it ends after %v with %v, wanted code 143 after a second", took, err)
	}
}
