package main

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
)

// stuck is a command whose end in order takes too long.
func stuck() {
	cli.UntilSignal(context.Background())
	fmt.Println("ready")
	time.Sleep(time.Minute)
}

// TestSecondSignal sends one signal after the other: those of the first second are one, the next ends the process.
func TestSecondSignal(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "stuck")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil || !bufio.NewScanner(out).Scan() {
		t.Fatal("it does not start: ", err)
	}
	began := time.Now()
	go func() {
		for cmd.Process.Signal(syscall.SIGTERM) == nil {
			time.Sleep(10 * time.Millisecond)
		}
	}()
	err = cmd.Wait()
	if took := time.Since(began); took < time.Second || cmd.ProcessState.ExitCode() != 143 {
		t.Errorf("it ends after %v with %v, wanted code 143 after a second", took, err)
	}
}
