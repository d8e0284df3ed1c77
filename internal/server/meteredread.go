package server

import (
	"context"
	"net/http"
	"sync"
	"time"

	"graven/internal/server/reads"
)

// A metered read holds back the start of its body until it has this many bytes, or for this long. Proxies end silent responses.
const (
	maxHeldBytes = 4 << 20
	maxHeldTime  = 5 * time.Second
)

// meteredRead records a response whose length is not known in advance, such as an audit package (docs/format.md §20).
//
// No byte leaves before the first event is recorded. A response that fits into what is held back has no other event. A longer
// one gets a further event whenever its length has doubled, and one at its end. So a crash leaves at least half of the bytes
// counted, and a terabyte takes about twenty events.
//
// Call [meteredRead.finish] before the handler returns. If the read needs no record, the body is only passed on.
type meteredRead struct {
	http.ResponseWriter
	body *body

	mu    sync.Mutex
	desk  *desk // nil if nothing more is to be recorded
	event reads.Event
	begun bool // the first event is recorded
	held  []byte
	timer *time.Timer // ends the holding; nil until the first write
	err   error       // the first failure, which ends the body

	countedItems, countedBytes uint64 // that the events have
	items, bytes               uint64 // that no event has yet
}

// meter returns the writer for a response that is recorded with an event.
func (b *body) meter(w http.ResponseWriter, e reads.Event) *meteredRead {
	return &meteredRead{ResponseWriter: w, body: b, desk: b.owes, event: e}
}

// setItems says how many items the response has so far.
func (m *meteredRead) setItems(total uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.items = total - m.countedItems
}

// Write implements [http.ResponseWriter].
func (m *meteredRead) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.desk == nil && (m.begun || m.err == nil) {
		return m.ResponseWriter.Write(p)
	}
	if m.err != nil {
		return 0, m.err
	}
	m.bytes += uint64(len(p))
	if !m.begun && m.bytes <= maxHeldBytes {
		m.hold(p)
		return len(p), nil
	}
	if m.bytes > m.countedBytes {
		m.release()
	}
	if m.err != nil {
		return 0, m.err
	}
	return m.ResponseWriter.Write(p)
}

func (m *meteredRead) hold(p []byte) {
	m.held = append(m.held, p...)
	if m.timer != nil {
		return
	}
	m.timer = time.AfterFunc(maxHeldTime, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		if !m.begun && m.err == nil {
			m.release()
			m.flush()
		}
	})
}

// release records what no event has yet, and then sends what was held back.
func (m *meteredRead) release() {
	var items reads.Items
	items.AddUnhashed(m.items, m.bytes)
	if m.begun { // also if the client has left
		_, m.err = m.body.s.record(context.WithoutCancel(m.body.request.Context()), m.desk, m.event.Continuation(), &items)
	} else {
		m.body.addReasons(&m.event)
		m.err = m.body.record(m.event, &items)
	}
	if m.err != nil {
		return
	}
	m.begun = true
	m.countedItems += m.items
	m.countedBytes += m.bytes
	m.items, m.bytes = 0, 0
	if len(m.held) > 0 {
		_, m.err = m.ResponseWriter.Write(m.held)
		m.held = nil
	}
}

// refusal returns why the first event could not be recorded, or nil. The read then sends nothing, and the handler must
// answer with that error on its own writer.
func (m *meteredRead) refusal() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.begun {
		return nil
	}
	return m.err
}

// WriteHeader implements [http.ResponseWriter]. It is for an error after [meteredRead.finish].
func (m *meteredRead) WriteHeader(status int) {
	if m.refusal() == nil {
		m.ResponseWriter.WriteHeader(status)
	}
}

// Flush implements [http.Flusher]. It leaves what is held back.
func (m *meteredRead) Flush() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.flush()
}

func (m *meteredRead) flush() {
	if m.begun || m.desk == nil && m.err == nil {
		_ = http.NewResponseController(m.ResponseWriter).Flush() // the next write reports a failure
	}
}

// finish records and sends the rest of the body. Later writes, such as a line with the outcome, are not counted. It returns
// failed, which is why the body ended early, or else its own error.
//
// A read that fails before its first byte is recorded with its outcome.
func (m *meteredRead) finish(failed error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.desk == nil {
		return failed
	}
	if m.timer != nil {
		m.timer.Stop()
	}
	if failed != nil && len(m.held) == 0 && !m.begun {
		m.event.Outcome, m.items = codeOf(failed).String(), 0
	}
	if m.err == nil && (!m.begun || m.items+m.bytes > 0) {
		m.release()
	}
	if m.err != nil && m.begun && m.bytes > 0 {
		m.body.s.opts.Logger.Error("the read ledger lacks the end of a download", "vault", m.desk.About().Name(), "actor", m.desk.reader(), "bytes", m.bytes, "error", m.err)
	}
	m.desk = nil
	if failed != nil {
		return failed
	}
	return m.err
}
