package client

import (
	"time"

	"graven/internal/wire/ledgerpb"
)

// SetStreamTimes must be called before the first commit.
func (c *Client) SetStreamTimes(idle, grace, renew time.Duration) {
	c.shared.times = streamTimes{idle, grace, renew}
}

// OpenStream acts as concurrent commits do, waits for the result, and reports whether the client has a stream.
func (c *Client) OpenStream() bool {
	s := c.shared
	s.stream(shareFrom)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		s.mu.Lock()
		opening, open := s.opening, s.current != nil
		s.mu.Unlock()
		if !opening {
			return open
		}
	}
	return false
}

// AwaitStreams waits until the goroutines of all streams have ended.
func (c *Client) AwaitStreams() { c.shared.running.Wait() }

// Advance passes consistency proofs to the client as a stream does.
func (c *Client) Advance(proofs ...string) { c.memory.advance(proofs) }

// Sent returns the ops as the typed API carries them.
func (t *Tx) Sent() []*ledgerpb.Op { return t.sent }
