package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	eventBatch    = 100 // events in one request or transaction
	eventWriters  = 4   // the most writers whose rate is measured
	eventsPerHour = 20_000
	eventUsers    = 1000
	eventTime     = "2006-01-02T15:04:05.000Z07:00" // RFC 3339 with a fixed length, so it sorts as text
)

// EventSink is a peer that takes events in batches.
type EventSink interface {
	Peer
	// PrepareEvents encodes the events from to to-1, and returns the function that writes them as one transaction.
	PrepareEvents(from, to uint64) eventWrite
	// CountEvents returns how many events the peer has stored.
	CountEvents(ctx context.Context) (uint64, error)
}

// eventWrite returns when its events are durable.
type eventWrite func(ctx context.Context) error

// timeOfEvent returns the time of event n. Event 0 is at the start of an hour.
func timeOfEvent(n uint64) time.Time {
	return time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(n) * (time.Hour / eventsPerHour))
}

// userOfEvent returns the user of event n.
func userOfEvent(n uint64) string {
	return fmt.Sprintf("u-%04d", rand.New(rand.NewPCG(n, 1)).IntN(eventUsers))
}

// appendEvent appends event n, a JSON object of about 300 bytes that depends only on n. It has no
// backslash, tab or newline, so it is also a value in the text format of COPY.
func appendEvent(b []byte, n uint64) []byte {
	r := rand.New(rand.NewPCG(n, 2))
	kind := [...]string{"document", "invoice", "account", "report", "order"}[r.IntN(5)]
	action := [...]struct{ verb, method string }{
		{"read", "GET"}, {"read", "GET"}, {"export", "GET"}, {"create", "POST"}, {"update", "PATCH"}, {"delete", "DELETE"},
	}[r.IntN(6)]
	agent := [...]string{"Firefox/133.0", "Chrome/131.0.6778", "okhttp/4.12.0", "curl/8.11.1"}[r.IntN(4)]
	outcome, status := "allowed", 200
	if r.IntN(20) == 0 {
		outcome, status = "denied", 403
	}
	b = timeOfEvent(n).AppendFormat(append(b, `{"time":"`...), eventTime)
	b = fmt.Appendf(b, `","id":"%08x-%04x-4%03x-a%03x-%012x","user":"%s","action":"%s.%s","outcome":"%s",`,
		r.Uint32(), r.IntN(1<<16), r.IntN(1<<12), r.IntN(1<<12), r.Uint64N(1<<48), userOfEvent(n), kind, action.verb, outcome)
	return fmt.Appendf(b, `"request":{"id":"%016x","method":"%s","path":"/api/v1/%ss/%d","status":%d,"ip":"10.%d.%d.%d","agent":"%s","ms":%d}}`,
		r.Uint64(), action.method, kind, r.IntN(1_000_000), status, r.IntN(256), r.IntN(256), r.IntN(256), agent, 1+r.IntN(400))
}

// eventLines returns the events from to to-1 as JSON Lines.
func eventLines(from, to uint64) []byte {
	lines := make([]byte, 0, (to-from)*320)
	for n := from; n < to; n++ {
		lines = append(appendEvent(lines, n), '\n')
	}
	return lines
}

// measureEvents measures the ingest of any peer, and then Graven's disk space and searches.
func measureEvents(ctx context.Context, d *driver) error {
	for part := range eventParts() {
		// The store is d.dir itself, because startPostgres expects the run's directory two levels above it.
		metrics, err := runChild(ctx, d.task(part, "", d.run.Entries))
		if err := errors.Join(err, os.RemoveAll(d.dir)); err != nil {
			return err
		}
		d.add(metrics...)
	}
	if !can[*gravenEvents](kindNamed(d.peer).able) {
		return nil
	}
	if err := measureCompressedEvents(ctx, d); err != nil {
		return err
	}
	if err := measureEventSubjects(ctx, d); err != nil {
		return err
	}
	return measureEventStore(ctx, d)
}

func eventParts() []part {
	return []part{{measure: eventIngest(1)}, {measure: eventIngest(eventWriters)}}
}

// eventIngest measures so many writers in a new store, until they have written t.N events or the phase is over.
func eventIngest(writers int) func(context.Context, task) ([]metric, error) {
	return func(ctx context.Context, t task) ([]metric, error) {
		return withPeer(ctx, t, func(p EventSink) ([]metric, error) {
			var writes []eventWrite
			for from := uint64(0); from < t.N; from += eventBatch {
				writes = append(writes, p.PrepareEvents(eventBatch+from, eventBatch+min(from+eventBatch, t.N)))
			}
			// The first batch creates Graven's stream, and is not timed for any peer.
			if err := p.PrepareEvents(0, eventBatch)(ctx); err != nil {
				return nil, err
			}
			syscall.Sync() // so that this peer does not pay for what another left in the page cache
			var written atomic.Uint64
			start := time.Now()
			if err := eachPiece(writers, t.N, eventBatch, func(from, to uint64) error {
				if from > 0 && time.Since(start) > t.Phase {
					return nil
				}
				written.Add(to - from)
				return writes[from/eventBatch](ctx)
			}); err != nil {
				return nil, err
			}
			rate := float64(written.Load()) / time.Since(start).Seconds()
			return []metric{more("durable ingest, "+counted(writers, "writer"), "events/s", rate)}, checkEventCount(ctx, p, eventBatch+written.Load())
		})
	}
}

func checkEventCount(ctx context.Context, p EventSink, want uint64) error {
	got, err := p.CountEvents(ctx)
	if err == nil && got != want {
		err = fmt.Errorf("the peer has %d events, expected %d", got, want)
	}
	return err
}
