package eventwriter

import (
	"bytes"
	"context"
	"log/slog"
	"time"

	"graven/internal/events/eventcalls"
)

// Handler returns a handler that writes each record as [slog.JSONHandler] formats it. It ignores the context of a record,
// because a cancelled request must still leave its event. An event is filed under the time of its record. o may be nil.
func (w *Writer) Handler(o *slog.HandlerOptions) slog.Handler {
	return slog.NewJSONHandler(records{w}, o)
}

// records takes the output of a [slog.JSONHandler], which makes one call for each record.
type records struct{ *Writer }

func (r records) Write(line []byte) (int, error) {
	e := eventcalls.Event{Text: bytes.Clone(bytes.TrimSuffix(line, []byte("\n"))), Kind: eventcalls.Line} // a record without a time gets none
	if rest, timed := bytes.CutPrefix(line, []byte(`{"`+slog.TimeKey+`":"`)); timed {
		text, _, _ := bytes.Cut(rest, []byte(`"`))
		if at, err := time.Parse(time.RFC3339Nano, string(text)); err == nil {
			e.Kind, e.At = eventcalls.LogRecord, at
		}
	}
	if err := r.take(context.Background(), e, e.Check()); err != nil {
		return 0, err
	}
	return len(line), nil
}
