//go:build unix

// Package proctest is the fixture for tests that need real processes. It builds the program, starts and stops
// servers, hands out ports, and waits for conditions.
//
// Every wait ends with its event, or with [Limit] if something hangs. No verdict depends on the machine's speed.
//
//	server := proctest.Start(t, exec.Command(proctest.Program(t), "serve", "--listen", "127.0.0.1:0", "-o", "json"))
//	var at struct{ URL, Token string }
//	server.Decode(t, &at)
//	...
//	err := server.Stop()
package proctest

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Process is a started command. Its output is kept in memory, unless the command names other writers.
type Process struct {
	*exec.Cmd
	stdout, stderr output
	read           int // bytes of stdout that ReadLine has returned
	ended          chan struct{}
	err            error // of Cmd.Wait; set before ended is closed
}

// Start starts cmd, and kills it when the test ends. If the test has failed, it logs the end of standard error.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	return StartWith(t, cmd, (*exec.Cmd).Start)
}

// StartWith is like [Start], but calls start instead of cmd.Start, for example to enter a network namespace.
func StartWith(t testing.TB, cmd *exec.Cmd, start func(*exec.Cmd) error) *Process {
	t.Helper()
	p, err := launch(cmd, start)
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Log(p.Report())
		}
	})
	return p
}

// Launch starts a process that outlives a test. The caller must stop or kill it.
func Launch(cmd *exec.Cmd) (*Process, error) { return launch(cmd, (*exec.Cmd).Start) }

func launch(cmd *exec.Cmd, start func(*exec.Cmd) error) (*Process, error) {
	p := &Process{Cmd: cmd, stdout: output{grew: make(chan struct{}, 1)}, ended: make(chan struct{})}
	if cmd.Stdout == nil {
		cmd.Stdout = &p.stdout
	}
	if cmd.Stderr == nil {
		cmd.Stderr = &p.stderr
	}
	cmd.WaitDelay = Limit // a child of the process may keep the pipes open
	if err := start(cmd); err != nil {
		return nil, err
	}
	go func() {
		p.err = cmd.Wait()
		close(p.ended)
	}()
	return p, nil
}

// ReadLine waits for the next line of standard output. Only one goroutine may read lines.
func (p *Process) ReadLine() (string, error) {
	for limit := time.After(Limit); ; {
		ended := p.Ended() // first, so that a line just before the end is not missed
		if line, _, ok := strings.Cut(p.Printed()[p.read:], "\n"); ok {
			p.read += len(line) + 1
			return line, nil
		} else if ended {
			return "", fmt.Errorf("expected another line, but the process ended with %v: %s", p.ProcessState, p.Report())
		}
		select {
		case <-p.stdout.grew:
		case <-p.ended:
		case <-limit:
			return "", fmt.Errorf("no line within %v: %s", Limit, p.Report())
		}
	}
}

// Line is like [Process.ReadLine], but fails the test if no line comes.
func (p *Process) Line(t testing.TB) string {
	t.Helper()
	line, err := p.ReadLine()
	if err != nil {
		t.Fatal(err)
	}
	return line
}

// ReadFields reads lines such as "url   http://127.0.0.1:7410" until it has seen all the names. It returns the
// values by name.
func (p *Process) ReadFields(names ...string) (map[string]string, error) {
	fields := map[string]string{}
	for _, wanted := range names {
		for fields[wanted] == "" {
			line, err := p.ReadLine()
			if err != nil {
				return nil, err
			}
			name, value, _ := strings.Cut(line, " ")
			fields[name] = strings.TrimSpace(value)
		}
	}
	return fields, nil
}

// Fields is like [Process.ReadFields], but fails the test if a name does not come.
func (p *Process) Fields(t testing.TB, names ...string) map[string]string {
	t.Helper()
	fields, err := p.ReadFields(names...)
	must(t, err)
	return fields
}

// Decode reads the next line as JSON. With -o json, a server's first line has its addresses.
func (p *Process) Decode(t testing.TB, into any) {
	t.Helper()
	line := p.Line(t)
	if err := json.Unmarshal([]byte(line), into); err != nil {
		t.Fatalf("%v printed %q: %v", p.Cmd, line, err)
	}
}

// Await is like [Eventually], but fails at once if the process ends.
func (p *Process) Await(t testing.TB, try func() error) {
	t.Helper()
	Eventually(t, func() error {
		t.Helper()
		if p.Ended() {
			t.Fatalf("the process ended with %v: %s", p.ProcessState, p.Report())
		}
		return try()
	})
}

// Printed returns standard output so far.
func (p *Process) Printed() string { return p.stdout.String() }

// Logged returns standard error so far.
func (p *Process) Logged() string { return p.stderr.String() }

// Report returns the command line and the end of standard error, for the message of a failure.
func (p *Process) Report() string {
	text := p.Logged()
	return fmt.Sprintf("%v\n%s", p.Cmd, text[max(0, len(text)-4000):])
}

// Ended reports whether the process has ended. After that, ProcessState is set and the output is complete.
func (p *Process) Ended() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// ErrHangs is the error of [Process.Wait] if it had to kill the process.
var ErrHangs = fmt.Errorf("the process did not end within %v", Limit)

// Wait waits for the process to end, and kills it after [Limit]. It may be called more than once.
func (p *Process) Wait() error {
	select {
	case <-p.ended:
		return p.err
	case <-time.After(Limit):
		p.Kill()
		return ErrHangs
	}
}

// Stop ends the process as a service manager does, and returns an error unless its exit code is 0.
func (p *Process) Stop() error {
	_ = p.Process.Signal(syscall.SIGTERM) // it may have ended
	if err := p.Wait(); err != nil {
		return fmt.Errorf("%w: %s", err, p.Report())
	}
	return nil
}

// Kill sends SIGKILL unless the process has ended, and waits for its end.
func (p *Process) Kill() {
	_ = p.Process.Kill()
	<-p.ended
}

// output collects one stream of a process.
type output struct {
	mu   sync.Mutex
	text strings.Builder
	grew chan struct{} // gets a value after a write, if it has space
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	select {
	case o.grew <- struct{}{}:
	default:
	}
	return o.text.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}
