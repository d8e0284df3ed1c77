//go:build linux

package tenants

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"graven/internal/util/timex"
)

// child is a process that is started again when it ends, until somebody wants it to end.
type child struct {
	name   string
	user   owner
	args   []string
	env    []string
	greet  func(line) error // tells a new process what it is for, and hears what it says
	logger *slog.Logger

	// prepare is called before each start, and finish after that process has exited. It may be nil.
	prepare func(ctx context.Context) (finish func(), err error)

	dial     dialFunc                           // makes the connections that it asks for; nil: it gets none
	timeout  time.Duration                      // see [Supervisor.Timeout]
	versions atomic.Pointer[map[Setting]string] // of the entries with which a worker was started
	planned  atomic.Bool                        // its next exit was asked for

	settled      chan struct{} // closed when the first process serves or has exited
	settling     sync.Once
	firstFailure error // why it has exited; read it after settled is closed

	lastFailure error // of a process that served until end was called; read it after end has returned

	mu     sync.Mutex
	now    *os.Process // nil: none
	over   bool        // it is not to be started again
	gone   chan struct{}
	cancel func() // called by who wants it to end
}

const (
	firstPause = 50 * time.Millisecond
	longPause  = 10 * time.Second
	// endWithin is how long a process may take to end: it waits for requests that are under way.
	endWithin = 45 * time.Second
)

// launch starts a process, and goes on doing so.
func (c *child) launch() {
	ctx, cancel := context.WithCancel(context.Background())
	c.gone, c.cancel = make(chan struct{}), cancel
	c.settled = make(chan struct{})
	go func() {
		defer close(c.gone)
		for pause := firstPause; ; pause = min(2*pause, longPause) {
			began := time.Now()
			err := c.once(ctx)
			c.settle(cmp.Or(err, errors.New("the process has exited")))
			if time.Since(began) > longPause {
				pause = firstPause
			}
			select {
			case <-ctx.Done():
				return
			default:
			}
			if c.planned.Swap(false) {
				pause = firstPause
				continue
			}
			c.logger.Error("a process exited and will be restarted", "process", c.name, "after", pause, "err", err)
			if timex.Sleep(ctx, pause) != nil {
				return
			}
		}
	}()
}

// once starts the process and waits for its end.
func (c *child) once(ctx context.Context) error {
	if c.prepare != nil {
		finish, err := c.prepare(ctx)
		if err != nil {
			return err
		}
		defer finish()
	}
	conn, theirs, err := newLine()
	if err != nil {
		return err
	}
	defer conn.Close()
	controlConn, theirControl, err := newLine()
	if err != nil {
		return errors.Join(err, theirs.Close())
	}
	defer controlConn.Close()
	cmd := exec.Command("/proc/self/exe", append(slices.Clip(c.args), c.name)...)
	cmd.Args[0], cmd.Env = os.Args[0], c.env
	// It writes into a pipe: with the file itself it could read a terminal, or empty the log.
	said := &speech{who: c.name, to: os.Stderr}
	defer said.end()
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = said, said, []*os.File{theirs, theirControl}
	cmd.WaitDelay = time.Second // should somebody else have the pipe
	// A group of its own: an interrupt from the terminal is for the supervisor alone.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if os.Geteuid() == 0 && c.user.uid != 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: c.user.uid, Gid: c.user.gid}
	}
	err = c.begin(cmd)
	closeAll(cmd.ExtraFiles)
	if err != nil {
		return err
	}
	defer c.watch(cmd.Process, line{controlConn})()
	greeted := c.greet(line{conn})
	if greeted != nil {
		_ = cmd.Process.Kill()
	}
	err = cmd.Wait()
	c.mu.Lock()
	c.now = nil
	c.mu.Unlock()
	if greeted == nil && ctx.Err() != nil && cmd.ProcessState.ExitCode() > 0 {
		c.lastFailure = fmt.Errorf("process %q did not stop cleanly, for a cause that the log has: %w", c.name, err)
	}
	return errors.Join(greeted, err)
}

// newLine returns both ends of a line to a process that is about to start.
func newLine() (ours *net.UnixConn, theirs *os.File, err error) {
	f, theirs, err := socketpair()
	if err != nil {
		return nil, nil, err
	}
	if ours, err = connection(f); err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return ours, theirs, nil
}

// watch serves the control line of a process, and kills the process if it hangs.
func (c *child) watch(p *os.Process, l line) (stop func()) {
	var (
		heard   atomic.Bool
		running sync.WaitGroup
	)
	stopped := make(chan struct{})
	running.Go(func() { serveControl(l, &heard, c.dial) })
	running.Go(func() {
		dog := watchdog{tick: c.timeout / beats}
		for !dog.hangs(heard.Swap(false), func() activity { return activityOf(p.Pid) }) {
			select {
			case <-stopped:
				return
			case <-time.After(dog.tick):
			}
		}
		c.logger.Error("a process hangs and is killed", "process", c.name, "silent", time.Duration(dog.silent)*dog.tick)
		_ = p.Kill() // it may have ended just now
	})
	return func() {
		close(stopped)
		_ = l.conn.Close()
		running.Wait()
	}
}

// restart ends the process in good order. The next one starts at once.
func (c *child) restart() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now != nil {
		c.planned.Store(true)
		_ = c.now.Signal(syscall.SIGTERM) // it may have ended just now
	}
}

// speech puts before each line of a process who says it: tenants have vaults of the same names, and
// a worker that was taken over must not speak for others.
type speech struct {
	who  string
	to   io.Writer
	line []byte // what has no end yet
}

// longLine is where a line is ended that does not end by itself.
const longLine = 64 << 10

func (s *speech) Write(b []byte) (int, error) {
	for part := range bytes.Lines(b) {
		s.line = append(s.line, part...)
		if part[len(part)-1] == '\n' || len(s.line) >= longLine {
			s.end()
		}
	}
	return len(b), nil
}

// end writes the line that has come so far.
func (s *speech) end() {
	if line := bytes.TrimSuffix(s.line, []byte("\n")); len(line) > 0 {
		_, _ = fmt.Fprintf(s.to, "%s: %s\n", s.who, line)
	}
	s.line = s.line[:0]
}

// begin starts a process, unless it is to end already.
func (c *child) begin(cmd *exec.Cmd) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return errors.New("the process is being shut down")
	}
	if err := start(cmd); err != nil {
		return err
	}
	c.now = cmd.Process
	return nil
}

// signal asks the process to end, which is then started again unless end was called.
func (c *child) signal(s syscall.Signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now != nil {
		_ = c.now.Signal(s) // it may have ended just now
	}
}

// end ends the process for good and waits for that.
func (c *child) end() {
	c.mu.Lock()
	c.over = true
	c.mu.Unlock()
	c.cancel()
	c.signal(syscall.SIGTERM)
	select {
	case <-c.gone:
	case <-time.After(endWithin):
		c.signal(syscall.SIGKILL)
		<-c.gone
	}
}

// hideInherited keeps what this process was started with from those that it starts: only three of
// those files are for them.
func hideInherited() error {
	entries, err := os.ReadDir("/proc/self/fd")
	for _, e := range entries {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > 2 {
			syscall.CloseOnExec(fd)
		}
	}
	return err
}

// starter starts all processes from one thread: the kernel ends a process when the thread ends
// that has started it.
var starter = sync.OnceValue(func() chan<- func() {
	todo := make(chan func())
	go func() {
		runtime.LockOSThread()
		for do := range todo {
			do()
		}
	}()
	return todo
})

func start(cmd *exec.Cmd) error {
	done := make(chan error)
	starter() <- func() { done <- cmd.Start() }
	return <-done
}
