package eventlog

import (
	"context"
	"log/slog"

	"graven/internal/events/eventwriter"
	"graven/internal/format/record/events"
)

// NewEventWriter starts a writer for a stream. Close it before the store.
func (l *Log) NewEventWriter(stream string, o events.WriterOptions) (*EventWriter, error) {
	w, err := eventwriter.New(l.engine(), stream, o)
	if err != nil {
		return nil, err
	}
	return &EventWriter{w}, nil
}

// EventWriter buffers the events of one stream, and appends them in batches. It is safe for concurrent use.
//
// It retries temporary failures under the same id until it is closed, so it stores no event twice. Each event is either
// stored or reported to [events.WriterOptions.OnUndelivered]. Events that are still buffered are lost if the program ends
// without [EventWriter.Close].
type EventWriter struct{ w *eventwriter.Writer }

// Write buffers a line or a value; see [Log.AppendEvents]. A value without a time gets that of this call. ctx only ends the
// wait for space. An error is an [*events.Undelivered], which is also reported.
func (w *EventWriter) Write(ctx context.Context, event any) error { return w.w.Write(ctx, event) }

// Handler returns a handler for log/slog that writes each record as [slog.JSONHandler] formats it. o may be nil. An event is
// filed under the time of its record, also if an attribute has another time. With [events.Block], logging waits for space
// even if its context has ended.
func (w *EventWriter) Handler(o *slog.HandlerOptions) slog.Handler { return w.w.Handler(o) }

// Flush sends the buffered events, and waits for them. It returns nil only if every event that the writer has accepted
// before is stored. So after one was given up, the error always matches [events.ErrUndelivered]. If ctx ends first, the
// writer keeps trying.
func (w *EventWriter) Flush(ctx context.Context) error { return w.w.Flush(ctx) }

// Close sends the buffered events, and stops the writer. Those that are not stored when ctx ends are reported, so give ctx
// a deadline. The error matches [events.ErrUndelivered] if any event was not delivered, also a dropped or invalid one.
func (w *EventWriter) Close(ctx context.Context) error { return w.w.Close(ctx) }
