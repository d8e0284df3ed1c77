// Package eventwriter is the buffering writer of events that the Go libraries share, with its handler for log/slog.
//
//	Write ─▶ queue ─▶ one goroutine: cut a batch ─▶ deliver ─▶ vault
//
// # Invariants
//
//   - Each event is stored once, or is reported. One that is reported is not stored, unless the report says "unknown".
//   - An event counts against the buffer until it is stored or reported.
//   - Batches are delivered one at a time, in the order of their events.
package eventwriter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"graven/internal/events/eventcalls"
	"graven/internal/format/record/events"
	"graven/internal/util/syncx"
)

const (
	eventOverhead = 64 // about the memory of a queued event, besides its line
	batchEvents   = 10_000
	maxBatchBytes = 4 << 20
)

// Writer batches the events of one stream. It is safe for concurrent use.
//
// It retries temporary failures under the same id until it is closed, so it stores no event twice. Each event is either
// stored or reported to [events.WriterOptions.OnUndelivered].
type Writer struct {
	vault   eventcalls.Vault
	stream  string
	options events.WriterOptions
	reports *reporter

	abort   context.CancelCauseFunc // ends the delivery
	wake    chan struct{}           // tells the goroutine to look at the queue
	stopped chan struct{}           // the goroutine has ended

	mu       sync.Mutex
	queue    []eventcalls.Event
	since    time.Time // when the oldest queued event came
	queued   int       // the weight of the queue
	buffered int       // that of the queue and of the batch in flight
	blocked  int       // calls that wait for space
	closed   bool
	// These count events. Those up to urgent do not wait for the delay.
	accepted, urgent, settled uint64
	changed                   chan struct{} // it is closed and replaced when a batch is settled, and by Close
	lost, rejected            losses        // of the events that were accepted, and of the others
}

// losses sums up reports.
type losses struct {
	events, unknown int
	last            error
}

func (l *losses) add(o losses) {
	l.events, l.unknown = l.events+o.events, l.unknown+o.unknown
	l.last = cmp.Or(o.last, l.last)
}

func (l losses) err(stream string) error {
	if l.events == 0 {
		return nil
	}
	return fmt.Errorf("stream %q: %w: %d, of which %d may be stored all the same; the last cause: %w", stream, events.ErrUndelivered, l.events, l.unknown, l.last)
}

// New starts a writer. It does not use the vault before the first event.
func New(v eventcalls.Vault, stream string, o events.WriterOptions) (*Writer, error) {
	switch err := events.CheckName(stream); {
	case err != nil:
		return nil, err
	case o.WhenFull != events.Block && o.WhenFull != events.Drop:
		return nil, errors.New("the option WhenFull is required: choose events.Block or events.Drop")
	case o.MaxDelay < 0 || o.BufferBytes < 0:
		return nil, errors.New("the options MaxDelay and BufferBytes must not be negative")
	case o.BatchBytes < 0 || o.BatchBytes > maxBatchBytes:
		return nil, fmt.Errorf("the option BatchBytes is %d, expected at most %d", o.BatchBytes, maxBatchBytes)
	}
	o.MaxDelay = cmp.Or(o.MaxDelay, time.Second)
	o.BufferBytes = cmp.Or(o.BufferBytes, 16<<20)
	o.BatchBytes = min(cmp.Or(o.BatchBytes, 1<<20), (o.BufferBytes+1)/2) // the next batch can gather while one is in flight
	ctx, abort := context.WithCancelCause(context.Background())
	w := &Writer{
		vault: v, stream: stream, options: o, reports: newReporter(stream, o), abort: abort,
		wake: make(chan struct{}, 1), stopped: make(chan struct{}), changed: make(chan struct{}),
	}
	go w.run(ctx)
	return w, nil
}

func weight(e *eventcalls.Event) int { return len(e.Text) + eventOverhead }

// Write queues a line or a value. A value without a time gets that of this call. ctx only ends the wait for space.
// An error is an [*events.Undelivered], which is also reported.
func (w *Writer) Write(ctx context.Context, event any) error {
	e, err := eventcalls.Encode(event)
	e.At = time.Now()
	return w.take(ctx, e, err)
}

// take queues an event, or reports it if it is invalid or finds no space.
func (w *Writer) take(ctx context.Context, e eventcalls.Event, err error) error {
	if err == nil {
		err = w.enqueue(ctx, e)
	}
	if err == nil {
		return nil
	}
	w.mu.Lock()
	w.rejected.add(losses{events: 1, last: err})
	w.mu.Unlock()
	u := &events.Undelivered{Stream: w.stream, Lines: [][]byte{e.Text}, Err: err}
	w.reports.undelivered(u)
	return u
}

func (w *Writer) enqueue(ctx context.Context, e eventcalls.Event) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.closed && w.buffered > 0 && w.buffered+weight(&e) > w.options.BufferBytes {
		if w.options.WhenFull == events.Drop {
			return events.ErrBufferFull
		}
		w.blocked++
		syncx.Signal(w.wake)
		err := w.await(ctx)
		w.blocked--
		if err != nil {
			return fmt.Errorf("%w: %w", events.ErrBufferFull, err)
		}
	}
	if w.closed {
		return events.ErrWriterClosed
	}
	if len(w.queue) == 0 {
		w.since = time.Now()
	}
	w.queue = append(w.queue, e)
	w.queued += weight(&e)
	w.buffered += weight(&e)
	w.accepted++
	if len(w.queue) == 1 || w.hasFullBatch() {
		syncx.Signal(w.wake)
	}
	return nil
}

func (w *Writer) hasFullBatch() bool {
	return w.queued >= w.options.BatchBytes || len(w.queue) >= batchEvents
}

// await releases the lock until the next call of announce.
func (w *Writer) await(ctx context.Context) error {
	changed := w.changed
	w.mu.Unlock()
	defer w.mu.Lock()
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (w *Writer) announce() {
	close(w.changed)
	w.changed = make(chan struct{})
}

// Flush waits until the events that were accepted before are stored or reported. It returns nil only if all of them are
// stored. A loss stays in the result, because one caller must not consume the error that concerns another.
// If ctx ends first, the writer keeps trying.
func (w *Writer) Flush(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	target := w.accepted
	w.urgent = target
	syncx.Signal(w.wake)
	for w.settled < target {
		if err := w.await(ctx); err != nil && w.settled < target {
			return fmt.Errorf("stream %q: events that are not stored yet: %d: %w", w.stream, target-w.settled, err)
		}
	}
	return w.lost.err(w.stream)
}

// Close delivers what is queued, and reports what remains when ctx ends. It returns nil only if every event was stored.
// Otherwise the error matches [events.ErrUndelivered], also for a dropped or an invalid event.
func (w *Writer) Close(ctx context.Context) error {
	w.mu.Lock()
	w.closed = true
	w.announce()
	syncx.Signal(w.wake)
	w.mu.Unlock()
	select {
	case <-w.stopped:
	case <-ctx.Done():
	}
	w.abort(fmt.Errorf("%w: %w", events.ErrWriterClosed, cmp.Or(context.Cause(ctx), context.Canceled)))
	<-w.stopped
	w.reports.flush()
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.rejected
	all.add(w.lost)
	return all.err(w.stream)
}

func (w *Writer) run(ctx context.Context) {
	defer close(w.stopped)
	for batch := w.next(); batch != nil; batch = w.next() {
		lost := w.deliver(ctx, batch)
		w.reports.flush()
		w.mu.Lock()
		for i := range batch {
			w.buffered -= weight(&batch[i])
		}
		w.settled += uint64(len(batch))
		w.lost.add(lost)
		w.announce()
		w.mu.Unlock()
	}
}

// next waits until a batch is due. It returns nil once the writer is closed and empty.
func (w *Writer) next() []eventcalls.Event {
	w.mu.Lock()
	defer w.mu.Unlock()
	for {
		var due <-chan time.Time
		if len(w.queue) > 0 {
			left := w.options.MaxDelay - time.Since(w.since)
			awaited := w.closed || w.blocked > 0 || w.settled < w.urgent
			if left <= 0 || awaited || w.hasFullBatch() {
				return w.cut()
			}
			due = time.After(left)
		} else if w.closed {
			return nil
		}
		w.mu.Unlock()
		select {
		case <-w.wake:
		case <-due:
		}
		w.mu.Lock()
	}
}

// cut takes a batch from the queue.
func (w *Writer) cut() []eventcalls.Event {
	n, size := 1, weight(&w.queue[0])
	for n < min(len(w.queue), batchEvents) && size+weight(&w.queue[n]) <= w.options.BatchBytes {
		n, size = n+1, size+weight(&w.queue[n])
	}
	batch := append([]eventcalls.Event(nil), w.queue[:n]...)
	clear(w.queue[:n])
	w.queue, w.queued = w.queue[n:], w.queued-size
	if len(w.queue) > 0 && w.queue[0].At.After(w.since) && w.queue[0].At.Before(time.Now()) { // a log record may have any time
		w.since = w.queue[0].At
	}
	return batch
}
