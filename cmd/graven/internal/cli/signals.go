package cli

import (
	"context"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// SignalError is why a context ended: somebody asked the process to.
type SignalError struct{ Signal syscall.Signal }

func (e SignalError) Error() string {
	if e.Signal == syscall.SIGINT {
		return "interrupted"
	}
	return "interrupted by " + e.Signal.String()
}

// code is what a shell makes of a process that a signal ended.
func (e SignalError) code() int { return 128 + int(e.Signal) }

type unfinishedError struct {
	error
	outcome string
}

func (e *unfinishedError) Unwrap() error { return e.error }

// IfInterrupted adds to err what the command leaves behind. That is printed only if a signal has caused err. It keeps nil.
func IfInterrupted(err error, outcome string) error {
	if err == nil {
		return nil
	}
	return &unfinishedError{err, outcome}
}

// echoWithin is for how long another signal counts as the first once more:
// timeout(1) sends one to its child, and then to the child's group.
const echoWithin = time.Second

// UntilSignal is a context that the first interrupt or request to terminate
// ends: a transaction under way is then finished and nothing new begun. The
// second ends the process at once, for the first may have to wait for a disk.
// Signals that somebody has diverted count as neither.
//
//safeguard:none it only waits for a signal to end the process
func UntilSignal(parent context.Context) context.Context {
	in := &interrupts{}
	ctx, cancel := context.WithCancelCause(context.WithValue(parent, interruptsKey{}, in))
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		var first syscall.Signal
		var since time.Time
		for s := range signals {
			switch {
			case in.diverted(s):
			case first == 0:
				first, _ = s.(syscall.Signal)
				since = time.Now()
				cancel(SignalError{first})
			case time.Since(since) > echoWithin:
				os.Exit(SignalError{first}.code())
			}
		}
	}()
	return ctx
}

// interrupts leads the signals of UntilSignal to somebody else for a while: a
// command that runs on a terminal of its own decides what they mean, and to end
// at once would leave our terminal in a mode that no shell expects.
type interrupts struct {
	mu sync.Mutex
	to chan<- os.Signal // nil: they are for the context
}

type interruptsKey struct{}

// Divert sends the signals to a channel, or with nil back to the context. A
// context that did not come from UntilSignal has none.
func Divert(ctx context.Context, to chan<- os.Signal) {
	if in, ok := ctx.Value(interruptsKey{}).(*interrupts); ok {
		in.mu.Lock()
		defer in.mu.Unlock()
		in.to = to
	}
}

func (in *interrupts) diverted(s os.Signal) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.to == nil {
		return false
	}
	select {
	case in.to <- s:
	default: // as with signal.Notify, who does not keep up misses some
	}
	return true
}
