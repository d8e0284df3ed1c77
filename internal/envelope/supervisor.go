//go:build linux || darwin || freebsd

package envelope

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
)

// Limits and defaults of [Options].
const (
	MinMemory      = 128 << 20
	MaxMemory      = 4 << 30
	DefaultMemory  = 1 << 30
	DefaultTimeout = time.Minute
)

// Options say how to run a guest.
type Options struct {
	Wasm   []byte // the guest's module; see [FindGuest]
	Cache  string // the folder for compiled modules
	Memory uint64 // the limit of the guest's memory, in bytes
	// Timeout is how long the guest may owe a reply before it counts as hung. Starting and stopping,
	// which may compile, recover or write indexes, get ten minutes more.
	Timeout time.Duration
	Log     io.Writer // receives log lines, also from the worker; it must be safe for concurrent use
}

const (
	slowStep = 10 * time.Minute // see Options.Timeout
	// lockWait is how long a start waits for the folder, which the worker of a killed server may still hold.
	lockWait   = 5 * time.Second
	maxBackoff = 30 * time.Second
)

// Guest is a running guest. It is restarted whenever it fails. It is safe for concurrent use.
type Guest struct {
	start        func(context.Context, Options) (session, error) // returns when the vault is open
	options      Options
	longestPause time.Duration // between two starts
	log          *slog.Logger
	queue        chan *request
	stop         context.CancelFunc
	done         chan struct{} // closed when the supervisor has ended
	err          error         // of stopping; set before done is closed
}

type request struct {
	message wire.Message
	reply   chan result // buffered, and written once
	size    int         // of its frame
	sent    time.Time
}

type result struct {
	message wire.Message
	err     error
}

// Start starts the guest of a folder, and returns when its vault is open. ctx limits only the start.
func Start(ctx context.Context, folder Folder, o Options) (*Guest, error) {
	return newGuest(folder.startWorker, folder.logName(), o).open(ctx)
}

func (g *Guest) open(ctx context.Context) (*Guest, error) {
	w, err := g.start(ctx, g.options)
	for end := time.Now().Add(lockWait); errors.Is(err, base.ErrLocked) && time.Now().Before(end); {
		time.Sleep(lockWait / 20)
		w, err = g.start(ctx, g.options)
	}
	if err != nil {
		return nil, err
	}
	g.run(w)
	return g, nil
}

// StartInBackground is [Start] without waiting. A failed start is logged and retried.
func StartInBackground(folder Folder, o Options) *Guest {
	g := newGuest(folder.startWorker, folder.logName(), o)
	g.run(nil)
	return g
}

func newGuest(start func(context.Context, Options) (session, error), name slog.Attr, o Options) *Guest {
	o.Memory, o.Timeout = cmp.Or(o.Memory, DefaultMemory), cmp.Or(o.Timeout, DefaultTimeout)
	if o.Log == nil {
		o.Log = io.Discard
	}
	return &Guest{
		start: start, options: o, longestPause: maxBackoff, log: logger(o.Log, name),
		queue: make(chan *request, pendingRequests), done: make(chan struct{}),
	}
}

func logger(w io.Writer, name slog.Attr) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, nil)).With(name)
}

func (g *Guest) run(w session) {
	var ctx context.Context
	ctx, g.stop = context.WithCancel(context.Background())
	go func() {
		defer close(g.done)
		g.err = g.supervise(ctx, w)
	}()
}

// Close finishes the requests that were sent, closes the vault and ends the worker.
func (g *Guest) Close() error {
	g.stop()
	<-g.done
	return g.err
}

// Do sends a request and returns its reply. The errors match those of package base. If the guest
// fails, or ctx ends, while a commit is on its way, the error is [base.ErrUnknown]. The caller must
// then not change the request, which may still be sent.
func (g *Guest) Do(ctx context.Context, m wire.Message) (wire.Message, error) {
	r := &request{message: m, reply: make(chan result, 1)}
	select {
	case g.queue <- r:
	case <-g.done:
		return nil, base.ErrClosed
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", base.ErrBusy, ctx.Err())
	}
	select {
	case got := <-r.reply:
		return got.message, got.err
	case <-ctx.Done():
		return nil, r.lost(ctx.Err())
	case <-g.done:
		if len(r.reply) == 0 {
			return nil, base.ErrClosed
		}
		got := <-r.reply
		return got.message, got.err
	}
}

// lost returns the error for a request whose reply will not be seen.
func (r *request) lost(why error) error {
	if _, writes := r.message.(*wire.Commit); writes {
		return fmt.Errorf("%w: %s; send the transaction again with the same idempotency id", base.ErrUnknown, why.Error())
	}
	return fmt.Errorf("%w: %s", base.ErrBusy, why.Error())
}

// supervise keeps a worker running until ctx ends. w is the first one, or nil.
func (g *Guest) supervise(ctx context.Context, w session) error {
	var backoff time.Duration
	for {
		var err error
		if w == nil {
			w, err = g.start(ctx, g.options)
		}
		if err == nil {
			began := time.Now()
			var stopped bool
			if stopped, err = g.serve(ctx, w); stopped {
				return err
			}
			if time.Since(began) > maxBackoff {
				backoff = 0
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		g.log.Error("the guest failed and will be restarted", "err", err, "after", backoff)
		if !g.refuseFor(ctx, backoff, err) {
			return nil
		}
		w, backoff = nil, min(max(2*backoff, 250*time.Millisecond), g.longestPause)
	}
}

// refuseFor answers all requests with an error for a while. It returns false if ctx ended.
func (g *Guest) refuseFor(ctx context.Context, d time.Duration, why error) bool {
	if d == 0 {
		return true
	}
	for over := time.After(d); ; {
		select {
		case r := <-g.queue:
			r.reply <- result{err: fmt.Errorf("%w: the guest is not running: %s", base.ErrBusy, why.Error())}
		case <-over:
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// serve passes requests to a worker until it fails or ctx ends, and then ends the worker.
// After ctx has ended, the result is that of closing the vault.
func (g *Guest) serve(ctx context.Context, w session) (stopped bool, err error) {
	p, broken := newPending(), make(chan error, 1)
	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			id, m, err := w.receive()
			if err == nil {
				err = p.answer(id, m)
			}
			if err != nil {
				broken <- err
				w.interrupt()
				return
			}
		}
	})
	if err = g.forward(ctx, w, p, broken); err == nil {
		stopped, err = true, g.stopWorker(w, p, broken)
	} else if len(broken) > 0 {
		err = <-broken
	}
	w.kill()
	reader.Wait()
	p.abandon(cmp.Or(err, errors.New("the guest has stopped")))
	return stopped, err
}

// forward sends requests as they come, without waiting for replies. It returns nil when ctx ends.
func (g *Guest) forward(ctx context.Context, w session, p *pending, broken <-chan error) error {
	timeout := g.options.Timeout
	watch := time.NewTicker(max(timeout/8, time.Millisecond))
	defer watch.Stop()
	for {
		queue := g.queue
		if p.full() {
			queue = nil
		}
		select {
		case r := <-queue:
			now := time.Now()
			batch := p.add(nil, r, now)
			for len(queue) > 0 && !p.full() {
				batch = p.add(batch, <-queue, now)
			}
			if err := w.send(batch, timeout); err != nil {
				return err
			}
		case <-p.space:
		case now := <-watch.C:
			if p.sentBefore(now.Add(-timeout)) {
				return hung(timeout)
			}
		case err := <-broken:
			return err
		case <-ctx.Done():
			return nil
		}
	}
}

// stopWorker asks the guest to answer what it has, and to close its vault.
func (g *Guest) stopWorker(w session, p *pending, broken <-chan error) error {
	r, timeout := &request{message: &wire.Stop{}, reply: make(chan result, 1)}, g.options.Timeout+slowStep
	if err := w.send(p.add(nil, r, time.Now()), timeout); err != nil {
		return err
	}
	select {
	case got := <-r.reply:
		return got.err
	case err := <-broken:
		if len(r.reply) > 0 { // the guest exits after its reply
			return (<-r.reply).err
		}
		return err
	case <-time.After(timeout):
		return hung(timeout)
	}
}
