package eventwriter

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/events/eventcalls"
	"graven/internal/format/record/events"
)

// down is a vault that cannot be reached.
type down struct{ eventcalls.Vault }

func (down) Open(context.Context, string, bool) (*events.Stream, error) {
	return nil, errors.New("connection\nrefused")
}

func (down) Explain(err error) eventcalls.Failure {
	return eventcalls.Failure{Err: err, Cause: eventcalls.Temporary}
}

func TestAnUnattendedWriterSaysWhatItLoses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, err := New(down{}, "app", events.WriterOptions{WhenFull: events.Drop, BufferBytes: 1})
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		w.reports.out = &out
		for range 1001 {
			_ = w.Write(t.Context(), "secret") // the output shows the errors
			synctest.Wait()
		}
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		if err := w.Close(ctx); !errors.Is(err, events.ErrUndelivered) || !strings.Contains(err.Error(), "1001, of which 0") {
			t.Errorf("Close gave %v", err)
		}
		const waiting = `graven: warning: stream "app": events are waiting, and will be sent again: open the stream "app": connection refused` + "\n"
		const lost = `graven: stream "app": events that were not stored: `
		expected := waiting + lost + "1: the writer's buffer is full\n" + lost + "999: the writer's buffer is full\n" + waiting +
			lost + `1: the writer is closed: context deadline exceeded; the last failure: open the stream "app": connection refused` + "\n"
		if out.String() != expected {
			t.Errorf("it printed\n%s\nexpected\n%s", &out, expected)
		}
	})
}
