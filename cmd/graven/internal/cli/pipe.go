package cli

import (
	"context"
	"io"
	"os"
	"syscall"
	"time"

	"graven/internal/util/platform"
	"graven/internal/util/timex"
)

// UntilReaderLeaves returns a context that ends with EPIPE when out is a pipe whose reader has gone.
// Without it, graven log --follow | head would keep running until the next record arrives.
func UntilReaderLeaves(parent context.Context, out io.Writer) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	stop = func() { cancel(nil) }
	file, ok := out.(*os.File)
	if !ok {
		return ctx, stop
	}
	conn, err := file.SyscallConn()
	if info, statErr := file.Stat(); err != nil || statErr != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return ctx, stop
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for timex.Sleep(ctx, 200*time.Millisecond) == nil {
			_ = conn.Control(func(fd uintptr) { // if this fails, the next write still finds the closed pipe
				if platform.ReaderGone(fd) {
					cancel(syscall.EPIPE)
				}
			})
		}
	}()
	return ctx, func() {
		cancel(nil)
		<-ended
	}
}
