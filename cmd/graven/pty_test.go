package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
)

// person is somebody at a terminal at which graven runs in the foreground.
type person struct {
	t           *testing.T
	master, tty *os.File
	cmd         *exec.Cmd
	before      *term.State // the terminal's mode, as a shell wants it
	seen        string      // on the screen since the last look
}

// newPerson runs `graven capture k --pty -- sh -c script` at a terminal of 30 rows and 100 columns.
func newPerson(t *testing.T, store, script string) *person {
	t.Helper()
	mustRun(t, store, "init")
	p := &person{t: t}
	var err error
	if p.master, p.tty, err = cli.OpenPty(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(p.master.Close(), p.tty.Close()) })
	p.resize(30, 100)
	p.before = p.mode()
	p.cmd = command(t, store, "capture", "k", "--pty", "--", "sh", "-c", script)
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = p.tty, p.tty, p.tty
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *person) resize(rows, columns uint16) {
	p.t.Helper()
	if err := cli.SetSize(p.master, &unix.Winsize{Row: rows, Col: columns}); err != nil {
		p.t.Fatal(err)
	}
}

func (p *person) mode() *term.State {
	p.t.Helper()
	state, err := term.GetState(int(p.tty.Fd()))
	if err != nil {
		p.t.Fatal(err)
	}
	return state
}

func (p *person) types(text string) {
	p.t.Helper()
	if _, err := p.master.WriteString(text); err != nil {
		p.t.Fatal(err)
	}
}

func (p *person) signals(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// sees waits until the screen shows a text behind the one before.
func (p *person) sees(text string) {
	p.t.Helper()
	if err := p.master.SetReadDeadline(time.Now().Add(proctest.Limit)); err != nil {
		p.t.Fatal(err)
	}
	buf := make([]byte, 1000)
	for {
		if _, after, ok := strings.Cut(p.seen, text); ok {
			p.seen = after
			return
		}
		n, err := p.master.Read(buf)
		p.seen += string(buf[:n])
		if err != nil {
			p.t.Fatalf("the screen shows %q, wanted %q: %v", p.seen, text, err)
		}
	}
}

// leaves waits for graven to end with a code, and looks whether the terminal is as it was.
func (p *person) leaves(code int) {
	p.t.Helper()
	p.sees("recorded: ")
	_ = p.cmd.Wait() // the code says it
	if got := p.cmd.ProcessState.ExitCode(); got != code {
		p.t.Errorf("exit code %d, wanted %d", got, code)
	}
	if !reflect.DeepEqual(p.mode(), p.before) {
		p.t.Error("the terminal's mode is another than before")
	}
}

// TestCaptureAtTerminal: keys and sizes reach the command and nobody else.
func TestCaptureAtTerminal(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	p := newPerson(t, store, `
		trap 'stty size; echo resized' WINCH
		trap 'echo interrupted' INT
		stty size; echo ready
		until read -r line; do :; done
		echo "line $line"; exit 5`)
	p.sees("30 100\r\nready\r\n")
	if reflect.DeepEqual(p.mode(), p.before) {
		t.Error("the terminal is not in raw mode")
	}
	p.resize(41, 77)
	p.sees("41 77\r\nresized\r\n")
	p.types("\x03")
	p.sees("interrupted\r\n")
	p.types("hello\r")
	p.sees("hello\r\n") // the echo, by the command's terminal alone
	p.sees("line hello\r\n")
	p.leaves(5)
	if got := mustRun(t, store, "get", "k/stdout"); strings.Count(got, "hello") != 2 || !strings.Contains(got, "41 77\r\n") {
		t.Errorf("recorded is %q", got)
	}
	if got := mustRun(t, store, "get", "k/run.json"); !strings.Contains(got, `"exit":5`) || !strings.Contains(got, `"pty":true,"rows":30,"columns":100`) {
		t.Errorf("recorded is %s", got)
	}
}

// TestCaptureSignals: what we are sent the command is sent, each time.
func TestCaptureSignals(t *testing.T) {
	t.Parallel()
	type sent struct {
		signal syscall.Signal
		says   string
	}
	list := []sent{{syscall.SIGINT, "int"}, {syscall.SIGINT, "int"}, {syscall.SIGTERM, "term"}, {syscall.SIGTERM, "term"}, {syscall.SIGHUP, "hup"}}
	store := filepath.Join(t.TempDir(), "store")
	// A shell that waits in read may miss a signal that comes right before; between two
	// commands it looks for them.
	p := newPerson(t, store, fmt.Sprintf(`
		n=0; came() { n=$((n+1)); echo "$1"; }
		trap 'came int' INT; trap 'came term' TERM; trap 'came hup' HUP
		echo ready
		while [ $n -lt %d ]; do sleep 0.02; done
		trap - TERM; echo last
		while :; do sleep 1; done`, len(list)))
	p.sees("ready\r\n")
	for _, s := range list {
		p.signals(s.signal)
		p.sees(s.says + "\r\n")
	}
	p.sees("last\r\n")
	p.signals(syscall.SIGTERM)
	p.leaves(128 + int(syscall.SIGTERM))
	if got := mustRun(t, store, "get", "k/run.json"); !strings.Contains(got, `"signal":"terminated"`) {
		t.Errorf("recorded is %s", got)
	}
}

// TestCaptureLeftBehind: a process that keeps the terminal open keeps nobody
// waiting, whether it is silent or not; what the command wrote is all there.
func TestCaptureLeftBehind(t *testing.T) {
	t.Parallel()
	for _, left := range []string{"sleep 600", "yes"} {
		store := filepath.Join(t.TempDir(), "store")
		mustRun(t, store, "init")
		ctx, stop := context.WithTimeout(t.Context(), proctest.Limit)
		cmd := exec.CommandContext(ctx, "graven", "--store", store, "capture", "k", "--pty", "--", "sh", "-c", `trap '' HUP; echo "began"; `+left+` & echo "left $!."; echo end`)
		err := cmd.Run()
		stop()
		got := mustRun(t, store, "get", "k/stdout")
		_, rest, _ := strings.Cut(got, "left ")
		number, _, _ := strings.Cut(rest, ".")
		pid, notNumber := strconv.Atoi(number)
		if err != nil || notNumber != nil || !strings.Contains(got, "end\r\n") {
			t.Fatalf("%s: %v; recorded is %.100q", left, err, got)
		}
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && left != "yes" { // that ends with its terminal
			t.Errorf("%s was not left behind: %v", left, err)
		}
	}
}

// TestCaptureUnseen: whoever watches may go; the record is whole.
func TestCaptureUnseen(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	cmd := command(t, store, "capture", "k", "--pty", "--", "seq", "1", "30000")
	cmd.Stdout = brokenPipe(t)
	var talk strings.Builder
	cmd.Stderr = &talk
	if err := cmd.Run(); err != nil || !strings.Contains(talk.String(), "recorded but could not be shown") {
		t.Errorf("%v: %s", err, &talk)
	}
	if got := mustRun(t, store, "get", "k/stdout"); !strings.HasSuffix(got, "\r\n30000\r\n") {
		t.Errorf("recorded are %d bytes", len(got))
	}
}
