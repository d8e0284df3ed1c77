package aging

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"runtime"
	"time"
)

// waiting matches the first line in the trace of a goroutine that only another goroutine or the network can wake.
var waiting = regexp.MustCompile(`^goroutine \d+ [^\[]*\[(?:select|chan |IO wait|sync\.Cond|sync\.WaitGroup)`)

// AwaitIdle returns when no other goroutine of the process is at work in Graven's code.
//
// A vault cannot be asked whether its schedule has caught up, and a simulated clock would outrun it. The runtime traces all
// goroutines at one instant, so work that one has handed to another is never missed. Do not use it in parallel tests.
func AwaitIdle(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, time.Hour, errors.New("the store's background work has not ended within an hour"))
	defer cancel()
	traces := make([]byte, 64<<10)
	for pause := 100 * time.Microsecond; ctx.Err() == nil; pause = min(2*pause, 20*time.Millisecond) {
		switch n := runtime.Stack(traces, true); {
		case n == len(traces):
			traces = make([]byte, 2*n)
		case isIdle(traces[:n]):
			return nil
		default:
			time.Sleep(pause)
		}
	}
	return context.Cause(ctx)
}

func isIdle(traces []byte) bool {
	for _, trace := range bytes.Split(traces, []byte("\n\n"))[1:] { // the first is the caller
		if !waiting.Match(trace) && bytes.Contains(trace, []byte("graven")) {
			return false
		}
	}
	return true
}
