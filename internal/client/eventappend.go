package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"connectrpc.com/connect"

	"graven/internal/events/eventcalls"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventwriter"
	"graven/internal/format/errreason"
	"graven/internal/format/errvalue"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/verdict"
)

// AppendEvents stores events in one transaction, and returns when its receipt is verified. It creates a new stream, and
// requires only the role append for the stream's prefix.
//
// A string or a []byte is a line, which is stored as it is. Any other event must become a JSON object with encoding/json,
// and gets the member "time", or the stream's time field, unless it has a time of its own, which a field such as
// created_at is not. If an event or the call is malformed or too large, the error matches [events.ErrInvalid].
// For many small calls, use an [eventwriter.Writer], which takes far less disk space.
//
// After an [*UnconfirmedError], repeat the call with the error's ID. If the id was used for other events, or for events that
// cannot be compared with these, the error is an [*events.UsedIDError]. They can always be compared if the caller passes the
// same Time, or may read the whole vault. The Client remembers the times of its last 4,096 calls.
func (c *Client) AppendEvents(ctx context.Context, stream string, list []any, o events.AppendOptions) (*events.Appended, error) {
	call, err := eventcalls.NewCall(stream, list, o)
	if err != nil {
		return nil, err
	}
	if first := c.events.firstTime(call.ID, call.Time); o.Time.IsZero() {
		call.Time = first
	}
	done, f := call.Append(ctx, eventVault{c})
	switch {
	case f == nil:
		return done, nil
	case f.Unknown && !errors.As(f.Err, new(*UnconfirmedError)):
		return nil, &UnconfirmedError{call.ID, f.Err}
	}
	return nil, f.Err
}

// NewEventWriter starts a writer for a stream. It asks the server nothing before the first event.
func (c *Client) NewEventWriter(stream string, o events.WriterOptions) (*eventwriter.Writer, error) {
	return eventwriter.New(eventVault{c}, stream, o)
}

const (
	rememberedCalls   = 4096
	rememberedStreams = 1024
	// A stream's settings are asked for again after this time, because a server does not enforce all of them.
	streamLifetime = time.Minute
)

// eventMemory is what a client remembers of its calls with events. The zero value is ready.
type eventMemory struct {
	mu      sync.Mutex
	times   map[string]time.Time
	order   []string // of the ids in times
	streams map[string]openedStream
}

type openedStream struct {
	*events.Stream
	at time.Time
}

// firstTime returns the time of the first call with an id.
func (m *eventMemory) firstTime(id string, now time.Time) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	if first, known := m.times[id]; known {
		return first
	}
	if m.times == nil {
		m.times = map[string]time.Time{}
	}
	if len(m.order) == rememberedCalls {
		delete(m.times, m.order[0])
		m.order = m.order[1:]
	}
	m.times[id], m.order = now, append(m.order, id)
	return now
}

// eventVault implements [eventcalls.Vault].
type eventVault struct{ c *Client }

func (v eventVault) Open(ctx context.Context, name string, fresh bool) (*events.Stream, error) {
	m := v.c.events
	m.mu.Lock()
	known := m.streams[name]
	m.mu.Unlock()
	if !fresh && known.Stream != nil && time.Since(known.at) < streamLifetime {
		return known.Stream, nil
	}
	s, err := v.c.OpenEventStream(ctx, name)
	for tries := v.c.line.attempts(); hasStatus(err, http.StatusServiceUnavailable) && tries.again(ctx, err); {
		s, err = v.c.OpenEventStream(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.streams == nil || len(m.streams) >= rememberedStreams {
		m.streams = map[string]openedStream{}
	}
	m.streams[name] = openedStream{s, time.Now()}
	return s, nil
}

func (v eventVault) Commit(ctx context.Context, id, class string, batches []eventfiling.Batch) (*events.Appended, error) {
	tx := &Tx{ID: id, Class: class}
	var err error
	for _, b := range batches {
		var content Content
		if content, err = v.c.StageFor(ctx, bytes.NewReader(b.Value), int64(len(b.Value)), class); err != nil {
			break
		}
		tx.Put(b.Key, content.About(b.Subject), PutOptions{Type: b.Type})
	}
	var r *Receipt
	if err == nil {
		r, err = v.c.Commit(ctx, tx)
	}
	if err == nil {
		return &events.Appended{Seq: r.Seq, Replayed: r.Replayed, Warnings: r.Warnings}, nil
	}
	for _, content := range tx.staged {
		_ = v.c.Discard(ctx, content) // another attempt uploads it again, and the server forgets it in an hour
	}
	if len(tx.staged) > 0 && connect.CodeOf(err) == connect.CodeNotFound {
		err = &lostUploadError{err}
	}
	return nil, err
}

// lostUploadError is the refusal of a server that has restarted between an upload and its transaction.
type lostUploadError struct{ error }

func (e *lostUploadError) Unwrap() error { return e.error }

func (v eventVault) Transaction(ctx context.Context, seq uint64) (string, []record.Op, error) {
	tx, _, err := v.c.transaction(ctx, seq)
	if err != nil {
		return "", nil, err
	}
	ops, err := v.c.Ops(ctx, seq, tx)
	return tx.ID, ops, err
}

func (v eventVault) Value(ctx context.Context, seq uint64, number int, op *record.Op) ([]byte, error) {
	value := v.c.ValueOf(ctx, seq, number, op)
	defer value.Close()
	return io.ReadAll(value)
}

func (eventVault) Explain(err error) eventcalls.Failure {
	// The vault checks a stream's settings before it looks up the id, so even a conflict leaves an earlier attempt open.
	f := eventcalls.Failure{Err: err, Unknown: errors.As(err, new(*UnconfirmedError)) || errors.As(err, new(*repeatedError))}
	conflict, _ := errors.AsType[*errvalue.ConflictError](err)
	said, answered := errors.AsType[*connect.Error](err)
	switch {
	case errors.Is(err, ErrLie), verdict.CannotTell(err), errors.As(err, new(*finalError)):
	case errors.As(err, new(net.Error)), errors.Is(err, io.ErrUnexpectedEOF), errors.As(err, new(*lostUploadError)):
		f.Cause = eventcalls.Temporary
	case errors.Is(err, retention.ErrClock), errors.Is(err, retention.ErrNoKey):
		f.Cause = eventcalls.Temporary
	case conflict != nil && conflict.ID != "":
		f.Cause, f.Seq = eventcalls.UsedID, conflict.Seq
	case answered:
		f.Cause = causeOf(said)
	}
	f.Unknown = f.Unknown && f.Cause != eventcalls.UsedID
	return f
}

// causeOf classifies a server's refusal of events.
func causeOf(said *connect.Error) eventcalls.Cause {
	reasons := errreason.With(said, errreason.Parse(said.Meta().Get(errreason.Header))...)
	switch kind := said.Meta().Get(errorKindHeader); said.Code() {
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded, connect.CodeCanceled, connect.CodeResourceExhausted, connect.CodeInternal:
		return eventcalls.Temporary
	case connect.CodeInvalidArgument:
		return eventcalls.Refused
	case connect.CodeFailedPrecondition:
		if kind == conflictKind {
			return eventcalls.Stale
		}
		if kind == "read-only" {
			return eventcalls.Temporary
		}
	case connect.CodePermissionDenied:
		if errors.Is(reasons, errreason.WriteOnce) {
			return eventcalls.UsedKey
		}
		if !errors.Is(reasons, errreason.VaultClosed) {
			return eventcalls.Denied
		}
	}
	return eventcalls.General
}
