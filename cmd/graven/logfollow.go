package main

import (
	"context"
	"errors"
	"io"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"graven"
	"graven/local"
)

// logFollower prints records in ascending order as they arrive. Its output is not buffered.
type logFollower struct {
	*logPrinter
	next uint64 // the first record that was not looked at
	done bool   // the limit or the filter's last record was reached
}

// followLog runs graven log --follow.
func (a *app) followLog(ctx context.Context, p *logPrinter) error {
	ctx, stop := untilReaderLeaves(ctx, a.out)
	defer stop()
	f := &logFollower{logPrinter: p}
	follow := a.followStore
	if a.conf.Server != "" {
		follow = a.followServer
	}
	err := follow(ctx, f)
	if err != nil && ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), ctx.Err())
	}
	return err
}

func (a *app) followStore(ctx context.Context, f *logFollower) error {
	if err := wantDirectory("--store", a.conf.Store); err != nil {
		return err
	}
	o, err := a.withKeys(ctx, graven.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	step := f.begin
	for w, err := range local.Follow(ctx, a.conf.Store, a.conf.Vault, o) {
		if err == nil {
			f.tables.use(storedView{w})
			err = step(ctx, storedView{w})
		}
		if err != nil || f.done {
			return err
		}
		step = f.catchUp
	}
	return nil
}

func (a *app) followServer(ctx context.Context, f *logFollower) error {
	r, err := a.dial(ctx)
	if err != nil {
		return err
	}
	w := r.View()
	f.tables.use(w)
	if err := f.begin(ctx, w); err != nil || f.done {
		return err
	}
	for line, err := range r.c.Follow(ctx, f.next) { // it resumes a broken stream by itself
		if err != nil {
			return answered(err)
		}
		if err := f.step(ctx, r.viewWithLine(f.next, line)); err != nil || f.done {
			return err
		}
	}
	return nil
}

// begin chooses the first record and prints what w already has.
func (f *logFollower) begin(ctx context.Context, w view) error {
	if first := f.filter.first; first != nil && *first > w.Size() { // it may be the very next record
		return reached(w, *first)
	}
	if err := f.findTable(w); err != nil {
		return err
	}
	first, end, err := f.filter.span(w)
	if err != nil {
		return err
	}
	f.next = first
	if f.filter.first == nil && f.filter.during.since == nil {
		if err := f.rewind(ctx, w, end); err != nil {
			return err
		}
	}
	if f.out.a.csv() {
		if err := f.out.header(); err != nil {
			return err
		}
	}
	return f.catchUp(ctx, w)
}

// rewind goes back from end over the newest matching records. The limit says over how many, and then
// no longer applies.
func (f *logFollower) rewind(ctx context.Context, w view, end uint64) error {
	wanted := 10
	if f.filter.limit > 0 {
		wanted, f.filter.limit = f.filter.limit, 0
	}
	f.next = end
	for seq := end; seq > 0 && wanted > 0; seq-- {
		r, err := readLogRecord(ctx, w, seq-1)
		if err != nil {
			return err
		}
		if ok, err := f.filter.matches(r, &f.tables); err != nil {
			return err
		} else if ok {
			f.next = r.Seq
			wanted--
		}
	}
	return nil
}

// catchUp prints the matching records of w that are new.
func (f *logFollower) catchUp(ctx context.Context, w view) error {
	f.done = f.filter.last != nil && f.next > *f.filter.last
	for f.next <= w.Seq() && !f.done {
		if err := f.step(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

// step offers the next record to the printer.
func (f *logFollower) step(ctx context.Context, w view) error {
	r, err := readLogRecord(ctx, w, f.next)
	if err == nil {
		err = f.offer(r)
	}
	if err != nil {
		return err
	}
	f.next++
	f.done = f.full() || f.filter.during.endsBefore(r.Time) || f.filter.last != nil && f.next > *f.filter.last
	return nil
}

// untilReaderLeaves returns a context that ends with EPIPE when out is a pipe whose reader has gone.
// Without it, graven log --follow | head would keep running until the next record arrives.
func untilReaderLeaves(parent context.Context, out io.Writer) (ctx context.Context, stop func()) {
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
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(200 * time.Millisecond):
			}
			_ = conn.Control(func(fd uintptr) { // if this fails, the next write still finds the closed pipe
				fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
				if _, err := unix.Poll(fds, 0); err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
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
