package server

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"graven/internal/format/notice"
	"graven/internal/wire/errkind"
	"graven/internal/wire/maintenance"
)

// progress is a long response of [maintenance.Event] lines. It begins with its first event, so an error before that gets
// an ordinary response.
type progress struct {
	w      http.ResponseWriter
	kind   string                  // Content-Type
	verify func() error            // the caller's lease
	cancel context.CancelCauseFunc // ends the work

	mu    sync.Mutex // guards w and the fields below
	begun bool
	moved time.Time // when progress was last sent
}

// progressEvery is the shortest time between two events about progress.
const progressEvery = 100 * time.Millisecond

// streamEvents runs work, and answers with its events and the last one that it returns. The work ends when the client
// leaves, the caller's lease ends or the server drains.
func (s *Server) streamEvents(w http.ResponseWriter, r *http.Request, kind string, work func(context.Context, *progress) (maintenance.Event, error)) {
	draining, done := s.untilDrained(r.Context())
	term := leaseOf(r.Context())
	bound, stop := term.bind(r.Context())
	defer stop()
	ctx, cancel := context.WithCancelCause(bound) // with the request's values
	defer cancel(nil)
	defer context.AfterFunc(draining, func() { cancel(nil) })()
	e := &progress{w: w, kind: kind, verify: func() error { return term.verify(ctx) }, cancel: cancel}
	last, err := e.keptAlive(ctx, work)
	if ctx.Err() != nil && err != nil {
		err = context.Cause(ctx)
	}
	switch err = done(err); {
	case err == nil:
		last.Done = true
	case !e.begun:
		fail(w, err)
		return
	default:
		last = maintenance.Event{Error: lateError(err)}
	}
	e.verify = func() error { return nil } // the outcome is always delivered
	_ = e.send(last, nil)
}

// keptAlive runs work, and sends empty events meanwhile.
func (e *progress) keptAlive(ctx context.Context, work func(context.Context, *progress) (maintenance.Event, error)) (maintenance.Event, error) {
	var beating sync.WaitGroup
	ended := make(chan struct{})
	defer beating.Wait()
	defer close(ended)
	beating.Go(func() {
		for {
			select {
			case <-time.After(heartbeat):
				e.say(maintenance.Event{})
			case <-ended:
				return
			}
		}
	})
	return work(ctx, e)
}

func lateError(err error) *maintenance.Error {
	if err == nil {
		return nil
	}
	code, kind := kindOf(err)
	return &maintenance.Error{Code: code.String(), Message: err.Error(), Kind: kind, Refusal: errkind.Refusal(err), Commands: notice.Format(err)}
}

// send writes an event and the data after it. A failure ends the work.
func (e *progress) send(event maintenance.Event, data []byte) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.begun {
		e.begun = true
		e.w.Header().Set("Content-Type", e.kind)
		e.w.Header().Set("X-Content-Type-Options", "nosniff")
		unbuffered(e.w.Header())
	}
	err := e.verify()
	if err == nil {
		err = json.NewEncoder(e.w).Encode(notice.WithDetails(event))
	}
	if err == nil && len(data) > 0 {
		_, err = e.w.Write(data)
	}
	if err != nil {
		e.cancel(err)
		return err
	}
	_ = http.NewResponseController(e.w).Flush() // the next write reports a failure
	return nil
}

func (e *progress) say(event maintenance.Event) { _ = e.send(event, nil) }

// progress is say for an event that may be left out.
func (e *progress) progress(event maintenance.Event) {
	e.mu.Lock()
	due := time.Since(e.moved) >= progressEvery
	if due {
		e.moved = time.Now()
	}
	e.mu.Unlock()
	if due {
		e.say(event)
	}
}

// Write sends bytes of a backup.
func (e *progress) Write(p []byte) (int, error) {
	if err := e.send(maintenance.Event{Data: len(p)}, p); err != nil {
		return 0, err
	}
	return len(p), nil
}
