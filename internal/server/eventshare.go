package server

// A transaction and its batch cost about a kilobyte, which is more than a few events. So the small requests that wait while one
// commits become one transaction. Each is admitted by itself before, and waits for witnesses by itself afterwards.

import (
	"bytes"
	"context"
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/format/record/events"
	"graven/internal/server/combine"
)

// smallRequest is the most bytes of events that a request may have to share a transaction.
const smallRequest = 16 << 10

// eventIntake is what the requests with events have in common.
type eventIntake struct {
	warnings *eventWarnings
	queues   combine.Queues[eventWriter, *sharer]
}

func newEventIntake(s *Server) *eventIntake {
	return &eventIntake{warnings: newEventWarnings(s.opts.Logger, s.metrics.registry)}
}

// eventWriter is equal for requests that may share a transaction.
type eventWriter struct {
	vault  *vault.Vault
	actor  string
	stream events.Stream
}

// sharer is a small request. The goroutine that commits it sets the last three fields.
type sharer struct {
	lines    [][]byte
	separate bool // see [eventInput]

	others  int // requests in its transaction
	counts  eventfiling.Counts
	receipt *vault.Receipt
}

var errNotSmall = errors.New("the request is too large to share a transaction")

// asSharer returns nil unless the request may share a transaction. A transaction has only one idempotency id.
func (in *intake) asSharer() *sharer {
	if in.id != "" || in.input.size > smallRequest {
		return nil
	}
	request, size := &sharer{separate: in.input.separate}, 0
	err := in.input.each(eventfiling.SplitterFor(in.stream), func(line []byte) error {
		request.lines, size = append(request.lines, bytes.Clone(line)), size+len(line)
		if size > smallRequest || len(request.lines) > freeBatches {
			return errNotSmall
		}
		return nil
	})
	if err != nil || len(request.lines) == 0 {
		return nil
	}
	return request
}

// share commits a small request together with others.
func (in *intake) share(ctx context.Context, request *sharer) error {
	err := in.s.write(ctx, in.vault, dataWrite, func() error {
		err := in.s.intake.queues.Do(ctx, eventWriter{in.vault, in.actor, *in.stream}, request, in.commitShared)
		if err != nil && request.others > 0 && mayBeOneRequestsFault(err) {
			return in.commitShared(ctx, []*sharer{request})
		}
		return err
	})
	if err == nil {
		in.stored(request.receipt, &request.counts)
	}
	return err
}

// mayBeOneRequestsFault reports whether a transaction has failed for certain, and a part of it might succeed.
func mayBeOneRequestsFault(err error) bool {
	return !errors.Is(err, base.ErrUnknown) && !errors.Is(err, base.ErrPoisoned) && !errors.Is(err, base.ErrBusy)
}

func (in *intake) commitShared(ctx context.Context, requests []*sharer) error {
	filer := eventfiling.NewFiler(in.stream, in.s.now())
	for _, r := range requests {
		for i, line := range r.lines {
			fileEvent(filer, line, i == 0 || r.separate)
		}
		r.counts, filer.Counts = filer.Counts, eventfiling.Counts{}
	}
	receipt, err := in.put(ctx, "", filer.Finish())
	for _, r := range requests {
		r.receipt, r.others = receipt, len(requests)-1
	}
	return err
}
